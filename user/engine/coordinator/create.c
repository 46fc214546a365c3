/* SPDX-License-Identifier: BSD-2-Clause */
/* All memory of a coordinator is taken here, and given back. */

#include <stdlib.h>

#include "engine/coordinator/read/fetch.h"
#include "engine/coordinator/recovery/epoch.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/state/discard.h"
#include "engine/coordinator/state/versions.h"
#include "engine/coordinator/write/ackagg.h"

/* One area for all that grows with the shard's size. Fresh memory is zero and takes no room until
 * something is written to it: so a shard that is not used costs next to nothing. */
struct area {
	uint8_t *at; /* NULL = only count */
	size_t bytes;
};

static void *take(struct area *a, size_t n, size_t each)
{
	void *p = a->at ? a->at + a->bytes : NULL;

	a->bytes += (n * each + 63) / 64 * 64;
	return p;
}

static uint32_t count_regions(const struct co_shard *sh, uint32_t blocks)
{
	if (co_has_room_for_book(sh))
		return XBD_BLOCKS_END / XBD_REGION_BLOCKS;
	return (blocks + XBD_REGION_BLOCKS - 1) / XBD_REGION_BLOCKS;
}

static void divide_tables(struct co_shard *sh, struct area *a)
{
	size_t words = BITMAP_WORDS(sh->nregions);

	sh->content.written = take(a, words, 8);
	sh->content.known = take(a, words, 8);
	sh->content.empty = take(a, words, 8);
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		sh->replica[i].dirty.map = take(a, words, 8);
}

static void divide_area(struct co_shard *sh, struct area *a)
{
	sh->resync.pool = take(a, sh->resync.size, sizeof(struct co_job));
	if (sh->co->fill && sh->index < XBD_BOOK_SHARDS)
		sh->history.cut = take(a, XBD_SHARD_CUTS_MAX, sizeof(struct co_cut));
	divide_tables(sh, a);
}

static size_t measure_tables(const struct co_shard *of, uint32_t blocks)
{
	struct co_shard sh = {.co = of->co,
			      .index = of->index,
			      .blocks = blocks,
			      .nregions = count_regions(of, blocks)};
	struct area a = {0};

	divide_tables(&sh, &a);
	return a.bytes;
}

/* Empty tables for a shard of that many blocks; NULL = no memory. */
static uint8_t *co_tables_new(const struct co_shard *sh, uint32_t blocks)
{
	return calloc(1, measure_tables(sh, blocks));
}

/* The shard has that many blocks from now on, and these tables. Its old ones are empty. */
static void co_tables_replace(struct co_shard *sh, uint8_t *tables, uint32_t blocks)
{
	XBD_ASSERT(!sh->content.used && !sh->resync.njobs && blocks > sh->blocks);
	sh->co->mem_bytes +=
		measure_tables(sh, blocks) - (sh->tables ? measure_tables(sh, sh->blocks) : 0);
	free(sh->tables);
	sh->tables = tables;
	sh->blocks = blocks;
	sh->nregions = count_regions(sh, blocks);
	divide_tables(sh, &(struct area){.at = tables});
}

static int create_area(struct co_shard *sh)
{
	struct area a = {0};

	divide_area(sh, &a);
	sh->co->mem_bytes += a.bytes;
	sh->area = calloc(1, a.bytes + XBD_BLOCK_SIZE);
	if (!sh->area)
		return -ENOMEM;
	a.at = sh->area + (XBD_BLOCK_SIZE - (uintptr_t)sh->area % XBD_BLOCK_SIZE);
	a.bytes = 0;
	divide_area(sh, &a);
	co_discard(sh->co, sh->area, a.bytes + XBD_BLOCK_SIZE);
	return 0;
}

/* By default 256 regions: 64 MiB, of which half can be in flight. */
static uint32_t count_jobs(const struct co_config *cfg)
{
	return JOBS_MIN + (uint32_t)min_u64(cfg->ops_max / 16, 240);
}

