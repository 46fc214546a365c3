# SPDX-License-Identifier: BSD-2-Clause
test('cluster-ask', executable('test_cluster_ask', 'test_ask.c', include_directories: inc,
    dependencies: [ops, io, dep_cmocka]), suite: 'unit')
test('cluster-copies', executable('test_cluster_copies', 'test_copies.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-domains', executable('test_cluster_domains', 'test_domains.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-events', executable('test_cluster_events', 'test_events.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-mirror_boot', executable('test_cluster_mirror_boot', 'test_mirror_boot.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-reconcile', executable('test_cluster_reconcile', 'test_reconcile.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-host_reports', executable('test_cluster_host_reports', 'test_host_reports.c', include_directories: inc,
    dependencies: [ops, dep_cmocka]), suite: 'unit')
test('cluster-cache', executable('test_cluster_cache', 'test_cache.c', include_directories: inc,
    link_args: '-Wl,--wrap=revisions_query', dependencies: [ops, dep_cmocka]), suite: 'unit')
