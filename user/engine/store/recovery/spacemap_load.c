/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the space map (table/spacemap.h). */
#include <string.h>

#include "engine/store/table/pages.h"

static void read_more(struct store *st);

/* The number that the extent has now; NO_EXTENT = no shard has it any more. */
static uint32_t find_extent(const struct store *st, const struct spacemap_owner *o,
			    uint64_t saved_as)
{
	const struct shard *sh = o->shard - 1 < st->shards.end ? shard_at(st, o->shard - 1) : NULL;
	uint32_t ext;

	if (!sh || !sh->known || sh->page.gen != o->gen || o->index >= FMT_SHARD_EXTS)
		return NO_EXTENT;
	ext = sh->page.ext[o->index] - 1;
	return ext == saved_as || min_u64(ext, saved_as) >= st->super->extents ? ext : NO_EXTENT;
}

static void take_highest(struct store *st, uint64_t saved_as, const struct spacemap_page *p)
{
	uint64_t ext = find_extent(st, &p->owner, saved_as);

	if (ext == NO_EXTENT)
		return;
	st->tables->extents[ext].unread &= ~(1u << SPACEMAP_HIGHEST);
	memcpy(&st->tables->region_highest[ext * FMT_EXT_REGIONS], p->word, sizeof(p->word));
}

static void take_data(struct store *st, uint64_t saved_as, const struct spacemap_data *d)
{
	uint32_t ext = find_extent(st, &d->owner, saved_as);
	struct tables *t = st->tables;

	if (ext == NO_EXTENT)
		return;
	t->extents[ext].unread &= ~(1u << SPACEMAP_DATA);
	for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++) {
		t->region_data[(uint64_t)ext * FMT_EXT_REGIONS + r] =
			min_u64(d->data[r], XBD_REGION_BLOCKS);
		region_set_bad(st, ext, r, bitmap_test(d->bad, r));
	}
	if (!extent_is_mapped(st, ext))
		memcpy(t->extents[ext].empty, d->empty, sizeof(d->empty));
}

static void take_slots(struct store *st, uint64_t first, const struct spacemap_page *p)
{
	uint64_t per = pair_count_range_words(st);

	for (uint64_t w = first; w < min_u64(first + SPACEMAP_PARTS * 64ull, st->slots.words); w++)
		slots_set_used(st, w,
			       bitmap_test(st->spacemap.chains, w / per) ? ~0ull
									 : p->word[w - first]);
}

/* An interrupted checkpoint leaves newer pages (invariant 23). */
static bool accept_page(struct store *st, uint32_t number, const struct spacemap_page *p)
{
	uint64_t at = stamps_of_spacemap(st, number);

	if (!page_is_valid(st->super, p, SPACEMAP_MAGIC) || p->number != number)
		return false;
	if (p->seq > st->super->stamps.seq)
		stamps_set(st, at, stamp_confirm(stamps_get(st, at), p));
	return stamp_matches(stamps_get(st, at), p) || !STORE_RULE(V3_MAP);
}

static bool take_page(struct store *st, uint32_t number, const struct spacemap_page *p)
{
	uint64_t index;
	enum spacemap_kind kind = spacemap_locate(st, number, &index);
	struct store_finding f = {.kind = FINDING_SPACEMAP_PAGE, .at = number};

	if (!accept_page(st, number, p)) {
		if (kind != SPACEMAP_HEAD)
			st_add_finding(st->recover->before, &f); /* the opening begins again */
		return false;
	}
	if (kind == SPACEMAP_CHAINS && p->gen == st->super->spacemap.gen)
		memcpy(st->spacemap.chains, p->word, sizeof(p->word));
	else if (kind == SPACEMAP_SLOTS)
		take_slots(st, index, p);
	else if (kind == SPACEMAP_HIGHEST)
		take_highest(st, index, p);
	for (uint32_t i = 0; kind == SPACEMAP_DATA && i < SPACEMAP_GROUP; i++)
		take_data(st, index + i, &p->extent[i]);
	return true;
}

static void handle_read(struct store *st)
{
	struct recover *r = st->recover;
	const struct spacemap_page *p = (const struct spacemap_page *)r->read.buf;

	for (uint64_t i = 0; i < r->read.len / FMT_PAGE; i++) {
		if (!take_page(st, r->extents_done++, &p[i])) {
			r->next(st, -XBD_ECORRUPT);
			return;
		}
	}
	read_more(st);
}

static void end_load(struct store *st)
{
	uint64_t per = pair_count_range_words(st);

	slots_count(st);
	spacemap_adopt(st);
	if (!st->recovery.clean)
		table_loosen_stamps(st);
	/* The next checkpoint clears the marks, so it must save these slots. */
	for (uint64_t w = 0; w < st->slots.words; w++)
		if (bitmap_test(st->spacemap.chains, w / per))
			bitmap_set(st->slots.changed, w / 64);
	st->slots.cursor = clamp_u64(st->super->spacemap.cursor, 1, st->slots.count);
	st->recover->next(st, 0);
}

static void read_more(struct store *st)
{
	const struct recover *r = st->recover;
	uint64_t pages = min_u64(r->extents - r->extents_done, SCRATCH_BYTES / FMT_PAGE);

	if (pages)
		recover_read(st, spacemap_offset(st, r->extents_done), pages * FMT_PAGE,
			     st->scratch[0], handle_read);
	else
		end_load(st);
}

void spacemap_load(struct store *st, void (*next)(struct store *st, int err))
{
	struct recover *r = st->recover;

	r->next = next;
	r->extents = spacemap_count_pages(st, st->super->spacemap.extents); /* for the progress */
	slots_set_all_free(st);
	for (uint32_t ext = 0; ext < st->tables->end; ext++)
		if (st->tables->extents[ext].shard)
			st->tables->extents[ext].unread =
				1u << SPACEMAP_HIGHEST | 1u << SPACEMAP_DATA;
	read_more(st);
}
