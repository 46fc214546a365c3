# SPDX-License-Identifier: BSD-2-Clause
test('cli-parse', executable('test_cli_parse', 'test_parse.c', include_directories: inc,
    dependencies: [cli, dep_cmocka]), suite: 'unit')
test('cli-complete', executable('test_cli_complete', 'test_complete.c', include_directories: inc,
    dependencies: [cli, dep_cmocka]), suite: 'unit')
foreach name, suite : {'metrics_are_served': slow_unit, 'man_pages_are_well_formed': slow_unit,
    'errors_are_clear': 'unit', 'stores_are_checked': 'unit'}
    test('cli-' + name, find_program(name + '.sh'), args: [xbd], timeout: 120,
        depends: name == 'man_pages_are_well_formed' ? man_targets : [],
        suite: suite)
endforeach
test('cli-documented_paths_are_packaged', find_program('documented_paths_are_packaged.sh'),
    args: [meson.project_build_root()], depends: man_targets, suite: slow_unit)
test('cli-clients_check_their_machine', find_program('clients_check_their_machine.sh'), suite: 'unit')
test('cli-package_versions_name_the_system', find_program('package_versions_name_the_system.sh'), suite: 'unit')
test('cli-other_users_are_not_trusted', find_program('other_users_are_not_trusted'), args: [xbd], suite: 'unit',
    timeout: 120)
test('cli-secrets_are_private', find_program('secrets_are_private'), args: [xbd, xbdd], suite: 'unit', timeout: 120)
test('cli-messages_and_events', find_program('messages_and_events'), args: [xbd], suite: 'unit', timeout: 120)
test('cli-disks_become_nodes', find_program('disks_become_nodes.sh'), args: [xbd, xbdd], suite: slow_unit, timeout: 120)
test('cli-disks_are_taken_and_found', find_program('disks_are_taken_and_found.sh'), args: [xbd, xbdd], suite: slow_unit,
    timeout: 120)
test('cli-refused_xdp_is_tried_once', find_program('refused_xdp_is_tried_once.sh'), args: [xbd], suite: slow_unit,
    timeout: 120)
test('cli-volumes_live_and_die', find_program('volumes_live_and_die.sh'), args: [xbd, xbdd], suite: slow_unit,
    timeout: 120)
test('cli-outputs_are_complete_or_fail', find_program('outputs_are_complete_or_fail'),
    args: [xbd, xbdd, shared_module('faulty_io', 'faulty_io.c', override_options: ['b_sanitize=none'])],
    suite: 'unit', timeout: 120)
