# SPDX-License-Identifier: BSD-2-Clause
test('export-line',
    executable('test_export_line', 'test_line.c', meson.project_source_root() / 'user/control/admin/line.c',
        include_directories: inc, dependencies: [config, io, dep_cmocka]),
    suite: 'unit')
foreach name, suite : {'start_serve_stop': 'unit', 'loopback': 'unit', 'full_store': slow_unit,
    'map_costs_what_there_is': slow_unit, 'replicas_move': slow_unit, 'thin_store': slow_unit,
    'volumes_are_looked_after': slow_unit, 'waiting_exports_disturb_nobody': 'unit', 'status_tells_all': 'unit',
    'clones_are_refused': slow_unit, 'lost_disks_have_no_vote': slow_unit,
    'lost_disks_that_return_open_nothing': slow_unit}
    test('export-' + name, find_program(name), args: [xbd, xbdd], timeout: 120, suite: suite)
endforeach
foreach name : ['copying_leaves_space_to_clients', 'a_refused_receive_keeps_the_owner']
    test('export-' + name, find_program(name), args: [xbd, xbdd], suite: ['unit', 'full'], timeout: 240)
endforeach
test('export-lost_disks_block_no_command', find_program('lost_disks_block_no_command'), args: [xbd, xbdd],
    suite: ['unit', 'full'], timeout: 120)
test('export-a_majority_changes_volumes', find_program('a_majority_changes_volumes'), args: [xbd, xbdd],
    suite: 'unit', timeout: 120)
test('export-deletions_keep_new_snapshots', find_program('deletions_keep_new_snapshots'), args: [xbd, xbdd],
    suite: 'unit', timeout: 120)
test('export-retention_keeps_held_snapshots', find_program('retention_keeps_held_snapshots'), args: [xbd, xbdd],
    suite: 'unit', timeout: 120)
test('export-tls_files', find_program('tls_files'), args: [xbd, xbdd], suite: 'unit', timeout: 120)
test('export-thin_device', find_program('thin_store'), args: [xbd, xbdd, 'device'], suite: ['unit', 'full'],
    timeout: 120)
test('export-clients',
    executable('test_export_clients', 'test_clients.c', include_directories: inc,
        dependencies: [clients, dep_cmocka]),
    suite: 'unit')
test('export-demand', executable('test_export_demand', 'test_demand.c', dependencies: [export, dep_cmocka]),
    suite: 'unit')
test('export-messages', executable('test_export_messages', 'test_messages.c', dependencies: [export, dep_cmocka]),
    args: meson.project_source_root() / 'proto/vectors/parcel-1.json', suite: 'unit')
foreach name : ['streams_copy_snapshots', 'streams_resume_or_are_refused', 'copies_keep_the_sector_size',
    'a_forgotten_move_blocks_no_other']
    test('export-' + name, find_program(name), args: [xbd, xbdd], timeout: 180,
        suite: name.startswith('streams_') ? slow_unit : 'unit')
endforeach
test('export-a_stopping_export_delivers_its_results', find_program('a_stopping_export_delivers_its_results'),
    args: [xbd, xbdd], suite: 'unit', timeout: 60)
test('export-a_worker_serves_many_volumes', find_program('a_worker_serves_many_volumes'), args: [xbd, xbdd],
    suite: 'unit', timeout: 120)
test('export-a_worker_shares_the_metadata', find_program('a_worker_shares_the_metadata'), args: [xbd, xbdd],
    suite: slow_unit, timeout: 180)