/* 0 or -ENOMEM. */
static int co_create_shard(struct co *co, uint32_t index, const struct co_shard_config *cfg)
{
	struct co_shard *sh = &co->shards[index];

	*sh = (struct co_shard){.co = co, .index = index, .id = cfg->id, .blocks = cfg->blocks};
	co->index[cfg->id] = (uint16_t)(index + 1);
	sh->catalogue = cfg->rec;
	sh->members.wanted = rec_slots(&cfg->rec);
	sh->members.joining = sh->members.planned = cfg->joining;
	sh->members.leaving = cfg->leaving;
	sh->members.lost = cfg->lost;
	sh->recovery.least_gen = cfg->rec.gen - cfg->raises_gen;
	sh->phase = CO_DEAD;
	sh->seen_epoch = cfg->rec.epoch ? cfg->rec.epoch : 1;
	sh->seen_epoch = max_u64(sh->seen_epoch, cfg->after);
	sh->leases.renew_at = UINT64_MAX;
	sh->recovery.gather_ns = GATHER_NS;
	sh->recovery.stuck_ns = STUCK_NS;
	sh->nregions = count_regions(sh, cfg->blocks);
	co_versions_clear(sh);
	sh->writes.offset = index * 2654435761u;
	list_init(&sh->writes.list);
	list_init(&sh->trims.looking);
	list_init(&sh->repairs.watches);
	list_init(&sh->resync.jobs);
	list_init(&sh->resync.free_jobs);
	list_init(&sh->resync.runs);
	sh->sources.paths = &co->read_paths;
	sh->resync.size = count_jobs(&co->cfg);
	for (unsigned i = 0; i < XBD_SLOTS; i++) {
		co_set_node(sh, i, cfg->node[i]);
		sh->replica[i].link.rtt.rto_ns = co->rto_min_ns * 4;
	}
	if (cfg->sheds_witness)
		co_member_shed_witness(sh);
	return create_area(sh);
}

static bool is_shard_valid(const struct co_config *cfg, const struct co_shard_config *s)
{
	if (s->id >= XBD_SHARDS_MAX || s->rec.n < 1 || s->rec.n > XBD_REPLICAS_MAX)
		return false;
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		if (s->node[k] != XBD_SLOT_NONE && s->node[k] >= cfg->nnodes)
			return false;
	return true;
}

static bool co_config_is_valid(const struct co_config *cfg)
{
	uint64_t blocks = cfg->size >> XBD_BLOCK_SHIFT;

	if (!cfg->nshards || cfg->nshards >= XBD_SHARDS_MAX || !cfg->nnodes ||
	    cfg->nnodes > CO_NODES_MAX || !cfg->size || cfg->size % XBD_BLOCK_SIZE ||
	    !cfg->shard_blocks || cfg->shard_blocks > XBD_SHARD_BLOCKS_MAX)
		return false;
	if (cfg->nshards > 1 && cfg->shard_blocks % XBD_OP_BLOCKS)
		return false;
	for (uint32_t i = 0; i < cfg->nshards; i++) {
		const struct co_shard_config *s = &cfg->shards[i];

		if (s->blocks != min_u64(blocks, cfg->shard_blocks) || !is_shard_valid(cfg, s))
			return false;
		blocks -= s->blocks;
	}
	return blocks == 0;
}

static int create_operations(struct co *co)
{
	struct co_operations *ops = &co->operations;
	uint32_t n = co->cfg.ops_max;

	list_init(&ops->wide);
	list_init(&ops->blocked);
	ops->all = calloc(n, sizeof(*ops->all));
	ops->table = calloc(HASH_SIZE, sizeof(struct co_region_link *));
	ops->by_seq = calloc(co->ring_size, sizeof(struct co_op *));
	return ops->all && ops->table && ops->by_seq ? 0 : -ENOMEM;
}

static int create_versions(struct co *co)
{
	size_t n = co->cfg.version_regions + VERSIONS_SPARE;
	struct co_versions *t = &co->versions;

	t->entry = malloc(n * sizeof(*t->entry));
	t->version = malloc(n * XBD_REGION_BLOCKS * sizeof(*t->version));
	t->bucket = calloc(1u << VERSIONS_HASH_BITS, sizeof(struct co_region_versions *));
	co->mem_bytes += n * (sizeof(*t->entry) + XBD_REGION_BLOCKS * sizeof(*t->version));
	return t->entry && t->version && t->bucket ? 0 : -ENOMEM;
}

