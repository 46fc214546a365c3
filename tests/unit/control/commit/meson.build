# SPDX-License-Identifier: BSD-2-Clause
test('commit-conditions', executable('test_commit', 'test_commit.c', include_directories: inc,
    link_args: '-Wl,--wrap=meta_txn_end', dependencies: [ops, dep_cmocka]), suite: 'unit')
