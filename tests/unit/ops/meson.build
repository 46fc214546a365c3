# SPDX-License-Identifier: BSD-2-Clause
test('ops-next-step', executable('test_next_step', 'test_next_step.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('mirror-catalog', executable('test_catalog', 'mirror/test_catalog.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('mirror-request', executable('test_mirror_request', 'mirror/test_request.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('backup-rules', executable('test_backups', 'test_backups.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('client-record', executable('test_client_record', 'test_client_record.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