static int create_reads(struct co *co)
{
	struct co_reads *rs = &co->reads;

	list_init(&rs->list);
	rs->by_number = calloc(co->ring_size, sizeof(struct co_op *));
	rs->scratch_mem = aligned_alloc(XBD_BLOCK_SIZE, (size_t)SCRATCH_MAX * 2 * XBD_BLOCK_SIZE);
	co->cache.data = malloc(CACHE_BLOCKS * sizeof(*co->cache.data));
	co->replies.body = malloc(REPLIES * sizeof(*co->replies.body));
	if (!rs->by_number || !rs->scratch_mem || !co->cache.data || !co->replies.body)
		return -ENOMEM;
	for (; rs->nscratch < SCRATCH_MAX; rs->nscratch++)
		rs->scratch[rs->nscratch] =
			rs->scratch_mem + (size_t)rs->nscratch * 2 * XBD_BLOCK_SIZE;
	return 0;
}

/* Only what is used takes memory. By default 16 MiB of resync data can pass this host at a time. */
static int create_runs(struct co *co)
{
	uint32_t nbuffers = XBD_OP_BLOCKS + co->cfg.ops_max;
	struct co_runs *all = &co->runs;

	list_init(&all->free);
	list_init(&all->waiting);
	all->size = 2 * count_jobs(&co->cfg);
	all->pool = malloc(all->size * sizeof(*all->pool));
	all->buffers = aligned_alloc(XBD_BLOCK_SIZE, (size_t)nbuffers * XBD_BLOCK_SIZE);
	all->free_buffers = malloc(nbuffers * sizeof(*all->free_buffers));
	if (!all->pool || !all->buffers || !all->free_buffers)
		return -ENOMEM;
	for (; all->nfree_buffers < nbuffers; all->nfree_buffers++)
		all->free_buffers[all->nfree_buffers] = all->nfree_buffers;
	return 0;
}

/* calloc() writes to all that it takes from the heap. */
static void discard_empty_tables(struct co *co)
{
	co_discard(co, co->batch, sizeof(co->batch));
	co_discard(co, co->shards, co->shards_room * sizeof(*co->shards));
	co_discard(co, co->index, XBD_SHARDS_MAX * sizeof(*co->index));
	co_discard(co, co->fill, co->fill ? sizeof(*co->fill) : 0);
	co_discard(co, co->operations.all, co->cfg.ops_max * sizeof(*co->operations.all));
	co_discard(co, co->versions.bucket,
		   sizeof(struct co_region_versions *) << VERSIONS_HASH_BITS);
}

static int create_tables(struct co *co)
{
	const struct co_config *cfg = &co->cfg;

	for (co->ring_size = 64; co->ring_size < 4 * cfg->ops_max; co->ring_size *= 2)
		;
	list_init(&co->awake);
	list_init(&co->turns.waiting);
	co->shards_room = cfg->nshards + cfg->shards_spare;
	co->shards = calloc(co->shards_room, sizeof(*co->shards));
	co->index = calloc(XBD_SHARDS_MAX, sizeof(*co->index));
	co->fill = co->effects.next_cut ? calloc(1, sizeof(*co->fill)) : NULL;
	if (!co->shards || !co->index || (co->effects.next_cut && !co->fill) ||
	    create_operations(co) || create_versions(co) || create_reads(co) || create_runs(co))
		return -ENOMEM;
	discard_empty_tables(co);
	co->mem_bytes +=
		cfg->nshards * sizeof(*co->shards) + cfg->ops_max * sizeof(*co->operations.all);
	for (uint32_t i = 0; i < cfg->nshards; i++) {
		int err = co_create_shard(co, i, &cfg->shards[i]);

		if (err)
			return err;
	}
	return 0;
}

