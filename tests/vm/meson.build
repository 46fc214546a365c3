# SPDX-License-Identifier: BSD-2-Clause
# Debian's kernels in emulated machines. `scripts/test` runs the tests of the suite `system`, as it does
# those on this machine's own kernel; `scripts/test --vm` runs all of them.

vm_run = find_program('run')
cards = {
    'none': [],
    'virtio': ['--card', 'virtio', '--card', 'virtio', '--card', 'virtio'],
    'virtio-zc': ['--cpus', '4', '--card', 'virtio-zc', '--card', 'virtio-zc'],
    'igb': ['--card', 'igb', '--card', 'virtio'],
    'e1000e': ['--card', 'e1000e', '--card', 'virtio', '--card', 'e1000e'],
    'vmxnet3': ['--card', 'vmxnet3', '--card', 'virtio'],
}

# suite, script, kernel, cards, arguments
vm_tests = [
    ['system', 'xdp_carries_the_data', '6.1', 'virtio', []],
    ['system', 'xdp_carries_the_data', '6.12', 'virtio', []],
    ['system_matrix', 'data_passes_whatever_has_the_address', '6.1', 'virtio', []],
    ['system', 'data_passes_whatever_has_the_address', '6.12', 'virtio', []],
    ['system', 'stores_share_a_dispatcher', '6.1', 'none', []],
    ['system', 'a_daemon_with_few_rights_uses_xdp', '6.1', 'virtio', []],
    ['system_matrix', 'programs_of_others_share_the_interface', '6.1', 'virtio', []],
    ['system_matrix', 'xdp_carries_the_data', 'new', 'virtio', []],
    ['system_matrix', 'xdp_carries_the_data', 'new', 'virtio-zc', ['xdp-native-zerocopy']],
    ['system_matrix', 'xdp_carries_the_data', 'new', 'igb', []],
]
vm_tests += [
    ['system', 'a_file_system_outlives_node_and_export', '6.1', 'none', ['ext4']],
    ['system_matrix', 'a_file_system_outlives_node_and_export', '6.12', 'none', ['xfs']],
    ['system_matrix', 'the_kernels_client_follows_a_standby', '6.1', 'none', []],
    ['system_matrix', 'the_kernels_client_follows_a_standby', '6.12', 'none', []],
    ['system_matrix', 'an_old_device_never_writes_again', '6.12', 'none', []],
]
vm_tests += [
    ['system_matrix', 'a_server_is_set_up_and_back', '6.12', 'igb', []],
    ['system_matrix', 'a_server_is_set_up_and_back', '6.12', 'virtio', []],
]
foreach kernel : ['6.1', '6.12', 'new']
    vm_tests += [
        ['system_matrix', 'xdp_carries_the_data', kernel, 'e1000e', []],
        ['system_matrix', 'xdp_carries_the_data', kernel, 'vmxnet3', []],
        ['system_matrix', 'data_passes_whatever_has_the_address', kernel, 'e1000e', []],
        ['system_matrix', 'a_card_that_changes_is_used_again', kernel, 'virtio', []],
        ['system_matrix', 'a_card_that_changes_is_used_again', kernel, 'vmxnet3', []],
    ]
endforeach
vm_tests += [['system_matrix', 'data_passes_whatever_has_the_address', 'new', 'virtio', []]]

foreach t : vm_tests
    test('_'.join([t[1]] + t[4] + [t[2], t[3]]), vm_run,
        args: ['--kernel', t[2]] + cards[t[3]] + [t[1]] + t[4],
        env: system_env,
        suite: [t[0], 'vm'],
        is_parallel: false,
        timeout: 1500)
endforeach
