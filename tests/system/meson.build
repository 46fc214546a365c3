# SPDX-License-Identifier: BSD-2-Clause
# Whole clusters in network namespaces. They run side by side; scripts/README.md explains the suites.

system_env = ['XBD_BUILD=' + meson.project_build_root()]

# name, script, arguments
system_tests = [
    ['bad_usage_is_explained', 'bad_usage_is_explained', []],
    ['what_the_documents_say_works', 'what_the_documents_say_works', []],
    ['nbd_clients_work', 'nbd_clients_work', []],
    ['clients_on_other_hosts_prove_themselves', 'clients_on_other_hosts_prove_themselves', []],
    ['programs_use_a_volume_without_nbd', 'programs_use_a_volume_without_nbd', []],
    ['fio_verifies_without_nbd', 'fio_verifies_without_nbd', []],
    ['real_fs_survives_node_kill', 'real_fs_survives_node_kill', []],
    ['data_survives_loss_mtu1500', 'data_survives_loss', ['--mtu', '1500']],
    ['data_survives_loss_mtu3498_sealed', 'data_survives_loss', ['--mtu', '3498', '--level', 'aead']],
    ['data_survives_loss_ipv6_sealed', 'data_survives_loss', ['--mtu', '1500', '--ipv6', '--level', 'aead']],
    ['data_survives_loss_on_every_rung', 'data_survives_loss_on_every_rung', []],
    ['data_is_complete_after_each_fault', 'data_is_complete_after_each_fault', []],
    ['no_acknowledged_write_is_lost', 'no_acknowledged_write_is_lost', []],
    ['requests_wait_for_a_majority', 'requests_wait_for_a_majority', []],
    ['power_cut_of_all_loses_nothing', 'power_cut_of_all_loses_nothing', []],
    ['damage_is_found_and_repaired', 'damage_is_found_and_repaired', []],
    ['a_disk_of_30_tib_works', 'a_disk_of_30_tib_works', []],
    ['a_failed_disk_stops_only_its_store', 'a_failed_disk_stops_only_its_store', []],
    ['killed_daemons_lose_nothing', 'killed_daemons_lose_nothing', []],
    ['a_dead_daemon_is_told_from_a_dead_host', 'a_dead_daemon_is_told_from_a_dead_host', []],
    ['status_names_what_is_wrong', 'status_names_what_is_wrong', []],
    ['prometheus_knows_the_cluster', 'prometheus_knows_the_cluster', []],
    ['a_drained_node_is_emptied_under_load', 'a_drained_node_is_emptied_under_load', []],
    ['a_volume_that_nobody_exports_is_moved', 'a_volume_that_nobody_exports_is_moved', []],
    ['a_new_disk_is_filled_though_nobody_exports_the_volume', 'a_new_disk_is_filled_though_nobody_exports_the_volume', []],
    ['a_drain_keeps_to_its_limit_and_can_be_given_up', 'a_drain_keeps_to_its_limit_and_can_be_given_up', []],
    ['a_drain_is_steered_from_another_host', 'a_drain_keeps_to_its_limit_and_can_be_given_up', ['afar']],
    ['a_card_without_flow_rules_is_left_alone', 'a_card_without_flow_rules_is_left_alone', []],
    ['copies_are_on_different_machines', 'copies_are_on_different_machines', []],
    ['shards_spread_over_five_nodes', 'shards_spread_over_five_nodes', []],
    ['old_writer_is_fenced', 'old_writer_is_fenced', []],
    ['another_host_takes_over_at_once', 'another_host_takes_over_at_once', []],
    ['replicas_are_moved_from_another_host', 'replicas_are_moved_from_another_host', []],
    ['a_standby_takes_over', 'a_standby_takes_over', []],
    ['a_standby_keeps_old_writers_out', 'a_standby_keeps_old_writers_out', []],
    ['a_machine_migrates_while_it_writes', 'a_machine_migrates_while_it_writes', []],
    ['clients_follow_a_floating_address', 'clients_follow_a_floating_address', []],
    ['a_wiped_replica_is_filled_again', 'a_wiped_replica_is_filled_again', []],
    ['a_refill_goes_from_node_to_node', 'a_refill_goes_from_node_to_node', ['--ipv6', '--level', 'aead']],
    ['lost_disks_can_be_given_up', 'lost_disks_can_be_given_up', []],
    ['a_rolled_back_disk_is_not_believed', 'a_rolled_back_disk_is_not_believed', []],
    ['a_replica_moves_under_load', 'a_replica_moves_under_load', []],
    ['five_replicas_move_under_load', 'five_replicas_move_under_load', []],
    ['five_replicas_are_moved_from_another_host', 'five_replicas_move_under_load', ['afar']],
    ['addresses_change_under_load', 'addresses_change_under_load', []],
    ['etcd_keeps_records_of_any_size', 'etcd_keeps_records_of_any_size', []],
    ['volumes_outlive_etcd', 'volumes_outlive_etcd', []],
    ['the_stores_know_better_than_old_records', 'the_stores_know_better_than_old_records', []],
    ['a_volume_grows_under_load', 'a_volume_grows_under_load', []],
    ['in_sync_mode_keeps_enough_copies', 'in_sync_mode_keeps_enough_copies', []],
    ['a_pair_with_witness_survives_any_one', 'a_pair_with_witness_survives_any_one', []],
    ['data_survives_a_terrible_network', 'data_survives_a_terrible_network', []],
    ['memory_stays_flat_without_a_replica', 'memory_stays_flat_without_a_replica', []],
    ['xdp_carries_the_data', 'xdp_carries_the_data', []],
    ['stores_of_a_machine_share_the_xdp_program', 'stores_of_a_machine_share_the_xdp_program', []],
    ['a_node_serves_only_allowed_sources', 'a_node_serves_only_allowed_sources', []],
    ['broken_offloads_are_done_without', 'broken_offloads_are_done_without', []],
    ['udp_works_without_bpf', 'udp_works_without_bpf', []],
    ['unloaded_programs_cost_only_speed', 'unloaded_programs_cost_only_speed', []],
    ['programs_of_others_are_left_alone', 'programs_of_others_are_left_alone', []],
    ['exports_of_a_host_share_its_interface', 'exports_of_a_host_share_its_interface', []],
    ['writes_get_by_where_copies_do_not', 'writes_get_by_where_copies_do_not', []],
    ['nodes_relay_writes', 'nodes_relay_writes', []],
    ['a_full_link_drops_little_and_loses_no_replica', 'a_full_link_drops_little_and_loses_no_replica', []],
    ['wireshark_understands_the_packets', 'wireshark_understands_the_packets', []],
    ['sealed_packets_show_no_contents', 'wireshark_understands_the_packets', ['--level', 'aead']],
    ['bad_packets_are_counted', 'bad_packets_are_counted', []],
    ['trace_shows_where_time_goes', 'trace_shows_where_time_goes', []],
    ['packets_sent_again_do_no_harm', 'packets_sent_again_do_no_harm', []],
    ['keys_change_under_load', 'keys_change_under_load', []],
    ['a_wrong_key_is_named', 'a_wrong_key_is_named', []],
    ['data_finds_the_size_that_gets_through', 'data_finds_the_size_that_gets_through', []],
    ['a_block_takes_three_packets', 'a_block_takes_three_packets', []],
    ['a_thin_volume_takes_no_space_for_what_is_empty', 'a_thin_volume_takes_no_space_for_what_is_empty', []],
    ['thin_volumes_fill_a_store_of_59fb146', 'thin_volumes_fill_a_store_only_with_their_bytes', ['59fb146']],
    ['thin_volumes_fill_a_store_of_74a02f9', 'thin_volumes_fill_a_store_only_with_their_bytes', ['74a02f9']],
    ['idle_costs_little', 'idle_costs_little', []],
    ['what_was_released_keeps_working', 'what_was_released_keeps_working', ['59fb146']],
    ['what_74a02f9_released_keeps_working', 'what_was_released_keeps_working', ['74a02f9']],
    ['released_commands_and_files_remain', 'released_commands_and_files_remain', []],
    ['released_stores_share_a_machine', 'released_stores_share_a_machine', []],
    ['released_etcd_keys_and_backups_keep_working', 'released_etcd_keys_and_backups_keep_working', []],
    ['programs_built_for_released_libxbd_still_run', 'programs_built_for_released_libxbd_still_run', []],
    ['years_of_operation_do_no_harm', 'years_of_operation_do_no_harm', []],
    ['lab_links_have_a_rate_and_a_delay', 'lab_links_have_a_rate_and_a_delay', []],
    ['down_leaves_nothing', 'down_leaves_nothing', []],
    ['exports_stop_before_local_stores', 'exports_stop_before_local_stores', []],
    ['packages_leave_data_alone', 'packages_leave_data_alone', []],
    ['machines_come_back_after_a_power_cut', 'machines_come_back_after_a_power_cut', []],
    ['packages_are_upgraded_under_load', 'packages_are_upgraded_under_load', []],
]

