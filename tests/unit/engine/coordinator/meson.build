# SPDX-License-Identifier: BSD-2-Clause
coordinator_world = static_library('coordinator_world', 'world.c', 'stores.c',
    dependencies: [coordinator, dep_cmocka])
foreach name : ['ackagg', 'epochs', 'extents', 'flow', 'grants', 'grow', 'members', 'open', 'read', 'refill', 'relay', 'repair', 'replica', 'rest', 'silence', 'space', 'trim',
    'base', 'cache', 'closing', 'write', 'book', 'zeroes', 'runs']
    test('coordinator-' + name,
        executable('test_coordinator_' + name, 'test_' + name + '.c', link_with: coordinator_world,
            dependencies: [coordinator, dep_cmocka]),
        suite: name == 'refill' ? slow_unit : 'unit')
endforeach
test('coordinator-leases',
    executable('test_coordinator_leases', 'test_leases.c', 'crowd.c', dependencies: [coordinator, dep_cmocka]),
    # filling what is allocated would use the memory that a test counts
    env: {'MALLOC_PERTURB_': '0'}, suite: 'unit')
test('coordinator-client-clock',
    executable('test_coordinator_client_clock', 'test_client_clock.c', link_with: coordinator_world,
        dependencies: [open_volume, dep_cmocka]),
    suite: 'unit')
if not sanitized
    test('coordinator-memory',
        executable('test_coordinator_memory', 'test_memory.c', link_with: coordinator_world,
            dependencies: [coordinator, io, dep_cmocka]),
        env: {'MALLOC_PERTURB_': '0'}, suite: 'unit')
endif
