# SPDX-License-Identifier: BSD-2-Clause
test('cluster-schedule', executable('test_cluster_schedule', 'test_schedule.c', include_directories: inc,
    dependencies: [ops, io, dep_cmocka]), suite: 'unit')
