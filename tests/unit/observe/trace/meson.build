# SPDX-License-Identifier: BSD-2-Clause
test('trace-hist', executable('test-trace-hist', 'test_hist.c', include_directories: inc,
    dependencies: [trace, dep_cmocka]), suite: 'unit')
