# SPDX-License-Identifier: BSD-2-Clause
test('scripts-tidy_skips_moved_files', find_program('tidy_skips_moved_files.py'), suite: ['unit', 'scripts'])
test('scripts-shellcheck_follows_changes', find_program('shellcheck_follows_changes.py'), suite: ['unit', 'scripts'])
test('scripts-bench_builds_commits_apart', find_program('bench_builds_commits_apart.sh'), suite: ['unit', 'scripts'])
test('scripts-bench_finds_slower_offloads', find_program('bench_finds_slower_offloads.py'), suite: ['unit', 'scripts'])
test('scripts-deploy_plans_before_it_acts', find_program('deploy_plans_before_it_acts.sh'), suite: ['unit', 'scripts'],
    timeout: 120)
test('lint-docs', find_program(meson.project_source_root() / 'scripts/lint-docs'),
    args: [meson.project_build_root()], depends: xbd, suite: ['unit', 'scripts'], timeout: 120)
test('scripts-lint_finds_false_documents', find_program('lint_finds_false_documents.sh'),
    args: [meson.project_build_root()], depends: xbd, suite: ['unit', 'scripts'], timeout: 120)
test('scripts-lint_finds_misplaced_code', find_program('lint_finds_misplaced_code.py'), suite: ['unit', 'scripts'])
test('scripts-releases_skip_without_history', find_program('releases_skip_without_history.sh'),
    suite: ['unit', 'scripts'])
test('scripts-results_name_their_commit', find_program('results_name_their_commit.py'), suite: ['unit', 'scripts'])
test('scripts-every_test_can_be_planned', find_program('every_test_can_be_planned.py'),
    args: [meson.project_build_root()], suite: ['unit', 'scripts'])
test('scripts-deps_find_a_bpftool_that_runs', find_program('deps_find_a_bpftool_that_runs.sh'),
    suite: ['unit', 'scripts'])
test('scripts-archives_have_their_commits_version', find_program('archives_have_their_commits_version.sh'),
    suite: ['unit', 'scripts'])
test('scripts-an_old_compiler_is_refused', find_program('an_old_compiler_is_refused.sh'), suite: ['unit', 'scripts'])
