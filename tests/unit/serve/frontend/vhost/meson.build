# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['device', 'chains', 'clients']
    test('vhost-' + name,
        executable('test_vhost_' + name, 'test_' + name + '.c', 'guest.c',
            include_directories: include_directories('../../..'), link_with: block_memory,
            dependencies: [vhost_device, io, dep_cmocka]),
        suite: 'unit')
endforeach
test('vhost-server',
    executable('test_vhost_server', 'test_server.c', include_directories: include_directories('../../..'),
        link_with: block_memory, dependencies: [vhost, dep_cmocka]),
    suite: 'unit')
