/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Table extents: 128 pages of the block tables. A shard takes one when it is first written in that
 * part; a dropped shard gives back all of them, page by page, so that no step takes long.
 */
#include <string.h>

#include "engine/store/table/pages.h"

#define EXTENTS_READY 4u   /* kept provisioned for shards that grow */
#define SWEEP_AHEAD   16u  /* table pages */
#define SWEEP_COST    256u /* of a page that names slots, in pages that name none */

uint32_t table_count_missing(const struct store *st, const struct shard *sh, uint32_t block,
			     uint32_t count)
{
	uint32_t n = 0, last = fmt_page_of(st->super, block + count - 1) / FMT_EXT_PAGES;

	XBD_ASSERT(count && last < FMT_SHARD_EXTS);
	for (uint32_t i = fmt_page_of(st->super, block) / FMT_EXT_PAGES; i <= last; i++)
		n += !sh->page.ext[i];
	return n;
}

static void handle_enabled(struct store *st, int err)
{
	st->tables->map.enabling = false;
	if (err)
		st->tables->fail(st, err, "superblock write");
}

/* Extents may be mapped from then on (format.h, invariant 12). */
int table_raise_format(struct store *st)
{
	struct tables *t = st->tables;

	if (fmt_is_mapped(st->super))
		return t->map.enabling && STORE_RULE(MAP_FORMAT) ? -EAGAIN : 0;
	/* a dropped shard may free extents of zone T, and the store keep its format */
	if (t->dropped || st->commit.logged || st->checkpoint.running || st->step.next)
		return -EAGAIN;
	if (t->all_fit && t->changed > t->frames_max / 2) { /* rule 4 of pages.h */
		st->checkpoint.wanted = true;
		return -EAGAIN;
	}
	if (t->all_fit && table_limit_cache(st))
		return -ENOMEM;
	t->map.enabling = true;
	st->super->version += FMT_VERSION_MAPPED;
	super_write(st, handle_enabled);
	return -EAGAIN;
}

void table_end_close(struct store *st)
{
	pool_trim(st, true);
}

int extents_prepare(struct store *st, uint32_t count)
{
	int err = count > st->tables->nfree ? table_raise_format(st) : 0;

	return err || count <= st->tables->nfree ? err : table_grow(st, count);
}

bool extents_are_free(struct store *st, uint32_t count)
{
	if (count > st->tables->nfree && (!fmt_is_mapped(st->super) || extents_lack_space(st)))
		extents_sweep(st, UINT32_MAX);
	return count <= st->tables->nfree;
}

/* Counts the extents of a list from `first` on, and takes them out if `removes`. */
static uint32_t find_last(struct tables *t, uint32_t *link, uint32_t first, bool removes)
{
	uint32_t n = 0;

	while (*link) {
		uint32_t *next = &t->extents[*link - 1].next;

		n += *link > first;
		if (*link > first && removes)
			*link = *next;
		else
			link = next;
	}
	return n;
}

bool extents_reserve_last(struct store *st, uint32_t first)
{
	struct tables *t = st->tables;

	if (find_last(t, &t->free, first, false) + find_last(t, &t->unprovisioned, first, false) !=
	    st->super->extents - first)
		return false;
	t->nfree -= find_last(t, &t->free, first, true);
	(void)find_last(t, &t->unprovisioned, first, true);
	return true;
}

void extents_note_refusal(struct store *st, uint32_t count)
{
	XBD_ASSERT(count > st->tables->nfree);
	st->tables->refused = count;
}

bool extents_are_short(const struct store *st)
{
	return st->tables->refused > st->tables->nfree && !st->tables->dropped &&
	       extents_lack_space(st);
}

void extent_assign(struct store *st, uint32_t ext, struct shard *sh, uint32_t index)
{
	struct tables *t = st->tables;

	XBD_ASSERT(ext < t->count && index < FMT_SHARD_EXTS);
	if (st->phase == PHASE_OPENING && t->extents[ext].shard)
		claims_give_up(st); /* nobody looks at the slots that its pages named */
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++)
		cache_forget(st, ext, page);
	region_clear(st, ext);
	if (t->ahead)
		memset(&t->ahead[(uint64_t)ext * FMT_EXT_PAGES], 0,
		       FMT_EXT_PAGES * sizeof(*t->ahead));
	t->extents[ext] = (struct extent){
		.shard = sh->index + 1,
		.index = index,
		.id = sh->page.shard,
		.gen = sh->page.gen,
		.unsaved = true,
		.estimated = st->unmerged && st->phase == PHASE_OPENING,
		.rewritten = true,
		.empty = {~0ull, ~0ull},
	};
	if (extent_is_mapped(st, ext))
		map_init_extent(st, ext);
	sh->page.ext[index] = ext + 1;
	if (ext >= t->end)
		t->end = ext + 1;
}

/* Puts the extent at the start of the list of free ones. */
static void free_extent(struct tables *t, uint32_t ext)
{
	XBD_ASSERT(!t->extents[ext].shard);
	t->extents[ext].next = t->free;
	t->free = ext + 1;
	t->nfree++;
}

