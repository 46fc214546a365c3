# SPDX-License-Identifier: BSD-2-Clause
test('scripts-bench_builds_commits_apart', find_program('bench_builds_commits_apart.sh'), suite: 'unit')
