# SPDX-License-Identifier: BSD-2-Clause
# The state machines are compiled again here, with rules that can be switched off; the store too,
# under other names, beside the model of it.
test('checker', executable('test_checker', 'test_checker.c', 'arena.c', 'checker.c', 'checker_snapshot.c', 'pattern.c',
        include_directories: inc, dependencies: [core, dep_cmocka]), suite: 'unit')

lib_store_renamed = static_library('store_renamed', store_src, '../unit/engine/store/audit.c',
    c_args: ['-include', meson.current_source_dir() / 'rename.h'],
    include_directories: inc, dependencies: guard_switch)
sim_src = files('ablate.c', 'arena.c', 'atlas.c', 'audit.c', 'books.c', 'checker.c', 'checker_snapshot.c', 'client.c',
    'clones.c', 'cohost.c', 'commands.c', 'coordinators.c', 'create.c', 'cuts.c', 'damage.c', 'destroy.c',
    'direct.c', 'event.c',
    'erratic.c', 'erratic_tail.c', 'fabric.c', 'faults.c', 'fdisk.c',
    'finale.c', 'frontend.c', 'host.c', 'host_answer.c', 'invariants.c', 'lanes.c', 'lanes_check.c',
    'latency.c', 'lines.c', 'links.c',
    'mhistory.c', 'mishap.c', 'moves.c', 'mstore.c', 'mtu.c', 'nbdc.c', 'nbdwire.c', 'network.c', 'node.c',
    'ondisk.c', 'options.c', 'options_text.c',
    'pairs.c', 'pattern.c', 'play.c', 'play_catalogue.c', 'play_client.c', 'play_hosts.c',
    'play_main.c', 'play_multipath.c', 'play_net.c', 'play_script.c', 'play_snapshots.c', 'play_standby.c',
    'play_watch.c', 'power.c', 'rdamage.c', 'readers.c',
    'relay.c', 'rhistory.c', 'rstore.c', 'run.c', 'scrub.c',
    'shim.c', 'slower.c', 'snapshots.c', 'startup.c', 'viewers.c',
    '../../user/volume/handover.c') + block_writer_src + book_src + view_src
# ... and with allocators that refuse once a machine runs.
lib_machines = static_library('machines', replica_src, coordinator_src, direct_src, block_request_src,
    c_args: ['-Dmalloc=startup_malloc', '-Dcalloc=startup_calloc',
        '-Daligned_alloc=startup_aligned_alloc'],
    include_directories: inc, dependencies: [core, guard_switch])
lib_sim = static_library('sim', sim_src, link_with: lib_machines, include_directories: inc,
    dependencies: [core, nbd_proto, dep_jansson, guard_switch])
simulator = declare_dependency(link_with: [lib_sim, lib_store_renamed],
    link_args: '-Wl,--wrap=co_finish', include_directories: inc, dependencies: [core, nbd_proto, guard_switch])
sim = executable('sim', 'main.c', dependencies: simulator)
test('invariants', executable('test_invariants', 'test_invariants.c', dependencies: [simulator, dep_cmocka]),
    suite: slow_unit)
if not sanitized
    test('simulator, volumes share links',
        executable('test_links', 'test_links.c', dependencies: [simulator, dep_cmocka]), suite: 'sim', timeout: 300)
    test('simulator, volumes share windows',
        executable('test_lanes', 'test_lanes.c', dependencies: [simulator, dep_cmocka]), suite: 'sim', timeout: 300)
    # The sanitizers do not follow its changes of stack.
    test('simulator, volumes share windows, fresh seeds', by_length,
        args: [files('fresh_seeds.sh'), sim, '100|3000', '--scenario', 'lane'], suite: 'sim', timeout: 900)
    foreach name, what : {'sick_disks': 'sick disks and far replicas', 'partitions': 'lasting partitions',
            'paths': 'paths that fail', 'slow_paths': 'slow paths', 'slow_members': 'slow members',
            'quiet': 'quiet volumes'}
        test('simulator, ' + what, executable('test_' + name, 'test_' + name + '.c', 'steady.c',
            dependencies: [simulator, health, dep_cmocka]), suite: 'sim', timeout: 300)
    endforeach
endif

test('scenarios', sim, args: ['--play', meson.current_source_dir() / 'scenarios'], suite: ['sim', 'quick'])
test('scenarios, rules switched off', sim,
    args: ['--play', '--rules-off', meson.current_source_dir() / 'scenarios'], suite: ['sim', 'quick'])
test('simulator, seeds that once failed', sim, args: ['--list', files('regressions.txt')],
    suite: ['sim', 'quick'], timeout: 300)
