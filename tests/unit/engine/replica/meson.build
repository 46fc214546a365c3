# SPDX-License-Identifier: BSD-2-Clause
# The fake store takes the place of the store: nothing here links the real one.
replica_rig = static_library('replica_rig', 'rig.c', 'fake_store.c', link_with: core_samples,
    include_directories: include_directories('../..'), dependencies: [replica, dep_cmocka])
foreach name : ['promise', 'write', 'read', 'control', 'members', 'trouble', 'again', 'leases', 'info', 'forward', 'copy',
    'fair', 'burst', 'gather', 'book', 'cuts', 'peek', 'hosts', 'direct']
    test('replica-' + name,
        executable('test_replica_' + name, 'test_' + name + '.c',
            include_directories: include_directories('../..'),
            link_with: [replica_rig, lib_replica, replica_rig, core_samples],
            dependencies: [replica, dep_cmocka]),
        suite: 'unit')
endforeach
# Only the daemon's receive path is linked: the rest of its loop needs the real store.
test('replica-daemon-clock',
    executable('test_replica_daemon_clock', 'test_daemon_clock.c', meson.project_source_root() / 'user/serve/node/turn.c',
        include_directories: include_directories('../..'), c_args: ['-ffunction-sections', '-fdata-sections'],
        link_args: '-Wl,--gc-sections', link_with: [replica_rig, lib_replica, replica_rig, core_samples],
        dependencies: [replica, net, io, admin, dep_cmocka]),
    suite: 'unit')
