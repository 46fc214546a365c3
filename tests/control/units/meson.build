# SPDX-License-Identifier: BSD-2-Clause
# Guards that need no cluster. Their unit tests are linked again, with the files that can switch them off.
fails_without = find_program('fails_without.sh')
foreach t : [
    {'test': 'control/admin/test_admin', 'files': ['control/admin/server'], 'with': [admin, io, net],
        'needs': 'SOCKET_PRIVATE SOCKET_NOT_SERVED'},
    {'test': 'control/meta/test_meta', 'files': ['control/meta/file_record', 'control/meta/file_txn'], 'with': meta,
        'needs': 'FILE_CHECKSUM FILE_VERSION'},
    {'test': 'control/meta/test_txn', 'files': ['control/meta/file_txn'], 'with': meta,
        'needs': 'FILE_REDO REDO_BEGUN REDO_SAME_TEXT REDO_NOT_OVERTAKEN FILE_LOCK_HELD FILE_NEW_VERSION'},
    {'test': 'control/meta/test_copy', 'files': ['control/meta/copy', 'control/meta/file_txn'], 'with': meta,
        'link': '-Wl,--wrap=meta_cluster_get', 'needs': 'COPY_KEEPS_TARGET FILE_FROZEN'},
    {'test': 'control/meta/test_etcd_lock', 'files': ['control/meta/etcd_lock', 'control/meta/etcd_txn'], 'with': meta,
        'link': '-Wl,--wrap=etcd_client_call',
        'needs': 'ETCD_LEASE_LOST ETCD_LOCK_TAKEN ETCD_COMPARES_LOCK ETCD_HAS_LEASE'},
    {'test': 'control/query/test_cache', 'files': ['control/query/cache'], 'with': ops, 'link': '-Wl,--wrap=revisions_query',
        'needs': 'CACHE_OUTLIVES_LOSS CACHE_KEEPS_OPEN CACHE_KEEPS_EXISTING'},
    {'test': 'control/query/test_copies', 'files': ['control/query/copies', 'control/query/holdings'], 'with': ops,
        'needs': 'FREE_NOT_OWNED FREE_MAJORITY FREE_QUIET SWEEP_NOT_JOINT'},
    {'test': 'engine/block/test_order', 'files': ['engine/block/order', 'engine/block/hold'],
        'needs': 'LATE_WRITE REMOTE_WRITER RUNNING_WRITER WAITING_WRITER FRESH_PROOF',
        'with': [block, io, declare_dependency(sources: null_frontend, link_with: block_memory)]},
    {'test': 'engine/replica/test_direct', 'files': ['engine/replica/promise', 'engine/replica/read', 'engine/replica/state'],
        'needs': 'DIRECT_PROMISE DIRECT_STATE DIRECT_SETTLED',
        'with': [declare_dependency(link_with: [replica_rig, core_samples], include_directories: '../../unit'), replica]},
    {'test': 'ops/host/test_inventory', 'files': ['ops/host/disks'], 'with': host, 'needs': 'DISK_UNUSED'},
    {'test': 'ops/host/test_signatures', 'files': ['ops/host/signatures'], 'with': host, 'needs': 'WIPE_NOT_LOCKED'},
    {'test': 'ops/members/test_admission', 'files': ['ops/members/request', 'ops/members/token'], 'with': members,
        'needs': 'TOKEN_SECRET_MATCHES TOKEN_UNEXPIRED TOKEN_UNSPENT HOST_KEEPS_NAME HOST_ADDRESS_FREE ' +
            'NAMESAKE_IS_GONE HOST_REPLACE_IS_ASKED'},
    {'test': 'ops/members/test_record', 'files': ['ops/members/record'], 'with': members,
        'needs': 'HOST_NAME_FREE ONE_FORMER_NAME MOVE_ADDRESS_FREE'},
    {'test': 'ops/members/test_disks', 'files': ['ops/members/adopt', 'ops/members/registry'], 'with': members,
        'link': members_disks_mocks,
        'needs': 'ADOPT_ONE_CLUSTER ADOPT_NO_AGENT ADOPT_NO_NODE ADOPT_NO_CALLER JOIN_NO_CLONE'},
    {'test': 'ops/members/test_plan', 'files': ['ops/members/plan'], 'with': members, 'needs': 'UNSEAT_KEEPS_QUORUM'},
    {'test': 'ops/members/test_rotation', 'files': ['ops/members/lead', 'ops/node/key_rotation'], 'with': members,
        'link': members_rotation_mocks,
        'needs': 'KEY_UNUSED LEAD_KEY_EVERYWHERE LEAD_KEY_UNUSED LEAD_AGENT_CURRENT LEAD_VOTER_WORKS LEAD_ONLY_LEADER'},
    {'test': 'ops/members/test_trust', 'with': members, 'link': members_trust_mocks,
        'files': ['ops/host/content', 'ops/members/change', 'ops/members/channel', 'ops/members/join',
            'ops/members/preflight', 'ops/members/server', 'ops/members/site'],
        'needs': 'PIN_IS_ISSUER PIN_MATCHES INVITER_PINNED AGENT_KEY STRANGER_GETS_NO_ROSTER JOIN_ADMITTED ' +
            'JOIN_KEEPS_ROSTER JOIN_KEEPS_METADATA JOIN_KEEPS_KEY KNOWN_CALLER_STAYS STRANGER_YIELDS ' +
            'ROSTER_CURRENT ROSTER_UNCHANGED ROSTER_HAS_HOST HOST_SPARES_ETCD HOST_SERVES_NOTHING ' +
            'HOST_HOLDS_NOTHING JOIN_DISK_EMPTY JOIN_DISKS_DISTINCT DISK_WITHOUT_SIGNATURE DISK_WITHOUT_DATA'},
    {'test': 'ops/members/test_upgrade', 'with': members, 'link': members_upgrade_mocks,
        'files': ['ops/members/shared', 'ops/members/upgrade_plan', 'ops/members/upgrade_units'],
        'needs': 'UPGRADE_SPARES_CLIENTS UPGRADE_AWAITS_ETCD RESTART_BY_MEMBER SETTING_IS_SHARED SETTING_IS_PLAIN'},
    {'test': 'serve/frontend/nbd/test_writers', 'files': ['engine/block/order', 'serve/frontend/nbd/writer'],
        'with': [nbd, declare_dependency(link_with: nbd_served)],
        'needs': 'LATE_WRITE RECONNECTED_WRITER REFUSED_WRITER INTERRUPTED_WRITER'},
    {'test': 'serve/frontend/nbd/test_adoption', 'files': ['serve/frontend/nbd/option'],
        'with': [nbd, declare_dependency(link_with: nbd_served)], 'needs': 'DEFAULT_NAME_IS_VOLUME'},
    {'test': 'serve/frontend/nbd/test_strangers', 'files': ['engine/block/device', 'serve/frontend/nbd/listener'],
        'with': [nbd, declare_dependency(link_with: nbd_served)],
        'needs': 'HANDSHAKE_YIELDS CLIENT_STAYS ROOM_FOR_UNIX LATE_CLIENT_FENCED'},
    {'test': 'serve/frontend/nvme/test_subsystem', 'files': ['serve/frontend/nvme/controller', 'serve/frontend/nvme/queue'],
        'with': nvme_host, 'needs': 'NVME_DIGEST NVME_OWN_CONTROLLER'},
    {'test': 'serve/service/test_visit', 'files': ['serve/frontend/nvme/greeting', 'serve/service/visit'],
        'with': [service, nvme_host],
        'needs': 'NVME_SECRET CLIENT_ADDRESS CLIENT_GRANTED CLIENT_USES_TLS REFUSAL_IS_CURRENT'},
    {'test': 'serve/node/test_locate', 'files': ['serve/node/locate'], 'with': node,
        'needs': 'START_ONE_COPY START_SAME_DISK START_OWN_STORE'},
    {'test': 'sys/io/test_foreign', 'files': ['sys/io/foreign'], 'with': io,
        'needs': 'FOREIGN_NO_LINK FOREIGN_REGULAR FOREIGN_ONE_NAME FOREIGN_BOUNDED STATE_IS_ROOTS'},
    {'test': 'sys/io/test_lock', 'files': ['sys/io/lock'], 'with': io,
        'needs': 'LOCK_AWAITS_PARTY LOCK_PASSES_ALONE LOCK_SEES_GUARD'},
    {'test': 'sys/keys/test_keys', 'files': ['sys/keys/ring'], 'with': keys, 'link': '-Wl,--wrap=keys_read',
        'needs': 'PUBLIC_ONLY_WITHOUT_FILE'},
    {'test': 'sys/net/test_path_switch', 'files': ['sys/net/path_switch'], 'with': net,
        'needs': 'PATH_OF_NODE PATH_STORE'},
]
    guarded_files = []
    foreach file : t['files']
        guarded_files += user_dir / file + '.c'
    endforeach
    guarded_test = executable(t['test'].underscorify(), '../../unit' / t['test'] + '.c',
        objects: switched.extract_objects(guarded_files), link_args: t.get('link', []),
        include_directories: inc, dependencies: [t['with'], guard_switch, dep_cmocka])
    test('guards of ' + t['test'], fails_without, args: [t['needs'], guarded_test], suite: 'unit', timeout: 120)
endforeach