# Seeds that nobody has tried yet; the first one is printed.
test('simulator, fresh seeds', by_length,
    args: [files('fresh_seeds.sh'), sim, sanitized ? '1000' : '1500|20000'],
    suite: 'sim', priority: 1, timeout: 900)
# How long clients wait, in virtual time, around each kind of fault. The bounds follow from the settings:
# a new owner waits for the old one's lease, a read for a store that has died, a request for its owner
# to wake up; a second for what comes in pairs. One store of three that sleeps, is slow or fails is felt
# by few.
latency_args = []
foreach o : ['n=3', 'witness=0', 'insync=0', 'real_store=0', 'shards=1', 'blocks=64', 'depth=4',
        'max_blocks=4', 'delay_us=200', 'store_us=100', 'lease_ms=100', 'lag_ms=200', 'rto_us=2000',
        'loss=0', 'straggle=0', 'late_us=0', 'cut=0', 'part_ms=0', 'slow_ms=0', 'fail_ms=0',
        'full_ms=0', 'standby=0', 'fold=0', 'replay=0', 'node_pause_ms=0', 'co_pause_ms=0', 'node_crash_ms=0',
        'vary=0', 'few_buffers=0', 'max_iops=0', 'stall=0', 'link_mbit=0', 'co_take_ms=0', 'co_crash_ms=0', 'jump_ms=0', 'node_down_ms=200', 'pause_ms=200', 'heal_ms=200', 'safety_ms=2000']
    latency_args += ['--set', o]
endforeach
foreach name, faults : {
        'crashes': {'node_crash': ['90:200', '99:1500'], 'co_take': ['90:400', '99:1500'],
            'co_crash': ['90:400', '99:1500']},
        'pauses of nodes': {'node_pause': ['90:20', '99:300']},
        'pauses of owners': {'co_pause': ['90:200', '99:1500']},
        'partitions': {'part': ['90:100', '99:1000']},
        'slow disks': {'slow': ['90:20', '99:300']},
        'failing disks': {'fail': ['90:20', '99:600']}}
    args = ['--within', 'calm:90:20', '--within', 'calm:99:300']
    foreach fault, bounds : faults
        args += ['--set', fault + '_ms=500']
        foreach bound : bounds
            args += ['--within', fault + ':' + bound]
        endforeach
    endforeach
    if not sanitized
        test('simulator, how long clients wait, ' + name, sim,
            args: ['--scenario', 'crash', '--seeds', '500', '--jobs', '2'] + latency_args + args,
            suite: 'sim', timeout: 300)
    endif
endforeach
# Large requests at depth 32 on links that they fill: no replica may look dead, and no volume wait.
foreach name, link : {'deep buffers': ['link_mbit=10', 'link_kib=1500'],
        'a fifth of a slow link': ['link_mbit=2', 'link_kib=1500'],
        'shallow buffers': ['link_mbit=100', 'link_kib=32']}
    args = []
    foreach o : link + ['steady=1', 'few_buffers=0', 'max_iops=0', 'lease_ms=600', 'lag_ms=1000', 'rto_us=2000', 'blocks=256', 'depth=32',
            'max_blocks=32', 'hot=0', 'think_us=0', 'window=33554432', 'node_kib=16384', 'co_ops=64', 'node_ops=256',
            'delay_us=0', 'straggle=0', 'standby=0', 'ops=200', 'safety_ms=20000']
        args += ['--set', o]
    endforeach
    test('simulator, full links, ' + name, by_length,
        args: [sim, '--scenario', 'calm', '--seeds', sanitized ? '10' : '20|200', '--jobs', '2'] + args,
        suite: 'sim', timeout: 600)
endforeach
test('simulator, clients are parked', by_length, suite: 'sim', timeout: 900,
    args: [sim, '--seeds', '60|2000', '--jobs', '2', '--set', 'standby=50', '--set', 'park=20', '--set', 'nbd=0'])
test('simulator, standbys disturb nobody', sim,
    args: ['--scenario', 'calm', '--seeds', '200', '--jobs', '2', '--set', 'standby=100'],
    suite: 'sim', timeout: 300)
test('simulator, acknowledgements folded', by_length,
    args: [sim, '--seed-start', '100001', '--seeds', sanitized ? '300' : '250|1500', '--jobs', '2', '--set', 'fold=900'],
    suite: 'sim', timeout: 600)
foreach name, args : {'': [], ', with snapshots': ['--scenario', 'history']}
    test('simulator, a local replica bypasses BPF' + name, by_length,
        args: [sim, '--seed-start', '700001', '--seeds', sanitized ? '50' : '80|1500', '--jobs', '2', '--set', 'fold=1000',
            '--set', 'local=1'] + args,
        suite: 'sim', timeout: 600)
    test('simulator, runs of fragments' + name, by_length,
        args: [sim, '--seed-start', '400001', '--seeds', sanitized ? '100' : '150|2000', '--jobs', '2', '--set', 'runs=90'] + args,
        suite: 'sim', timeout: 600)
