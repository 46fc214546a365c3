# SPDX-License-Identifier: BSD-2-Clause
# Debian's kernels in emulated machines. `scripts/test` runs those marked `default`, `--full` adds
# those marked `full`, and `--vm` runs all of them.

vm_run = find_program('run')
cards = {
    'none': [],
    'none-long': ['--seconds', '1400'],
    'virtio': ['--card', 'virtio', '--card', 'virtio', '--card', 'virtio'],
    'virtio-zc': ['--cpus', '4', '--card', 'virtio-zc', '--card', 'virtio-zc'],
    'mixed': ['--cpus', '4', '--card', 'virtio-zc', '--card', 'virtio', '--card', 'virtio'],
    'igb': ['--card', 'igb', '--card', 'virtio'],
    'e1000e': ['--card', 'e1000e', '--card', 'virtio', '--card', 'e1000e'],
    'vmxnet3': ['--card', 'vmxnet3', '--card', 'virtio'],
    'slow-backup': ['--card', 'virtio', '--card', 'vmxnet3'],
}

# suite, script, kernel, cards, arguments
vm_tests = [
    ['default', 'xdp_carries_the_data', '6.1', 'virtio', []],
    ['full', 'xdp_carries_the_data', '6.12', 'virtio', []],
    ['matrix', 'data_passes_whatever_has_the_address', '6.1', 'virtio', []],
    ['full', 'data_passes_whatever_has_the_address', '6.12', 'virtio', []],
    ['full', 'idle_loops_cause_no_iowait', '6.1', 'none', []],
    ['full', 'idle_loops_cause_no_iowait', '6.12', 'none', []],
    ['full', 'stores_share_a_dispatcher', '6.1', 'none', []],
    ['full', 'a_daemon_with_few_rights_uses_xdp', '6.1', 'virtio', []],
    ['full', 'packaged_exports_share_their_programs', '6.1', 'none', []],
    ['matrix', 'packaged_exports_share_their_programs', '6.12', 'none', []],
    ['matrix', 'programs_of_others_share_the_interface', '6.1', 'virtio', []],
    ['full', 'a_vlan_on_a_bridge_with_guests_gets_af_xdp', '6.12', 'igb', []],
    ['matrix', 'a_vlan_on_a_bridge_with_guests_gets_af_xdp', '6.1', 'igb', []],
    ['full', 'heads_forward_by_af_xdp', '6.1', 'virtio', []],
    ['full', 'a_bond_member_that_drops_is_avoided', '6.12', 'none', []],
    ['matrix', 'a_bond_member_that_drops_is_avoided', '6.1', 'none', []],
    ['full', 'a_worker_uses_both_links_of_a_bond', '6.12', 'none', []],
    ['full', 'a_bond_ends_as_it_began', '6.12', 'slow-backup', []],
    ['full', 'a_driver_is_asked_for_xdp_once', '6.1', 'igb', []],
    ['full', 'a_disk_is_divided_among_stores', '6.12', 'virtio', []],
    ['matrix', 'xdp_carries_the_data', 'new', 'virtio', []],
    ['matrix', 'xdp_carries_the_data', 'new', 'virtio-zc', ['xdp-native-zerocopy']],
    ['matrix', 'xdp_carries_the_data', 'new', 'igb', []],
    ['matrix', 'broken_segmentation_is_done_without', 'new', 'igb', []],
    ['matrix', 'auto_takes_native_xdp', 'new', 'mixed', []],
]
vm_tests += [
    ['full', 'a_file_system_outlives_node_and_export', '6.1', 'none', ['ext4', 'nbd']],
    ['matrix', 'a_file_system_outlives_node_and_export', '6.12', 'none', ['ext4', 'ublk', '20']],
    ['matrix', 'a_file_system_outlives_node_and_export', '6.12', 'none', ['xfs', 'ublk', '20']],
    ['matrix', 'a_file_system_outlives_node_and_export', 'new', 'none', ['ext4', 'ublk', '20']],
    ['matrix', 'a_file_system_outlives_node_and_export', 'new', 'none', ['xfs', 'ublk', '20']],
    ['full', 'snapshots_of_a_busy_file_system_are_consistent', '6.1', 'none-long', []],
    ['full', 'a_device_outlives_restarts_under_load', '6.1', 'none', ['2']],
    ['full', 'a_device_outlives_restarts_under_load', '6.12', 'none', ['5', 'ublk']],
    ['full', 'ublk_needs_no_privileged_export', '6.12', 'none', []],
    ['full', 'mapped_devices_have_the_sector_size', '6.12', 'none', []],
    ['full', 'swap_on_a_volume_is_reported', '6.12', 'none', []],
    ['matrix', 'ublk_needs_no_privileged_export', 'new', 'none', []],
    ['matrix', 'the_kernels_client_follows_a_standby', '6.1', 'none', []],
    ['matrix', 'the_kernels_client_follows_a_standby', '6.12', 'none', []],
    ['full', 'an_old_device_never_writes_again', '6.12', 'none', ['nbd']],
    ['full', 'an_old_device_never_writes_again', '6.12', 'none', ['ublk']],
    ['matrix', 'an_old_device_never_writes_again', 'new', 'none', ['ublk']],
]
vm_tests += [
    ['matrix', 'a_server_is_set_up_and_back', '6.12', 'igb', []],
    ['matrix', 'a_server_is_set_up_and_back', '6.12', 'virtio', []],
]
foreach kernel : ['6.1', '6.12', 'new']
    vm_tests += [
        ['matrix', 'a_device_outlives_restarts_under_load', kernel, 'none-long', ['100']],
        ['matrix', 'xdp_carries_the_data', kernel, 'e1000e', []],
        ['matrix', 'xdp_carries_the_data', kernel, 'vmxnet3', []],
        ['matrix', 'data_passes_whatever_has_the_address', kernel, 'e1000e', []],
        ['matrix', 'a_card_that_changes_is_used_again', kernel, 'virtio', []],
        ['matrix', 'a_card_that_changes_is_used_again', kernel, 'vmxnet3', []],
    ]
endforeach
vm_tests += [['matrix', 'data_passes_whatever_has_the_address', 'new', 'virtio', []]]

test('a_store_moves_to_arm64_and_back', find_program('../system/a_store_moves_to_arm64_and_back'),
    env: system_env, suite: ['system', 'vm', 'full'], priority: 1, timeout: 1600)

if has_csi
    foreach t : [['full', '6.12'], ['matrix', '6.1'], ['matrix', 'new']]
        test('kubernetes_volumes_are_mounted_' + t[1], vm_run,
            args: ['--kernel', t[1], '--seconds', '1400', '--csi', 'kubernetes_volumes_are_mounted'],
            env: system_env, depends: [xbd_csi, csi_python], suite: ['system', 'vm', t[0]], priority: 1, timeout: 1500)
    endforeach
endif

options_of_test = {'a_card_that_changes_is_used_again': ['--fixed-speed', '--seconds', '1400']}
foreach t : vm_tests
    test('_'.join([t[1]] + t[4] + [t[2], t[3]]), vm_run,
        args: ['--kernel', t[2]] + cards[t[3]] + options_of_test.get(t[1], []) + [t[1]] + t[4],
        env: system_env,
        suite: ['system', 'vm', t[0]],
        priority: 1,
        timeout: 1500)
endforeach
