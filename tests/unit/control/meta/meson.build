# SPDX-License-Identifier: BSD-2-Clause
test('meta', executable('test_meta', 'test_meta.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit', timeout: 120)
test('meta-names', executable('test_meta_names', 'test_names.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-fields', executable('test_meta_fields', 'test_fields.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-move', executable('test_meta_move', 'test_move.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-coordination', executable('test_meta_coordination', 'test_coordination.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
# Needs servers: tests/system/etcd_keeps_records_of_any_size runs it.
executable('test_meta_etcd', 'test_etcd.c', include_directories: inc, dependencies: [meta, dep_cmocka])
# tests/system/etcd_members_are_managed runs it.
executable('test_meta_etcd_members', 'test_etcd_members.c', include_directories: inc, dependencies: [meta, dep_cmocka])
test('meta-copy', executable('test_meta_copy', 'test_copy.c', include_directories: inc,
    link_args: '-Wl,--wrap=meta_cluster_get', dependencies: [meta, dep_cmocka]), suite: 'unit', timeout: 120)
test('meta-failed-sync', executable('test_meta_failed_sync', 'test_failed_sync.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-txn', executable('test_meta_txn', 'test_txn.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-uncertain-etcd', find_program('uncertain_etcd.py'), args: [xbd, xbdd], suite: slow_unit, timeout: 120)
test('meta-denied-status', find_program('denied_status.py'), args: [xbd, xbdd], suite: 'unit')
test('meta-revision', executable('test_meta_revision', 'test_revision.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-unknown-fields', find_program('commands_keep_unknown_fields'), args: [xbd, xbdd], suite: slow_unit,
    timeout: 120)
test('meta-etcd-lock', executable('test_meta_etcd_lock', 'test_etcd_lock.c', include_directories: inc,
    link_args: '-Wl,--wrap=etcd_client_call', dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-scan', executable('test_meta_scan', 'test_scan.c', include_directories: inc,
    link_args: '-Wl,--wrap=etcd_client_call,--wrap=file_get', dependencies: [meta, dep_cmocka]), suite: 'unit')
test('meta-holder', executable('test_meta_holder', 'test_holder.c', include_directories: inc,
    dependencies: [meta, dep_cmocka]), suite: 'unit', timeout: 120)
test('meta-golden', find_program('bash'), suite: 'unit', args: ['-o', 'pipefail', '-c', '"$0" | diff "$1" -',
    executable('test_meta_golden', 'test_golden.c', include_directories: inc, dependencies: meta), files('golden.txt')])
