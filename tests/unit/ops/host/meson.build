# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['inventory', 'steer', 'files', 'nic_record', 'signatures']
    test('host-' + name, executable('test_host_' + name, 'test_' + name + '.c',
        include_directories: inc, dependencies: [host, dep_cmocka]), suite: 'unit')
endforeach
test('host-flow-rules', executable('test_host_flow_rules', 'test_flow_rules.c', link_args: '-Wl,--wrap=ioctl',
    include_directories: inc, dependencies: [net, dep_cmocka]), suite: 'unit')
test('host-refusals', executable('test_host_refusals', 'test_refusals.c',
    link_args: '-Wl,--wrap=ioctl,--wrap=link_change_begin,--wrap=link_change_end,--wrap=rights_missing',
    include_directories: inc, dependencies: [host, dep_cmocka]), suite: 'unit')
