/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the shard pages when a store is opened: both copies of many at a time. */
#include "engine/store/internal.h"

static void load_shards(struct store *st);

static bool is_shard_valid(const struct store *st, const struct fmt_shard *p, uint32_t index)
{
	if (!page_is_valid(st->super, p, FMT_SHARD_MAGIC) || p->index != index)
		return false;
	return !p->used || p->shard < XBD_SHARDS_MAX;
}

static bool was_unused(uint16_t stamp, uint32_t index)
{
	return stamp_matches(stamp, &(struct fmt_shard){.index = index});
}

/* NULL = no copy is valid. A stale one is better than none: it names most of the data. */
static const struct fmt_shard *choose_copy(struct store *st, uint32_t index,
					   const struct fmt_shard *c[2], bool *is_even)
{
	uint16_t stamp = stamps_get(st, stamps_of_shard(index));
	struct store_finding f = {.kind = FINDING_SHARD_COPY, .at = index};
	enum { DAMAGED, STALE, CURRENT } is[2] = {DAMAGED, DAMAGED};
	bool best;

	for (unsigned i = 0; i < 2; i++)
		if (is_shard_valid(st, c[i], index))
			is[i] = stamp_admits(st, stamp, c[i]) || !STORE_RULE(V2_SHARD) ? CURRENT
										       : STALE;
	/* A copy that is older than a stale one matches the stamp only by chance. */
	for (unsigned i = 0; i < 2; i++)
		if (is[i] == CURRENT && is[!i] == STALE && c[i]->lsn < c[!i]->lsn &&
		    STORE_RULE(V9_OLDER))
			is[i] = STALE;
	best = is[0] == is[1] ? stamp_prefers(stamp, c[1], c[0]) : is[1] > is[0];
	if (is[best] == CURRENT) {
		stamps_set(st, stamps_of_shard(index), stamp_confirm(stamp, c[best]));
	} else if (is[best] == STALE || !was_unused(stamp, index)) {
		f.kind = is[best] == STALE ? FINDING_SHARD_STALE : FINDING_SHARD_LOST;
		st->recover->lost_shards++;
		st->super->doubt.lacks_shards = true;
		shard_at(st, index)->damaged = shard_at(st, index)->salvaged = true;
	}
	if (is[!best] != CURRENT)
		st_add_finding(st, &f);
	*is_even = is[!best] == CURRENT && page_copies_agree(c[0], c[1]);
	return is[best] == DAMAGED ? NULL : c[best];
}

static void load_shard(struct store *st, uint32_t index, const struct fmt_shard *a,
		       const struct fmt_shard *b)
{
	bool is_even;
	const struct fmt_shard *best =
		choose_copy(st, index, (const struct fmt_shard *[]){a, b}, &is_even);
	struct shard *sh;

	if (!best || !best->used || shard_find(st, best->shard)) {
		if (!is_even)
			shard_clear_page(st, index);
		return;
	}
	sh = shard_create_at(st, best->shard, index);
	sh->page = *best;
	st_note_page_lsn(st, best->lsn);
	shard_note_forgotten(st, sh, best->gone_shard, best->gone_epoch);
	sh->held = true;
	sh->dirty = !is_even;
	sh->second_first = best == a;
	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++) {
		bool mapped = sh->page.ext[i] == FMT_EXT_MAPPED && fmt_is_mapped(st->super);

		if (sh->page.ext[i] > st->super->extents && !mapped)
			sh->page.ext[i] = 0;
	}
}

/* How many shard pages are read at once. */
static uint32_t count_shard_pages(const struct store *st)
{
	uint32_t left = st->super->shards_max - st->recover->shard;

	return min_u64(left, SCRATCH_BYTES / FMT_PAGE);
}

static void handle_second_shards(struct store *st)
{
	uint32_t n = count_shard_pages(st);

	for (uint32_t i = 0; i < n; i++)
		load_shard(st, st->recover->shard + i,
			   (const struct fmt_shard *)(st->scratch[0] + (size_t)i * FMT_PAGE),
			   (const struct fmt_shard *)(st->scratch[1] + (size_t)i * FMT_PAGE));
	st->recover->shard += n;
	load_shards(st);
}

static void handle_first_shards(struct store *st)
{
	uint64_t page = (uint64_t)st->super->shards_max + st->recover->shard;

	recover_read(st, st->super->shards_at + page * FMT_PAGE,
		     (uint64_t)count_shard_pages(st) * FMT_PAGE, st->scratch[1],
		     handle_second_shards);
}

static void load_shards(struct store *st)
{
	struct recover *r = st->recover;

	XBD_ASSERT(r->shard <= st->super->shards_max);
	if (r->shard == st->super->shards_max) {
		if (r->lost_shards)
			salvage_extents(st);
		else
			r->shards_loaded(st);
		return;
	}
	recover_read(st, st->super->shards_at + (uint64_t)r->shard * FMT_PAGE,
		     (uint64_t)count_shard_pages(st) * FMT_PAGE, st->scratch[0],
		     handle_first_shards);
}

void shards_load(struct store *st, void (*next)(struct store *st))
{
	st->recover->shard = 0;
	st->recover->shards_loaded = next;
	load_shards(st);
}