endforeach
# Somebody records packets and sends them again, to other hosts and in other names too.
test('simulator, packets sent again by a stranger', by_length,
    args: [sim, '--seed-start', '200001', '--seeds', sanitized ? '300' : '250|1500', '--jobs', '2', '--set', 'replay=100',
        '--set', 'stray=50'],
    suite: 'sim', timeout: 600)
# Partial writes are merged and encrypted again when they start over, in a new epoch or after a handover.
test('simulator, encrypted volume', by_length,
    args: [sim, '--seed-start', '300001', '--seeds', sanitized ? '200' : '200|2000', '--jobs', '2', '--set', 'encrypt=1',
        '--set', 'cells=4', '--set', 'partial=50', '--set', 'standby=50'],
    suite: 'sim', timeout: 600)
foreach name, args : {'': [], ', with snapshots': ['--scenario', 'history']}
    test('simulator, versions forgotten all the time' + name, by_length,
        args: [sim, '--seed-start', '500001', '--seeds', sanitized ? '100' : '150|3000', '--jobs', '2', '--set', 'co_regions=1',
            '--set', 'blocks=256', '--set', 'hot=0'] + args,
        suite: 'sim', timeout: 600)
endforeach
foreach name, args : {'': ['--set', 'co_regions=1', '--set', 'blocks=256'], ', with snapshots': ['--scenario', 'history']}
    test('simulator, scrubs compare the replicas' + name, by_length,
        args: [sim, '--seed-start', '600001', '--seeds', sanitized ? '50' : '80|3000', '--jobs', '2', '--set', 'scrub_ms=50'] + args,
        suite: 'sim', timeout: 600)
endforeach
# Large enough for gaps in trims, and for scans that reach beyond a request.
large = ['--set', 'blocks=2048', '--set', 'wide=60', '--set', 'zeroes=10', '--set', 'maps=30', '--set', 'long_maps=50']
foreach name, args : {'': [], ', with snapshots': ['--scenario', 'history']}
    test('simulator, large sparse volumes' + name, by_length, suite: 'sim', timeout: 900,
        args: [sim, '--seed-start', '800001', '--seeds', sanitized ? '20' : '60|1500', '--jobs', '2'] + large + args)
endforeach
test('simulator, large sparse volumes without their guards', find_program('../control/units/fails_without.sh'), suite: 'sim',
    args: ['TRIM_CONTINUES REPLY_ENDS_WITH_WRITE', sim, '--seeds', '100'] + large, timeout: 300)
