# SPDX-License-Identifier: BSD-2-Clause
test('ublk-server',
    executable('test_ublk_server', 'test_server.c', include_directories: include_directories('../../..'),
        link_with: block_memory, dependencies: [ublk, dep_cmocka]),
    suite: 'unit')
