# SPDX-License-Identifier: BSD-2-Clause
# Counts instead of seconds, so that a busy machine tests as much as an idle one.
store_rounds = {
    'crash': sanitized ? '15|50' : '30|200',
    'faults': sanitized ? '1' : '1|3',
    'flips': sanitized ? '100|500' : '300|2000',
    'places': sanitized ? '10|100' : '20|100',
    'points': sanitized ? '300' : '200|1500',
    'thin': sanitized ? '1' : '1|2',
}

fakedisk_src = files('fakedisk.c', 'fakedisk_cut.c', 'fakedisk_thin.c')
lib_fakedisk = static_library('xbd_fakedisk', fakedisk_src, include_directories: inc)
fakedisk = declare_dependency(link_with: lib_fakedisk, include_directories: include_directories('.'),
    dependencies: base)
lib_rig = static_library('xbd_store_rig', 'contents.c', 'rig.c', include_directories: inc)
store_rig = declare_dependency(link_with: lib_rig, dependencies: [store, fakedisk])

stores = {'all': executable('test_store', 'test_store.c', dependencies: [store_rig, dep_cmocka])}
test('store', stores['all'], suite: 'unit')
test('store background', executable('test_store_background', 'test_store_background.c',
    dependencies: [store_rig, dep_cmocka]), suite: 'unit', timeout: 120)
test('store parity', executable('test_store_parity', 'test_parity.c', dependencies: [store, dep_cmocka]),
    suite: 'unit')
lib_trial = static_library('xbd_store_trial', 'audit.c', 'model.c', 'trial.c', 'trial_setup.c',
    'trial_restart.c', dependencies: store_rig)
store_trial = declare_dependency(link_with: lib_trial, dependencies: store_rig)
foreach name, suite : {'book': 'unit', 'cache': 'unit', 'commit': 'unit', 'cost': 'unit', 'crash': 'unit',
    'damage': slow_unit, 'defrag': 'unit', 'faults': slow_unit, 'growth': 'unit', 'history': 'unit', 'long': 'unit',
    'order': slow_unit, 'pace': 'unit', 'places': 'unit', 'runs': 'unit', 'scrub': 'unit', 'sparse': slow_unit,
    'speed': slow_unit, 'summary': 'unit', 'tail': slow_unit, 'thin': slow_unit}
    stores += {name: executable('test_store_' + name, 'test_store_' + name + '.c',
        name == 'order' ? ['order_mapped.c'] : [],
        dependencies: [store_trial, dep_cmocka])}
    # Meson has the C library fill memory that is taken: a store of 64 TiB uses little of its own.
    test('store ' + name, by_length, args: [stores[name], store_rounds.get(name, [])], timeout: 120,
        suite: suite,
        env: name == 'long' ? ['MALLOC_PERTURB_=0'] : [])
endforeach
# The same with slot numbers as a disk of 16 TiB has them: both their parts change among the first.
foreach name, suite : {'all': slow_unit, 'cache': slow_unit, 'defrag': slow_unit, 'order': full_unit,
    'scrub': slow_unit, 'sparse': full_unit, 'summary': slow_unit}
    test('store ' + name + ' long', stores[name], env: ['SLOTS_BEFORE=4294967270'],
        suite: suite)
endforeach
# The same on what a block device is to the store: thin, with discards and a write cache. The tests "long",
# "order" and "summary" count the operations of a disk without these.
like_device = ['LIKE_DEVICE=1']
foreach name, suite : {'all': slow_unit, 'book': full_unit, 'cache': full_unit, 'crash': full_unit,
    'damage': full_unit, 'defrag': full_unit, 'growth': full_unit, 'history': slow_unit, 'pace': full_unit,
    'places': full_unit, 'scrub': slow_unit, 'sparse': full_unit, 'tail': full_unit, 'thin': full_unit}
    test('store ' + name + ' on a device', by_length, args: [stores[name], store_rounds.get(name, [])],
        env: like_device, timeout: 120, suite: suite)
endforeach

