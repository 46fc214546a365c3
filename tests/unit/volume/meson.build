# SPDX-License-Identifier: BSD-2-Clause
test('volume-request-queue',
    executable('test_volume_request_queue', 'test_request_queue.c', meson.project_source_root() / 'user/volume/request_queue.c',
        include_directories: inc, dependencies: [base, dep_cmocka]),
    suite: 'unit')
test('volume-node-address',
    executable('test_volume_node_address', 'test_node_address.c', meson.project_source_root() / 'user/volume/node_address.c',
        include_directories: inc, dependencies: [base, dep_cmocka]),
    suite: 'unit')
test('volume-handover',
    executable('test_volume_handover', 'test_handover.c', null_frontend,
        meson.project_source_root() / 'user/volume/handover.c', link_with: block_memory,
        dependencies: [block, io, dep_cmocka]),
    suite: 'unit')
test('volume-hub', executable('test_volume_hub', 'test_hub.c', dependencies: [open_volume, dep_cmocka]), suite: 'unit')
test('volume-local-disk',
    executable('test_volume_local_disk', 'test_local_disk.c', meson.project_source_root() / 'user/volume/local_disk.c',
        direct_src, dependencies: [io, dep_cmocka, dependency('threads')]),
    suite: 'unit')
