/* SPDX-License-Identifier: BSD-2-Clause */
/* What a store says of itself. */
#include "engine/store/reserve.h"

const char *store_opening_step(const struct store *st, uint32_t *percent)
{
	const struct pace *p = &st->checkpoint.pace;
	const struct recover *r = st->recover;
	bool merging = st->checkpoint.running;
	uint64_t done = merging ? p->done : r->extents_done, all = merging ? p->steps : r->extents;
	uint32_t half = done < all ? (uint32_t)(done * 50 / all) : 49;

	*percent = merging ? 50 + half : half;
	return merging ? "merging the journal into the block tables" : "reading the block tables";
}

struct store_forgotten store_forgotten(const struct store *st)
{
	return st->shards.forgotten;
}

const struct xbd_state *store_state(const struct store *st, uint32_t shard)
{
	const struct shard *sh = st->shards.by_id ? shard_find(st, shard) : NULL;

	return sh && sh->held ? &sh->page.state : NULL;
}

size_t store_list_shards(const struct store *st, uint32_t *ids, size_t max)
{
	size_t n = 0;

	for (uint32_t i = 0; i < st->shards.end; i++) {
		const struct shard *sh = shard_at(st, i);

		if (!sh->held)
			continue;
		if (n < max)
			ids[n] = sh->page.shard;
		n++;
	}
	return n;
}

/* Slots under discard are as good as free. */
static uint64_t count_free_slots(const struct store *st)
{
	XBD_ASSERT(st->slots.nfree + st->slots.held <= st->slots.count);
	return st->slots.nfree + st->slots.held;
}

bool store_is_full(const struct store *st)
{
	return st->thin.full;
}

bool store_has_failed(const struct store *st)
{
	return st->failed;
}

void store_info(const struct store *st, struct store_info *out)
{
	uint64_t nfree = count_free_slots(st);

	*out = (struct store_info){
		.uuid = st->super->uuid,
		.cluster = st->rebinding ? st->next_cluster : st->super->cluster,
		.boot = st->super->boot,
		.crash_boot = st->super->crash_boot,
		.slots = fmt_slots(st->super) - st->super->spare,
		.slots_free = nfree > st->super->spare ? nfree - st->super->spare : 0,
		.shards = (uint32_t)store_list_shards(st, NULL, 0),
		.shards_max = st->super->shards_max,
		.mem_bytes = st->mem_bytes,
		.disk_bytes = st->super->bytes,
		.journal_bytes = (uint64_t)st->super->journal_blocks * FMT_PAGE,
		.lsn = st->journal.durable,
		.format = st->super->version,
		.failed = st->failed,
		.fail_error = st->fail_error,
		.no_space = st->thin.full,
		.unverified = st->unverified,
		.recovery = st->recovery,
	};
	table_describe_cache(st, out);
}

void store_counters(const struct store *st, struct store_counters *out)
{
	*out = st->counters;
}

const char *store_error_text(const struct store *st)
{
	return st->error_text;
}

size_t store_list_cuts(const struct store *st, uint32_t shard, uint64_t from, struct xbd_cut *out,
		       size_t max)
{
	const struct cuts *c = store_state(st, shard) ? shard_find(st, shard)->cuts : NULL;
	size_t n = 0;

	for (uint32_t i = c ? cuts_search(c, from) : 0; c && i < c->count && n < max; i++)
		out[n++] = (struct xbd_cut){c->at[i].ver, c->at[i].kept, cut_flags(&c->at[i])};
	return n;
}

bool store_has_damaged_history(const struct store *st, uint32_t shard)
{
	const struct cuts *c = store_state(st, shard) ? shard_find(st, shard)->cuts : NULL;

	return c && (c->damaged || c->lost);
}