/* The extent is unused and its pages name no slots. */
static void release_mapped(struct store *st, uint32_t ext)
{
	struct tables *t = st->tables;

	map_clear_extent(st, ext);
	t->extents[ext].next = t->map.free;
	t->map.free = ext + 1;
	t->map.nfree++;
}

static uint32_t pop_extent(const struct tables *t, uint32_t *list, uint32_t *count)
{
	uint32_t ext = *list - 1;

	XBD_ASSERT(*count && *list && !t->extents[ext].shard);
	*list = t->extents[ext].next;
	--*count;
	return ext;
}

uint32_t extent_take_number(struct store *st)
{
	return pop_extent(st->tables, &st->tables->map.free, &st->tables->map.nfree);
}

uint32_t extent_take(struct store *st, struct shard *sh, uint32_t index)
{
	struct tables *t = st->tables;
	uint32_t ext = t->nfree ? pop_extent(t, &t->free, &t->nfree) : extent_take_number(st);

	XBD_ASSERT(!sh->page.ext[index]);
	extent_assign(st, ext, sh, index);
	return ext;
}

/* The next checkpoint writes all its pages if it lies in zone T, and the shard page that names it.
 */
void extent_set_live(struct store *st, uint32_t ext)
{
	struct extent *x = &st->tables->extents[ext];

	XBD_ASSERT(x->shard && !x->live);
	x->live = true;
	stamps_set_dropped(st, ext, false);
	if (!extent_is_mapped(st, ext))
		x->dirty[0] = x->dirty[1] = ~0ull;
	shard_at(st, x->shard - 1)->dirty = true;
}

bool extent_is_live(const struct store *st, uint32_t ext)
{
	XBD_ASSERT(ext < st->tables->count);
	return st->tables->extents[ext].live;
}

void extents_drop(struct store *st, struct shard *sh)
{
	struct tables *t = st->tables;

	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++) {
		uint32_t ext = sh->page.ext[i];
		struct extent *x;

		if (!ext)
			continue;
		x = &t->extents[ext - 1];
		XBD_ASSERT(x->shard == sh->index + 1);
		sh->page.ext[i] = 0;
		if (STORE_RULE(DIRECT_DROP))
			share_withdraw_extent(st, ext - 1);
		for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++)
			region_set_bad(st, ext - 1, r, false);
		/* its pages are still read, to free their slots; so a checkpoint that has begun to
		 * write them does not stop half way */
		x->shard = x->swept = 0;
		x->live = false;
		stamps_set_dropped(st, ext - 1, true);
		x->had_cuts = sh->cuts;
		x->abandoned = st_has_stale_slots(st);
		memset(x->dirty, 0, sizeof(x->dirty));
		t->map.dirty |= extent_is_mapped(st, ext - 1);
		x->next = t->dropped;
		t->dropped = ext;
	}
}

/* May an entry, a delta or the history of the page name a slot? */
static bool names_slots(const struct store *st, uint32_t ext, uint32_t page)
{
	const struct extent *x = &st->tables->extents[ext];
	const uint8_t *data = &st->tables->region_data[(uint64_t)ext * FMT_EXT_REGIONS];
	uint32_t first = page * fmt_entries(st->super), end = first + fmt_entries(st->super);

	if (x->abandoned)
		return false;
	if (x->had_cuts && (!page_is_known(x, page) || cache_find(st, ext, page)))
		return true;
	if (*cache_deltas(st, ext, page) && fmt_is_mapped(st->super))
		return true;
	for (uint32_t r = first / XBD_REGION_BLOCKS; r <= (end - 1) / XBD_REGION_BLOCKS; r++)
		if (data[r])
			return true;
	return false;
}

/* The page's frame once its contents are there. */
static struct frame *get_frame(struct store *st, uint32_t ext, uint32_t page)
{
	struct frame *f = cache_find(st, ext, page);

	if (!f && page_is_known(&st->tables->extents[ext], page))
		f = cache_add_known(st, ext, page);
	else if (!f)
		f = cache_read(st, ext, page);
	return f && !f->reading ? f : NULL;
}

/* False = the page is not in memory yet. */
static bool sweep_page(struct store *st, uint32_t ext, uint32_t page)
{
	struct frame *f = cache_find(st, ext, page);
	uint32_t per = fmt_entries(st->super);
	struct fmt_table *t;

	XBD_ASSERT(!st->tables->extents[ext].shard);
	if (f && (f->reading || f->merging))
		return false;
	if (names_slots(st, ext, page)) {
		f = get_frame(st, ext, page);
		if (!f)
			return false;
		t = cache_page(st, f);
		if (bitmap_test(st->tables->extents[ext].severed, page))
			t->history = (struct fmt_link){0};
		if (t->history.pages && st->history.sweeping)
			return false;
		if (t->history.pages)
			keep_drop_chain(st, &t->history);
		delta_fold(st, f, t);
		keep_drop_list(st, f);
		for (uint32_t i = 0; i < per; i++)
			region_forget_slot(st, ext, page * per + i, entry_get(st->super, t, i).slot,
					   false, true);
	}
	bitmap_clear(st->tables->extents[ext].checkpoint, page);
	cache_forget(st, ext, page);
	return true;
}

