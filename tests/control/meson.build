# SPDX-License-Identifier: BSD-2-Clause
# The sanitizers cannot follow its heap and stacks.
if sanitized
    subdir_done()
endif

control_sim_src = files('client.c', 'command.c', 'faults.c', 'holds.c', 'main.c', 'model.c', 'operator.c', 'restores.c', 'scenario.c',
    'mirror/actions.c', 'mirror/application.c', 'mirror/history.c', 'mirror/link.c', 'mirror/port.c', 'mirror/recovery.c',
    'mirror/catch_up.c', 'mirror/regroup.c',
    'mirror/sites.c', 'port.c', 'script/clients.c', 'script/cluster.c', 'script/commands.c', 'script/play.c',
    'script/backups.c', 'script/service.c', 'backups.c', 'backups_replace.c', 'seam/nas.c',
    'service/guests.c', 'service/link.c', 'service/operator.c', 'service/systemd.c',
    'space.c', 'seam/ballast.c', 'seam/pages.c', 'seam/passing.c', 'seam/shmem.c',
    'servers.c', 'stores.c', 'workload.c', 'family.c', 'seam/descriptors.c', 'seam/files.c', 'seam/heap.c', 'seam/loop.c',
    'seam/metadata.c', 'seam/network.c', 'seam/nodes.c', 'seam/process.c', 'seam/system.c', 'seam/without.c')
replaced = custom_target('replaced', input: control_sim_src, output: 'replaced.txt', capture: true,
    command: ['sed', '-nE', '-f', files('replaced.sed'), '@INPUT@'])
# These are compiled again with rules and guards that can be switched off, and take precedence over the libraries.
user_dir = meson.project_source_root() / 'user'
switched_src = run_command('grep', '-rlE', '--include=*.c', 'XBD_RULE.O[0-9]_|GUARD[(]', user_dir,
    check: true).stdout().split()
switched = static_library('switched', switched_src,
    c_args: ['-U_FORTIFY_SOURCE'], include_directories: inc,
    dependencies: [guard_switch, dep_blkid, dep_bpf, dep_curl, dep_jansson, dep_ssl, dep_uring, dep_xdp])

control_sim = executable('sim', control_sim_src, '../sim/ablate.c',
    objects: switched.extract_all_objects(recursive: false),
    c_args: ['-U_FORTIFY_SOURCE'], include_directories: inc,
    link_with: static_library('commands', objects: xbd.extract_all_objects(recursive: false)),
    link_whole: static_library('small_store', store_src, include_directories: inc,
        c_args: ['-include', meson.project_source_root() / 'tests/unit/engine/store/small.h']),
    link_args: '@' + replaced.full_path(), link_depends: replaced,
    dependencies: [benchmarks, cli, members, metrics, notify, observe, host, node, export, service, library_static, ops, setup, trace, dep_bpf,
        guard_switch])

test('control plane simulator', by_length, args: [control_sim, '--seeds', '100|3000', '--jobs', '2'],
    suite: 'sim', timeout: 900)
# The rule, the violation that shows its absence, and features that make the search shorter.
foreach t : [['O1_CHECK_LOCKED', 'snapshot-lost', 'snapshot,delete'],
        ['O2_RESTORE', 'wrong-volume', 'restore,rename,create,export'],
        ['O2_RESTORE', 'retention', 'restore,manager,schedule'],
        ['LIST_ONE_REVISION', 'schedule-lost', 'backups'],
        ['O3_BALANCE', 'endless-moves', 'rebalance'],
        ['O9_RESERVE', 'takes-reserve', 'full'],
        ['O9_ROOM', 'takes-promise', 'full'],
        ['O9_WAY_OUT', 'no-way-out', 'full'],
        ['O4_PROGRESS', 'not-healed', 'manager,lasting'],
        ['O8_HOLD', 'held-deleted', 'manager,schedule,hold'],
        ['O8_HOLD', 'read-deleted', 'manager,schedule,reader'],
        ['O8_EXPIRE', 'read-deleted', 'manager,schedule,reader'],
        ['O8_RETURN', 'read-deleted', 'manager,schedule,reader'],
        ['O6_PAUSE', 'no-instant', 'mirror,snapshot'],
        ['O6_PARTIAL', 'partial-group', 'mirror,snapshot,kill'],
        ['O7_CLOSED', 'wrong-instant', 'mirror,standby'],
        ['O7_FINAL', 'two-primaries', 'mirror'],
        ['O7_RESTORE', 'no-instant', 'mirror,move'],
        ['O7_HOLD', 'stays-unhealthy', 'mirror,unsnapshot'],
        ['O5_KEEP_OWNER', 'client-error', 'partition,stall']]
    test('control plane simulator, ' + t[1] + ' without rule ' + t[0], control_sim,
        args: ['--seeds', '3000', '--must-find', t[0], '--kind', t[1], '--with', t[2]],
        suite: ['sim', 'full'], timeout: 900)
endforeach

test('control plane simulator, service', by_length,
    args: [control_sim, '--with', 'service', '--seeds', '400|10000', '--jobs', '2'], suite: 'sim', timeout: 900)
test('control plane simulator, backups', by_length,
    args: [control_sim, '--with', 'backups', '--seeds', '100|5000', '--jobs', '2'], suite: 'sim', timeout: 900)
test('control plane simulator, mirror', by_length,
    args: [control_sim, '--with', 'mirror', '--seeds', '80|3000', '--jobs', '2'], suite: 'sim', timeout: 900)

foreach name : ['classes', 'clones', 'create', 'damage', 'delete', 'leftovers', 'lists', 'locks', 'manager', 'mirror', 'moves', 'nodes',
        'mirror_boot', 'mirror_contents', 'mirror_members', 'mirror_progress', 'sites',
        'mirror_roles', 'mirror_requests',
        'owners', 'pins', 'rename', 'repeats', 'replace', 'restore', 'snapshots', 'space', 'streams', 'witness',
        'backups', 'backups_all', 'backups_replace', 'backups_restore', 'backups_space',
        'machines', 'moves_meet', 'power_cut', 'replicas', 'schedules', 'snapshot_commands', 'verify',
        'volume_checks', 'volume_options',
        'clients', 'closing', 'service', 'service_names', 'service_remote', 'service_writers', 'tcp_writers']
    test('control plane scenarios, ' + name, by_length,
        args: [control_sim, '--play', '--seeds', '1|10', files('scenarios' / name + '.scn')],
        suite: ['sim', 'quick'], timeout: 900)
endforeach
test('control plane guards have tests', find_program('guards_have_tests.sh'), args: meson.project_source_root(),
    suite: 'unit')
subdir('units')
