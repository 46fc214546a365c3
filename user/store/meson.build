# SPDX-License-Identifier: BSD-2-Clause
store_src = files('apply.c', 'checkpoint.c', 'claims.c', 'commit.c', 'completion.c', 'defrag.c', 'discard.c',
    'extent.c', 'failure.c', 'finding.c', 'finding_log.c', 'format.c', 'info.c', 'journal.c', 'layout.c', 'load.c', 'open.c', 'pace.c',
    'parity.c', 'parity_repair.c', 'query.c', 'read.c', 'rebuild.c', 'recover_pool.c', 'recover_read.c', 'replay.c',
    'resources.c', 'scatter.c', 'scrub.c', 'shard.c', 'shard_change.c', 'slots.c', 'step.c', 'store.c', 'summary.c', 'summary_load.c',
    'summary_save.c', 'superblock.c',
    'table.c', 'table_check.c', 'table_cache.c', 'table_delta.c', 'table_dir.c', 'table_disk.c', 'table_format.c',
    'table_map.c', 'table_pack.c', 'table_pool.c', 'table_region.c', 'thin.c', 'thin_space.c', 'txn.c', 'write.c')
lib_store = static_library('xbd_store', store_src, include_directories: inc)
store = declare_dependency(link_with: lib_store, include_directories: inc, dependencies: base)
