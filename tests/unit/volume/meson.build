# SPDX-License-Identifier: BSD-2-Clause
test('volume-request-queue',
    executable('test_volume_request_queue', 'test_request_queue.c', meson.project_source_root() / 'user/volume/request_queue.c',
        include_directories: inc, dependencies: [base, dep_cmocka]),
    suite: 'unit')
test('volume-node-address',
    executable('test_volume_node_address', 'test_node_address.c', meson.project_source_root() / 'user/volume/node_address.c',
        include_directories: inc, dependencies: [base, dep_cmocka]),
    suite: 'unit')
