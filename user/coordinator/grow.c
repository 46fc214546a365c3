/* SPDX-License-Identifier: BSD-2-Clause */
/* The volume grows while it is served: "Growing" in proto/replication.md. */
#include "coordinator/create.h"
#include "coordinator/recovery/epoch.h"

/* The new epoch compares the replicas up to the new end, and its record tells the stores. */
static int extend_shard(struct co_shard *sh, const struct co_shard_config *cfg)
{
	uint8_t *tables = cfg->blocks > sh->blocks ? co_tables_new(cfg->blocks) : NULL;

	XBD_ASSERT(sh->id == cfg->id && cfg->blocks >= sh->blocks);
	if (cfg->blocks > sh->blocks && !tables)
		return -ENOMEM;
	co_epoch_begin(sh); /* empties the tables */
	if (tables)
		co_tables_replace(sh, tables, cfg->blocks);
	if (XBD_RULE(R3_GROWN))
		sh->catalogue.used = cfg->rec.used;
	sh->catalogue.marks = cfg->rec.marks;
	return -EINPROGRESS;
}

static int add_shards(struct co *co, const struct co_shard_config *shards, uint32_t nshards)
{
	XBD_ASSERT(co->shards[co->cfg.nshards - 1].record.marks & XBD_MARK_MORE);
	for (uint32_t i = co->cfg.nshards; i < nshards; i++) {
		struct co_shard *sh = &co->shards[i];

		if (co->index[shards[i].id])
			return -EINVAL;
		if (co_create_shard(co, i, &shards[i])) {
			co->index[shards[i].id] = 0;
			return -ENOMEM;
		}
		co->cfg.nshards++;
		sh->recovery.served = true; /* so it is taken from nobody */
		co_epoch_begin(sh);
	}
	return -EINPROGRESS;
}

int co_grow(struct co *co, uint64_t now_ns, uint64_t size, const struct co_shard_config *shards,
	    uint32_t nshards)
{
	struct co_shard *last = &co->shards[co->cfg.nshards - 1];
	const struct co_shard_config *want = &shards[last->index];
	struct co_config grown = co->cfg;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	grown.size = size;
	grown.shards = shards;
	grown.nshards = nshards;
	grown.nnodes = CO_NODES_MAX;
	if (co->fenced)
		return -XBD_EFENCED;
	if (nshards > co->shards_room)
		return -E2BIG;
	if (size < co->cfg.size || nshards < co->cfg.nshards || !co_config_is_valid(&grown) ||
	    want->id != last->id || want->blocks < last->blocks || want->rec.used != want->blocks ||
	    (nshards > co->cfg.nshards && !(want->rec.marks & XBD_MARK_MORE)))
		return -EINVAL;
	if (last->phase != CO_SERVING)
		return -EINPROGRESS;
	if (want->blocks != last->blocks || want->rec.marks & ~last->record.marks & XBD_MARK_MORE)
		return extend_shard(last, want);
	if (nshards > co->cfg.nshards)
		return add_shards(co, shards, nshards);
	for (uint32_t i = 0; i < nshards; i++)
		if (co->shards[i].phase != CO_SERVING)
			return -EINPROGRESS;
	co->cfg.size = size;
	return 0;
}
