# SPDX-License-Identifier: BSD-2-Clause
test('scripts-tidy_skips_moved_files', find_program('tidy_skips_moved_files.py'), suite: 'unit')
test('scripts-bench_builds_commits_apart', find_program('bench_builds_commits_apart.sh'), suite: 'unit')
