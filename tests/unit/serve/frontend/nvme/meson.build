# SPDX-License-Identifier: BSD-2-Clause
nvme_host = declare_dependency(dependencies: [nvme_proto, io],
    link_with: [static_library('nvme_host', 'host.c', dependencies: nvme_proto), block_memory])
foreach name : ['commands', 'subsystem']
    test('nvme-' + name, executable('test_nvme_' + name, 'test_' + name + '.c', dependencies: [nvme_host, dep_cmocka]),
        suite: 'unit')
endforeach
test('nvme-server', executable('test_nvme_server', 'test_server.c', dependencies: [nvme, nvme_host, dep_cmocka]),
    suite: 'unit')
