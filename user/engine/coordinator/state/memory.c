/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/memory.h"

#include "engine/coordinator/state/discard.h"
#include <string.h>

#include "engine/coordinator/state/versions.h"

static void release_operations(struct co *co)
{
	struct co_operations *ops = &co->operations;

	XBD_ASSERT(!ops->used && co->reads.nscratch == SCRATCH_MAX);
	co_discard(co, ops->all, ops->touched * sizeof(*ops->all));
	ops->free = NULL;
	ops->touched = 0;
	co_discard(co, ops->table, HASH_SIZE * sizeof(struct co_region_link *));
	co_discard(co, ops->by_seq, co->ring_size * sizeof(struct co_op *));
	co_discard(co, co->reads.by_number, co->ring_size * sizeof(struct co_op *));
	co_discard(co, co->reads.scratch_mem, (size_t)SCRATCH_MAX * 2 * XBD_BLOCK_SIZE);
	memset(co->cache.entry, 0, sizeof(co->cache.entry));
	co_discard(co, co->cache.data, CACHE_BLOCKS * sizeof(*co->cache.data));
	memset(co->replies.entry, 0, sizeof(co->replies.entry));
	co_discard(co, co->replies.body, REPLIES * sizeof(*co->replies.body));
}

static void release_fetches(struct co *co, struct co_fetches *fs)
{
	co_discard(co, fs->inherited, fs->ninherited * sizeof(*fs->inherited));
	for (uint32_t i = 0; i < FETCHES_MAX; i++)
		if (fs->all[i].in_use) /* it may outlast its operation */
			return;
	co_discard(co, fs->buffers, (size_t)FETCHES_MAX * CO_CHUNK);
}

static void release_jobs(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;

	XBD_ASSERT(!rs->njobs);
	if (!rs->touched)
		return;
	co_discard(sh->co, rs->pool, rs->touched * sizeof(*rs->pool));
	list_init(&rs->free_jobs);
	rs->touched = 0;
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		if (!sh->replica[i].dirty.count)
			co_discard(sh->co, sh->replica[i].dirty.map, BITMAP_BYTES(sh->nregions));
}

static void release_runs(struct co *co)
{
	struct co_runs *all = &co->runs;

	XBD_ASSERT(!all->used);
	if (!all->touched)
		return;
	co_discard(co, all->pool, all->touched * sizeof(*all->pool));
	list_init(&all->free);
	all->touched = 0;
	co_discard(co, all->buffers, (size_t)all->nfree_buffers * XBD_BLOCK_SIZE);
}

/* Resync of a forgotten block needs more replicas to be there. */
static bool awaits_resync(const struct co *co)
{
	for (const struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++)
		FOR_SLOTS (sh, i)
			if (sh->replica[i].dirty.count)
				return true;
	return false;
}

void co_memory_release(struct co *co)
{
	if (!co->cfg.pages)
		return;
	if (co->operations.touched) {
		release_operations(co);
		if (co->base.fetches)
			release_fetches(co, co->base.fetches);
	}
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		release_jobs(&co->shards[i]);
	release_runs(co);
	if (co->versions.touched && !awaits_resync(co))
		co_versions_forget_all(co);
}
