# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['plan', 'record', 'admission', 'pki']
    test('members-' + name, executable('test_members_' + name, 'test_' + name + '.c', include_directories: inc,
        dependencies: [members, dep_cmocka]), suite: 'unit')
endforeach
test('members-prerequisites', executable('test_members_prerequisites', 'test_prerequisites.c', include_directories: inc,
    link_args: '-Wl,--wrap=program_run,--wrap=loop_init,--wrap=loop_free,--wrap=tree_number',
    dependencies: [members, dep_cmocka]), suite: 'unit')
test('members-address', executable('test_members_address', 'test_address.c', include_directories: inc,
    link_args: '-Wl,--wrap=inventory_read_cards,--wrap=inventory_read_addresses',
    dependencies: [members, dep_cmocka]), suite: 'unit')
test('members-facts', executable('test_members_facts', 'test_facts.c', include_directories: inc,
    link_args: '-Wl,--wrap=site_write,--wrap=waiting_list', dependencies: [members, dep_cmocka]), suite: 'unit')
members_upgrade_mocks = []
foreach name : ['program_run', 'settings_catch_up', 'settings_read_changes']
    members_upgrade_mocks += '-Wl,--wrap=' + name
endforeach
test('members-upgrade', executable('test_members_upgrade', 'test_upgrade.c', include_directories: inc,
    link_args: members_upgrade_mocks, dependencies: [members, dep_cmocka]), suite: 'unit')
members_trust_mocks = []
foreach name : ['channel_connect', 'cluster_list_volumes', 'copies_ask', 'meta_get_optional', 'commit_apply', 'node_remove',
        'backups_load', 'host_views_load', 'json_load_file', 'meta_cluster_get', 'meta_open_with', 'preflight_disks',
        'nodes_load', 'nodes_query', 'path_make_dir', 'ports_hold', 'preflight_host', 'route_query', 'site_edit',
        'site_list_etcd', 'site_load', 'site_load_member', 'site_read', 'site_refresh', 'socket_listen']
    members_trust_mocks += '-Wl,--wrap=' + name
endforeach
test('members-trust', executable('test_members_trust', 'test_trust.c', include_directories: inc,
    link_args: members_trust_mocks, dependencies: [members, dep_cmocka]), suite: 'unit')
members_rotation_mocks = []
foreach name : ['cluster_wait', 'key_survey', 'key_user_is_here', 'keys_read', 'keys_write', 'site_ask_agents',
        'site_list_etcd', 'site_publish']
    members_rotation_mocks += '-Wl,--wrap=' + name
endforeach
test('members-rotation', executable('test_members_rotation', 'test_rotation.c', include_directories: inc,
    link_args: members_rotation_mocks, dependencies: [members, dep_cmocka]), suite: 'unit')
members_disks_mocks = []
foreach name : ['addresses_find_absent', 'channel_connect', 'meta_cluster_get', 'meta_node_list', 'ports_await_caller',
        'wire_call_run']
    members_disks_mocks += '-Wl,--wrap=' + name
endforeach
test('members-disks', executable('test_members_disks', 'test_disks.c', include_directories: inc,
    link_args: members_disks_mocks, dependencies: [members, dep_cmocka]), suite: 'unit')
