# SPDX-License-Identifier: BSD-2-Clause
cluster_deps = [config, meta, keys, admin, core, placement]
lib_cluster = static_library('xbd_cluster', 'ancestry.c', 'clone.c', 'manager_clones.c', 'pin_queue.c', 'pins.c',
    'ask.c', 'balance.c', 'balance_run.c', 'book.c', 'book_records.c', 'claim.c', 'cluster.c', 'copies.c',
    'daemons.c', 'delete.c', 'domains.c', 'encryption.c', 'holdings.c', 'identity.c', 'key_rotation.c', 'key_survey.c', 'leftovers.c',
    'look_up.c', 'lost.c', 'maintenance.c', 'manager.c', 'manager_nodes.c', 'manager_workers.c', 'move.c', 'move_cancel.c',
    'move_export.c', 'move_replace.c', 'node.c', 'nodes.c', 'owner.c',
    'cuts.c', 'manager_schedules.c', 'schedule.c', 'snapshot.c', 'snapshot_verify.c',
    'pending.c', 'plan.c', 'rebuild.c', 'receiving.c', 'reconcile.c', 'replicas.c',
    'scratch.c', 'shards.c', 'step.c', 'survey.c', 'survey_upkeep.c', 'take_over.c', 'view.c', 'view_plan.c', 'volume.c', 'wire_call.c',
    include_directories: inc, dependencies: cluster_deps)
cluster = declare_dependency(link_with: lib_cluster, include_directories: inc, dependencies: cluster_deps)