# These assert a latency or a CPU cost, so nothing else runs beside them.
alone_tests = [
    'a_standby_takes_over',
    'addresses_change_under_load',
    'another_host_takes_over_at_once',
    'writes_get_by_where_copies_do_not',
    'data_finds_the_size_that_gets_through',
]

# Further suites, with the names of their tests.
system_suites = {
    'full': ['packages_are_upgraded_under_load', 'a_drain_is_steered_from_another_host',
        'five_replicas_are_moved_from_another_host'],
    'optional': ['fio_verifies_without_nbd', 'prometheus_knows_the_cluster'],
    'packages': ['packages_leave_data_alone', 'machines_come_back_after_a_power_cut', 'packages_are_upgraded_under_load'],
    'releases': ['what_was_released_keeps_working', 'what_74a02f9_released_keeps_working', 'released_commands_and_files_remain',
        'released_stores_share_a_machine', 'released_etcd_keys_and_backups_keep_working',
        'thin_volumes_fill_a_store_of_59fb146', 'thin_volumes_fill_a_store_of_74a02f9', 'a_block_takes_three_packets',
        'programs_built_for_released_libxbd_still_run', 'years_of_operation_do_no_harm', 'packages_are_upgraded_under_load'],
}

foreach t : system_tests
    suites = ['system']
    foreach suite, names : system_suites
        suites += t[0] in names ? [suite] : []
    endforeach
    test(t[0], find_program(t[1]),
        args: t[2],
        env: system_env,
        suite: suites,
        is_parallel: t[0] not in alone_tests,
        priority: 'packages' in suites ? 2 : 0, # the longest first
        timeout: t[1] == 'thin_volumes_fill_a_store_only_with_their_bytes' ? 1600 : 300)
endforeach

test('lint', find_program('../../scripts/lint'),
    args: [meson.project_build_root()],
    suite: 'lint',
    timeout: 300)
test('clang-tidy', by_length,
    args: [files('../../scripts/lint'), '--tidy-changed|--tidy', meson.project_build_root()],
    suite: 'tidy',
    priority: 2,
    timeout: 1800)
