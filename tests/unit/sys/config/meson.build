# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['config', 'json_input', 'lists', 'memory', 'nets', 'paths', 'text']
    test('config-' + name, executable('test_config_' + name, 'test_' + name + '.c',
        include_directories: inc, dependencies: [config, dep_cmocka]), suite: 'unit')
endforeach
