# SPDX-License-Identifier: BSD-2-Clause
cluster_deps = [config, meta, keys, admin, core, placement]
lib_cluster = static_library('xbd_cluster', 'ask.c', 'balance.c', 'balance_run.c', 'cluster.c', 'copies.c', 'daemons.c', 'domains.c', 'holdings.c', 'look_up.c', 'lost.c', 'rebuild.c', 'reconcile.c',
    'identity.c', 'key_rotation.c', 'key_survey.c',
    'move.c', 'move_cancel.c', 'move_export.c', 'move_replace.c', 'node.c', 'nodes.c', 'plan.c', 'shards.c', 'survey.c', 'take_over.c', 'volume.c', 'wire_call.c',
    include_directories: inc, dependencies: cluster_deps)
cluster = declare_dependency(link_with: lib_cluster, include_directories: inc, dependencies: cluster_deps)