/* The next pages to sweep are read at the same time. */
static void read_ahead(struct store *st, uint32_t ext, uint32_t page)
{
	for (uint32_t i = 0; i < SWEEP_AHEAD && page < FMT_EXT_PAGES; i++, page++)
		if (names_slots(st, ext, page))
			(void)get_frame(st, ext, page);
}

void extents_sweep(struct store *st, uint32_t pages)
{
	uint64_t budget = (uint64_t)pages * SWEEP_COST;
	struct tables *t = st->tables;

	while (t->dropped && budget >= SWEEP_COST) {
		uint32_t ext = t->dropped - 1;
		struct extent *x = &t->extents[ext];

		XBD_ASSERT(!x->shard && x->swept < FMT_EXT_PAGES);
		budget -= names_slots(st, ext, x->swept) ? SWEEP_COST : 1;
		if (!sweep_page(st, ext, x->swept)) {
			read_ahead(st, ext, x->swept + 1u);
			return;
		}
		if (++x->swept < FMT_EXT_PAGES)
			continue;
		t->dropped = x->next;
		memset(x, 0, sizeof(*x));
		if (extent_is_mapped(st, ext))
			release_mapped(st, ext);
		else
			free_extent(t, ext);
	}
}

bool extents_are_dropped(const struct store *st)
{
	return st->tables->dropped || st->history.sweeping;
}

/* --- thin storage --- */

bool extents_lack_space(const struct store *st)
{
	return st->tables->unprovisioned;
}

bool extents_want_space(const struct store *st)
{
	return st->tables->unprovisioned && st->tables->nfree < EXTENTS_READY;
}

uint64_t extent_next_offset(const struct store *st)
{
	XBD_ASSERT(st->tables->unprovisioned);
	return st->super->table_at + (st->tables->unprovisioned - 1ull) * FMT_EXT_BYTES;
}

void extent_set_provisioned(struct store *st)
{
	struct tables *t = st->tables;
	uint32_t ext = t->unprovisioned - 1;

	XBD_ASSERT(t->unprovisioned);
	t->unprovisioned = t->extents[ext].next;
	free_extent(t, ext);
}

/* --- opening a store --- */

uint32_t extents_assign_all(struct store *st)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		for (uint32_t k = 0; sh->known && k < FMT_SHARD_EXTS; k++) {
			uint32_t ext = sh->page.ext[k];
			struct extent *x = &st->tables->extents[ext ? ext - 1 : 0];

			if (!ext)
				continue;
			if (x->shard)
				return UINT32_MAX;
			extent_assign(st, ext - 1, sh, k);
			x->live = true;
			memset(x->second_first, 0xff, sizeof(x->second_first));
			n++;
		}
	}
	return n;
}

void extent_forget(struct store *st, struct shard *sh, uint32_t index)
{
	uint32_t ext;

	XBD_ASSERT(index < FMT_SHARD_EXTS);
	ext = sh->page.ext[index];
	sh->page.ext[index] = 0;
	if (!ext || st->tables->extents[ext - 1].shard != sh->index + 1)
		return;
	claims_give_up(st);
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++)
		cache_forget(st, ext - 1, page);
	region_clear(st, ext - 1);
	stamps_set_dropped(st, ext - 1, true);
	memset(&st->tables->extents[ext - 1], 0, sizeof(struct extent));
	if (extent_is_mapped(st, ext - 1))
		release_mapped(st, ext - 1);
}

bool extent_replay_mapped(struct store *st, struct shard *sh, uint32_t index)
{
	extent_forget(st, sh, index);
	if (table_grow(st, 1))
		return false;
	extent_assign(st, extent_take_number(st), sh, index);
	extent_set_live(st, sh->page.ext[index] - 1);
	return true;
}

bool extents_find_free(struct store *st)
{
	struct tables *t = st->tables;
	bool changed = false;

	t->free = t->nfree = t->unprovisioned = 0;
	for (uint32_t i = t->count; i-- > 0;) {
		struct extent *x = &t->extents[i];

		if (!x->shard && i < st->super->extents && stamps_get(st, stamps_of_table(i, 0)))
			stamps_set_dropped(st, i, true);
		if (x->shard) {
			changed |= (x->dirty[0] | x->dirty[1]) != 0;
		} else if (i >= st->super->extents - st->spacemap.reserved) {
			continue;
		} else if (st->disk->thin && !st->read_only) {
			x->next = t->unprovisioned;
			t->unprovisioned = i + 1;
		} else {
			free_extent(t, i);
		}
	}
	/* If this falls short, so may the checkpoint; usually it packs pages and needs less. */
	if (!st->read_only)
		(void)pool_fill(st, pool_count_missing(st, 0, 0));
	return changed || t->map.dirty;
}