static void set_defaults(struct co *co)
{
	struct co_config *cfg = &co->cfg;

	if (!cfg->ops_max)
		cfg->ops_max = 4096;
	if (!cfg->version_regions) /* 9 MiB */
		cfg->version_regions = 16384;
	if (!cfg->behind) /* at most 4 MiB: clients wait while it is copied */
		cfg->behind = 32;
	if (!cfg->window_bytes)
		cfg->window_bytes = 32u << 20;
	if (!cfg->gather_ms)
		cfg->gather_ms = AWAIT_NS / NS_MS;
	if (!cfg->openings)
		cfg->openings = OPENINGS;
	if (!cfg->lease_max_ms)
		cfg->lease_max_ms = XBD_LEASE_MAX_MS;
	co->turns.most = cfg->openings;
	co->lease_ns = (cfg->lease_ms ? cfg->lease_ms : LEASE_MS) * NS_MS;
	co->lease_every_ns = (cfg->lease_every_ms ? cfg->lease_every_ms : LEASE_EVERY_MS) * NS_MS;
	co->rest_after_ns = (cfg->rest_after_ms ? cfg->rest_after_ms : REST_AFTER_MS) * NS_MS;
	co->rest_every_ns = (cfg->rest_every_ms ? cfg->rest_every_ms : REST_EVERY_MS) * NS_MS;
	co->rto_min_ns = cfg->rto_min_us ? cfg->rto_min_us * NS_US : RTO_MIN_NS;
	co->lag_ns = (cfg->lag_ms ? cfg->lag_ms : 1000) * NS_MS;
}

struct co *co_new(const struct co_config *cfg, const struct co_effects *effects, void *ctx)
{
	struct co *co;

	if (!co_config_is_valid(cfg))
		return NULL;
	co = calloc(1, sizeof(*co));
	if (!co)
		return NULL;
	co->cfg = *cfg;
	co->effects = *effects;
	co->ctx = ctx;
	co->random = cfg->prng_seed;
	co->renew_at = UINT64_MAX;
	set_defaults(co);
	if (co_lane_join(co) || create_tables(co)) {
		co_free(co);
		return NULL;
	}
	co->cfg.shards = NULL;
	return co;
}

void co_free(struct co *co)
{
	if (!co)
		return;
	for (uint32_t i = 0; i < co->operations.touched; i++) /* other volumes use the table */
		co_ackagg_close(&co->operations.all[i]);
	co_lane_leave(co);
	for (uint32_t i = 0; co->shards && i < co->cfg.nshards; i++) {
		free(co->shards[i].area);
		free(co->shards[i].tables);
	}
	co_fetches_free(co->base.fetches);
	free(co->base.copier);
	free(co->shards);
	free(co->index);
	free(co->fill);
	free(co->operations.all);
	free(co->operations.table);
	free(co->operations.by_seq);
	free(co->versions.entry);
	free(co->versions.version);
	free(co->versions.bucket);
	free(co->reads.by_number);
	free(co->reads.scratch_mem);
	free(co->replies.body);
	free(co->cache.data);
	free(co->runs.pool);
	free(co->runs.buffers);
	free(co->runs.free_buffers);
	free(co);
}

/* --- growth while the volume is served: "Growing" in proto/replication.md --- */

/* The new epoch compares the replicas up to the new end, and its record tells the stores. */
static int extend_shard(struct co_shard *sh, const struct co_shard_config *cfg)
{
	uint8_t *tables = cfg->blocks > sh->blocks ? co_tables_new(sh, cfg->blocks) : NULL;

	XBD_ASSERT(sh->id == cfg->id && cfg->blocks >= sh->blocks);
	if (cfg->blocks > sh->blocks && !tables)
		return -ENOMEM;
	co_epoch_begin(sh); /* empties the tables */
	if (tables)
		co_tables_replace(sh, tables, cfg->blocks);
	if (XBD_RULE(R3_GROWN))
		sh->catalogue.used = cfg->rec.used;
	sh->catalogue.marks = cfg->rec.marks | (sh->catalogue.marks & XBD_MARKS_FOR_GOOD);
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
		sh->catalogue.marks |= co->shards[0].catalogue.marks & XBD_MARKS_FOR_GOOD;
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
