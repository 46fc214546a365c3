# SPDX-License-Identifier: BSD-2-Clause
store_src = files(
    'background.c', 'cut_change.c', 'defrag.c', 'info.c', 'query.c', 'read.c', 'scatter.c', 'scrub.c',
    'reserve.c', 'shard_change.c', 'store.c', 'thin_space.c', 'view.c', 'write.c', 'write_space.c',
    'history/cut_list.c', 'history/lookup.c', 'history/loss.c', 'history/merge.c', 'history/reclaim.c',
    'history/recount.c', 'history/walk.c',
    'journal/checkpoint.c', 'journal/commit.c', 'journal/failure.c', 'journal/journal.c', 'journal/parity.c',
    'journal/txn.c',
    'ondisk/chain.c', 'ondisk/layout.c', 'ondisk/stamps.c', 'ondisk/step.c', 'ondisk/superblock.c',
    'recovery/doubt.c', 'recovery/gaps.c',
    'recovery/format.c', 'recovery/load.c', 'recovery/open.c', 'recovery/parity_repair.c', 'recovery/provision.c',
    'recovery/rebuild.c', 'recovery/replay.c', 'recovery/resume.c', 'recovery/scan.c', 'recovery/spacemap_load.c',
    'recovery/salvage.c', 'recovery/shard_load.c', 'recovery/stamps_load.c',
    'recovery/summary.c', 'recovery/summary_load.c', 'recovery/summary_save.c', 'recovery/tail.c',
    'recovery/upgrade.c',
    'space/aside.c', 'space/claims.c', 'space/discard.c', 'space/names.c', 'space/pairs.c', 'space/slots.c', 'space/thin.c',
    'state/completion.c', 'state/cuts.c', 'state/finding.c', 'state/items.c', 'state/pace.c',
    'state/resources.c', 'state/shard.c',
    'table/cache.c', 'table/check.c', 'table/copies.c', 'table/delta.c', 'table/dir.c', 'table/disk.c', 'table/extent.c',
    'table/keep.c', 'table/keep_change.c', 'table/kept.c',
    'table/map.c', 'table/pack.c', 'table/pool.c', 'table/region.c', 'table/run.c', 'table/share.c',
    'table/spacemap.c', 'table/survey.c', 'table/table.c')
lib_store = static_library('xbd_store', store_src, include_directories: inc, override_options: datapath)
store = declare_dependency(link_with: lib_store, include_directories: inc, dependencies: base)