test('simulator, real store', by_length,
    args: [sim, '--scenario', 'disk', '--seed-start', '1', '--seeds', sanitized ? '100' : '200|1000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, direct reads', by_length,
    args: [sim, '--scenario', 'direct', '--seeds', sanitized ? '50' : '200|4000', '--jobs', '2'], suite: 'sim', timeout: 600)
test('simulator, direct reads without their guards', find_program('../control/units/fails_without.sh'), suite: 'sim',
    args: ['DIRECT_CHECKSUM DIRECT_AGAIN DIRECT_CHANGE', sim, '--scenario', 'direct', '--seeds', '60'], timeout: 300)
test('simulator, real store with mapped extents', by_length,
    args: [sim, '--scenario', 'disk', '--set', 'shards=2', '--seed-start', '1', '--seeds', sanitized ? '100' : '150|1000',
        '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, one disk drops, misdirects and fails writes', sim,
    args: ['--scenario', 'erratic', '--seeds', sanitized ? '10' : '40', '--jobs', '2'], suite: 'sim', timeout: 300)
test('simulator, dropped and misdirected blocks that end in their own CRC32C',
    find_program('../control/units/fails_without.sh'), suite: 'sim', timeout: 300,
    args: ['TAG_DATA', sim, '--scenario', 'erratic', '--set', 'data=1', '--seeds', '20'])
# --all-faults checks the scenario, not the product: with that many seeds, each fault must hit each kind of page.
if not sanitized
    test('simulator, one disk drops, misdirects and fails writes, fresh seeds', by_length,
        args: [files('fresh_seeds.sh'), sim, '2000', '--scenario', 'erratic', '--all-faults'],
        suite: ['sim', 'full'], timeout: 1200)
endif
test('simulator, power cuts and late boots', by_length,
    args: [sim, '--scenario', 'power', '--seeds', sanitized ? '50' : '100|3000', '--jobs', '2'], suite: 'sim', timeout: 600)
test('simulator, power cuts without the wait for late servers', sim, suite: 'sim', timeout: 300,
    args: ['--scenario', 'power', '--seeds', '1000', '--must-find', 'W3_RESTART', '--must-find', 'T1_WAIT'])
test('simulator, one member is slower', by_length,
    args: [sim, '--scenario', 'slower', '--seeds', sanitized ? '50' : '200|4000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, replicas move', by_length,
    args: [sim, '--scenario', 'move', '--seed-start', '1', '--seeds', sanitized ? '200' : '200|2000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, pairs get a witness and a third replica', by_length,
    args: [sim, '--scenario', 'pair', '--all-faults', '--seeds', sanitized ? '50' : '100|2000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, snapshots, clones and rollbacks', by_length,
    args: [sim, '--scenario', 'history', '--seeds', sanitized ? '300' : '150|5000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
test('simulator, history in the real store with mapped extents', by_length,
    args: [sim, '--scenario', 'history', '--set', 'real_store=1', '--set', 'shards=2', '--set', 'blocks=128',
        '--seeds', sanitized ? '100' : '60|1000', '--jobs', '2'],
    suite: 'sim', timeout: 600)
args = ['--scenario', 'history', '--set', 'real_store=0', '--set', 'n=4', '--set', 'witness=0', '--set', 'move_ms=300',
    '--set', 'destroy_ms=200']
test('simulator, absent nodes have the last copies', by_length,
    args: [sim, '--seeds', sanitized ? '50' : '150|3000', '--jobs', '2'] + args, suite: 'sim', timeout: 600)
test('simulator, rules switched off, last copies', sim, args: ['--seeds', '3000', '--must-find', 'K21_SALVAGE'] + args,
    suite: ['sim', 'full'], timeout: 600)
# The ranges of seeds that must find a rule were chosen with these options.
pinned = ['--set', 'co_regions=64', '--set', 'networks=0', '--set', 'allocate=0',
    '--set', 'gather_ms=30']
# K15 matters only if a CUT arrives after its snapshot was deleted. Replayed packets do that in one seed of seven.
args = ['--scenario', 'calm', '--seeds', '200', '--must-find', 'K15_ORDER'] + pinned
foreach o : ['history=1', 'real_store=0', 'commands=25', 'deletes=50', 'rollbacks=0', 'clone=0', 'ops=80', 'replay=100', 'stray=0']
    args += ['--set', o]
endforeach
test('simulator, rules switched off, late cuts', sim, args: args, suite: 'sim', timeout: 300)
if not sanitized
    args = []
    foreach rule : ['K1_CONFIRMED', 'K2_CLEAN', 'K3_SIDES', 'K4_JUMP', 'K7_SEALED', 'K8_WHOLE', 'K10_BOOK', 'K11_MOVE',
            'K12_PIN', 'K13_TRIM', 'K20_BELOW']
        args += ['--must-find', rule]
    endforeach
    test('simulator, rules of snapshots switched off', sim, args: ['--scenario', 'history', '--seeds', '8000'] + pinned + args,
        suite: ['sim', 'full'], timeout: 600)
    test('simulator, rules switched off', sim,
        args: ['--seeds', '8000', '--must-find', 'A3_COPY', '--must-find', 'A4_LOWER',
            '--must-find', 'A10_OWNER', '--must-find', 'A12_UUID', '--must-find', 'A15_DATA',
            '--must-find', 'A16_SYNC_FIRST', '--must-find', 'B2_ORDER', '--must-find', 'B4_WHOLE',
            '--must-find', 'C12_SOURCE', '--must-find', 'D3_INFLIGHT', '--must-find', 'D4_COMPLETE',
            '--must-find', 'E1_WRITTEN', '--must-find', 'LINE_ENDS',
            '--must-find', 'H1_WRITERS', '--must-find', 'H2_PRESENT',
            '--must-find', 'A9_WAIT', '--must-find', 'A9_GRANTED', '--must-find', 'A9_CLOCK'] + pinned,
        suite: ['sim', 'full'], timeout: 600)
    # Among seeds of all kinds, only one in thousands restarts a node that fast with a shorter lease.
    test('simulator, rules switched off, fast restarts', sim,
        args: ['--seeds', '2000', '--scenario', 'crash', '--set', 'vary=100', '--set', 'lease_ms=200',
            '--set', 'node_crash_ms=100', '--set', 'node_down_ms=5', '--set', 'co_take_ms=200',
            '--must-find', 'A9_RESTART'] + pinned,
        suite: ['sim', 'full'], timeout: 600)
endif