# The store once more, with rules that can be switched off.
lib_ablated = static_library('xbd_store_ablated', store_src, 'contents.c', 'rig.c', dependencies: guard_switch,
    include_directories: inc)
ablated = declare_dependency(link_with: lib_ablated, dependencies: [fakedisk, guard_switch, dep_cmocka])
points = executable('test_store_points', 'test_store_points.c', 'trial_cut.c', 'audit.c', 'model.c',
    'trial.c', 'trial_setup.c', 'trial_restart.c', include_directories: inc, dependencies: ablated)
order = executable('test_store_order_ablated', 'test_store_order.c', 'order_mapped.c', include_directories: inc,
    dependencies: ablated)
test('store points', by_length, args: [points, '--states', store_rounds['points']], suite: slow_unit, timeout: 120)
views = executable('test_store_views', 'test_store_views.c', 'views_model.c', 'audit.c',
    include_directories: inc, dependencies: ablated)
test('store views', views, args: '1000', suite: slow_unit, timeout: 300)
test('store views, a table page is torn twice', views, args: ['1', '2565'], suite: slow_unit)
test('store views, a write is in the journal twice', views, args: ['1', '500034'], suite: slow_unit)
test('store views, a replayed repair undoes a kept version', views, args: ['1', '1253'], suite: slow_unit)
test('store views on a device', views, args: '1000', env: like_device, suite: ['unit', 'full'], timeout: 300)
test('store points on a device', points, args: ['--states', '200'], env: like_device, suite: ['unit', 'full'],
    timeout: 300)
copies = executable('test_store_copies', 'test_store_copies.c', 'audit.c', include_directories: inc,
    dependencies: ablated)
test('store copies', by_length, args: [copies, sanitized ? '100' : '40|1000'], suite: slow_unit, timeout: 600)
foreach name, file : {'store space map': 'test_store_spacemap', 'store space map rules': 'test_store_spacemap_rules',
        'store stale pages': 'test_store_stale', 'store torn writes': 'test_store_torn'}
    test(name, executable(file, file + '.c', 'audit.c', include_directories: inc, dependencies: ablated), suite: slow_unit)
endforeach
test('store tags', find_program('../../../control/units/fails_without.sh'), suite: 'unit', timeout: 120,
    args: ['TAG_DATA TAG_FORMAT TAG_OLD TAG_NEEDED',
        executable('test_store_tags', 'test_store_tags.c', include_directories: inc, dependencies: ablated)])
# Some need thousands of power cuts: too many for the sanitizers' pace.
if not sanitized
    test('store rules', points, args: ['--rules', order], suite: ['sim', 'full'], priority: 2, timeout: 1800)
    # Filling the memory of every store that is opened would triple the time.
    history_runs = {'rules': ['--rules']}
    foreach seed : ['1000', '1500', '2000', '2500'] # in pieces that fit a part of --full
        history_runs += {'crash states from seed ' + seed: ['25000', seed]}
    endforeach
    foreach name, args : history_runs
        test('store history ' + name, views, args: args, env: ['MALLOC_PERTURB_=0'], suite: ['sim', 'full'],
            priority: 2, timeout: 1800)
    endforeach
endif
flips = executable('test_store_flips', 'test_store_flips.c', 'trial_cut.c', dependencies: store_trial)
test('store flips', by_length, args: [flips, store_rounds['flips']], suite: 'unit', timeout: 120)
drops = executable('test_store_drops', 'test_store_drops.c', dependencies: store_rig)
test('store drops', by_length, args: [drops, sanitized ? '100' : '100|2000'], env: ['MALLOC_PERTURB_=0'],
    suite: slow_unit, timeout: 600)
# Only the store gets the test's allocators.
test('store memory', executable('test_store_memory', 'test_store_memory.c', 'contents.c', 'rig.c', fakedisk_src,
        c_args: ['-Dcalloc=__real_calloc', '-Daligned_alloc=__real_aligned_alloc'],
        link_args: '-Wl,--wrap=calloc,--wrap=aligned_alloc', dependencies: [store, dep_cmocka]),
    suite: 'unit')
