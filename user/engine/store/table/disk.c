/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Table pages to the disk, in checkpoints, and from it, when a store is opened.
 *
 * A checkpoint brings its pages into memory in batches. What was changed since the last one folds
 * into a page when it is copied, so the LSN in its header is true. The page stays in memory until
 * both copies are written: nobody can read an older one.
 */
#include <string.h>

#include "engine/store/table/pages.h"

#define READS_MAX 128u /* of a batch, in flight */

uint64_t table_start_checkpoint(struct store *st)
{
	uint64_t pages = 0;

	st->tables->changes = 0;
	st->tables->map.gain_running = st->tables->map.gain;
	st->tables->map.gain = st->tables->map.idle_kicks = 0;
	for (uint32_t i = 0; i < st->tables->end; i++) {
		struct extent *x = &st->tables->extents[i];

		memset(x->checkpoint, 0, sizeof(x->checkpoint));
		memset(x->owing, 0, sizeof(x->owing));
		if (!x->live)
			continue;
		memcpy(x->checkpoint, x->dirty, sizeof(x->checkpoint));
		memset(x->dirty, 0, sizeof(x->dirty));
		x->unsaved |= x->checkpoint[0] || x->checkpoint[1];
		for (uint32_t k = 0; k < PAGE_BITS; k++)
			pages += count_bits(x->checkpoint[k]);
	}
	return pages;
}

/* Moves on to the next page that the checkpoint writes. False = there is none. */
static bool find_next(const struct store *st, struct table_cursor *c)
{
	XBD_ASSERT(c->page <= FMT_EXT_PAGES);
	for (; c->ext < st->tables->end; c->ext++, c->page = 0) {
		const struct extent *x = &st->tables->extents[c->ext];

		if (!(x->checkpoint[0] | x->checkpoint[1]))
			continue;
		for (; c->page < FMT_EXT_PAGES; c->page++)
			if (bitmap_test(x->checkpoint, c->page))
				return true;
	}
	return false;
}

enum gathered { GATHERED, BATCH_IS_FULL, NO_FRAME };

static enum gathered gather_page(struct store *st, uint32_t ext, uint32_t page)
{
	struct tables *t = st->tables;
	struct frame *f = cache_find(st, ext, page);
	bool known = page_is_known(&t->extents[ext], page);

	if (!f && known && !*cache_deltas(st, ext, page))
		return GATHERED; /* written without a frame */
	if (!(f && f->counted) && t->batch == t->batch_max)
		return BATCH_IS_FULL;
	if (!f)
		f = known ? cache_add_known(st, ext, page) : cache_read(st, ext, page);
	if (!f)
		return NO_FRAME;
	cache_set_busy(st, f);
	return GATHERED;
}

bool table_gather_batch(struct store *st, struct table_cursor *end, struct table_wait *w)
{
	struct tables *t = st->tables;
	enum gathered got = GATHERED;

	while (t->reads < READS_MAX && find_next(st, end)) {
		got = gather_page(st, end->ext, end->page);
		if (got != GATHERED)
			break;
		end->page++;
		pace_step(st, 1);
	}
	if (!t->reads && (got != NO_FRAME || !list_is_empty(&t->busy)))
		return true;
	XBD_ASSERT(!t->gather);
	t->gather = w;
	return false;
}

bool table_is_end(const struct store *st, const struct table_cursor *c)
{
	struct table_cursor next = *c;

	return !find_next(st, &next);
}

static bool is_before(const struct table_cursor *c, const struct table_cursor *end)
{
	return c->ext < end->ext || (c->ext == end->ext && c->page < end->page);
}

bool table_find_changed(const struct store *st, struct table_cursor *c,
			const struct table_cursor *end)
{
	return find_next(st, c) && is_before(c, end);
}

void table_freeze_batch(struct store *st, const struct shard *sh)
{
	LIST_FOR_EACH (struct frame, f, &st->tables->busy, busy)
		if (!f->reading && !f->frozen && !f->written &&
		    st->tables->extents[f->ext].shard == sh->index + 1)
			cache_freeze(st, f);
}

bool table_settle_batch(struct store *st, const struct table_cursor *first,
			const struct table_cursor *end)
{
	for (struct table_cursor c = *first; find_next(st, &c) && is_before(&c, end); c.page++)
		if (extent_is_mapped(st, c.ext) && !map_settle_page(st, c.ext, c.page))
			return false;
	return true;
}

/* The page as it is now. Second copies are written last: from then on the disk has the page. */
static void copy_contents(struct store *st, uint32_t ext, uint32_t page, uint32_t copy,
			  struct fmt_table *to)
{
	struct extent *x = &st->tables->extents[ext];
	struct frame *f = cache_find(st, ext, page);

	/* a frame that the page has got since it was gathered may hold history that is not written
	 */
	if (!f || (keep_cuts(st, ext) && !list_is_linked(&f->busy) && page_is_known(x, page))) {
		page_make(st, x, page, to);
		to->lsn = st->checkpoint.next_lsn; /* it has got deltas since, perhaps */
		return;
	}
	XBD_ASSERT(!f->reading);
	cache_set_busy(st, f);
	if (f->deltas && !f->frozen && STORE_RULE(DELTA_FOLD)) {
		delta_fold(st, f, cache_page(st, f));
		f->copied = false;
	}
	memcpy(to, cache_page(st, f), FMT_PAGE);
	if (!f->frozen || !STORE_RULE(H1_FROZEN))
		to->lsn = STORE_RULE(PAGE_LSN) ? st->journal.durable : st->journal.next_lsn - 1;
	if (copy == 1) {
		bitmap_clear(x->uneven, page);
		bitmap_clear(x->empty, page);
		bitmap_clear(x->lost, page);
		if (!f->copied)
			bitmap_set(x->uneven, page);
		f->changed = false;
		f->written = true;
	}
	f->copied = true;
}

static void copy_page(struct store *st, uint32_t ext, uint32_t page, uint32_t copy,
		      struct fmt_table *to)
{
	const struct extent *x = &st->tables->extents[ext];

	XBD_ASSERT(bitmap_test(x->checkpoint, page));
	copy_contents(st, ext, page, copy, to);
	to->gen = x->gen;
	to->shard = x->id;
	to->index = x->index * FMT_EXT_PAGES + page;
	page_seal(st->super, to, FMT_TABLE_MAGIC);
	if (copy == 1)
		page_renew_stamp(st, ext, page, to);
}

/* Which copy of the page is due when the checkpoint is at `copy`. */
static uint32_t choose_copy(const struct extent *x, uint32_t page, uint32_t copy)
{
	return copy ^ (STORE_RULE(CKPT_ONLY_COPY) && bitmap_test(x->second_first, page));
}

uint32_t table_copy_changed(struct store *st, uint32_t copy, struct table_cursor *c,
			    const struct table_cursor *end, uint8_t *buf, uint64_t *offset)
{
	const struct extent *x;
	uint32_t n = 0, first, which, last;

	XBD_ASSERT(copy < 2);
	if (!find_next(st, c) || !is_before(c, end))
		return 0;
	x = &st->tables->extents[c->ext];
	last = c->ext == end->ext ? end->page : FMT_EXT_PAGES;
	first = c->page;
	which = choose_copy(x, first, copy);
	*offset = page_offset(st, c->ext, first, which);
	XBD_ASSERT(*offset);
	while (c->page < last && n < CHECKPOINT_PAGES && bitmap_test(x->checkpoint, c->page) &&
	       choose_copy(x, c->page, copy) == which &&
	       page_offset(st, c->ext, c->page, which) == *offset + (uint64_t)n * FMT_PAGE) {
		copy_page(st, c->ext, c->page, copy,
			  (struct fmt_table *)(buf + (size_t)n * FMT_PAGE));
		c->page++;
		n++;
	}
	return n;
}

void table_end_batch(struct store *st)
{
	cache_end_batch(st);
}

/* --- opening a store --- */

static bool is_empty_page(const struct store *st, const struct fmt_table *t)
{
	for (uint32_t i = 0; i < fmt_entries(st->super); i++) {
		const struct entry e = entry_get(st->super, t, i);

		if (e.ver || e.slot || e.crc)
			return false;
	}
	return !t->history.pages;
}

static void note_lsn(struct store *st, uint32_t ext, uint32_t page, uint64_t lsn)
{
	uint64_t ckpt = st->super->ckpt_lsn;

	st_note_page_lsn(st, lsn);
	if (lsn > ckpt)
		st->tables->ahead[(uint64_t)ext * FMT_EXT_PAGES + page] =
			lsn - ckpt < UINT32_MAX ? (uint32_t)(lsn - ckpt) : UINT32_MAX;
}

/* Keeps the page in memory while there is space. */
static void keep_page(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	struct tables *all = st->tables;
	struct frame *f;

	note_lsn(st, ext, page, t->lsn);
	if (is_empty_page(st, t)) {
		bitmap_set(all->extents[ext].empty, page);
		return;
	}
	if (all->frames_used == all->frames_max && !all->released && !all->all_fit)
		return;
	f = cache_add(st, ext, page);
	XBD_ASSERT(f);
	memcpy(cache_page(st, f), t, FMT_PAGE);
}

static bool is_torn_with_chain(const struct store *st, const struct fmt_table *t)
{
	return fmt_is_mapped(st->super) && t->magic == FMT_TABLE_MAGIC && t->history.pages &&
	       !page_is_valid(st->super, t, FMT_TABLE_MAGIC);
}

/*
 * Takes the newest current copy. If the copies differ, the checkpoint that ends the opening makes
 * them equal. It writes the other copy first, because this one may be the only good one.
 */
static void load_page(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *c[2])
{
	struct extent *x = &st->tables->extents[ext];
	struct store_finding f = {FINDING_TABLE_COPY, x->id,
				  (x->index * FMT_EXT_PAGES + page) *
					  (uint64_t)fmt_entries(st->super)};
	const struct fmt_table *best = NULL;
	uint16_t stamp = STORE_RULE(V1_TABLE) ? page_get_stamp(st, ext, page) : 0;
	bool ok[2];

	XBD_ASSERT(c[0] && c[1]);
	for (unsigned i = 0; i < 2; i++) {
		ok[i] = page_is_copy(st, ext, page, c[i]) && stamp_admits(st, stamp, c[i]);
		if (ok[i] && (!best || stamp_prefers(stamp, c[i], best)))
			best = c[i];
		if (!ok[i] && is_torn_with_chain(st, c[i]))
			slot_vec_add(&st->history.torn, page_offset(st, ext, page, i));
	}
	if (!ok[0] || !ok[1] || !page_copies_agree(c[0], c[1])) {
		bitmap_set(x->dirty, page);
		bitmap_set(x->uneven, page);
	}
	if (!best) {
		f.kind = FINDING_TABLE_LOST;
		bitmap_set(x->lost, page);
		claims_give_up(st);
	} else {
		page_confirm_stamp(st, ext, page, best);
		if (best == c[0])
			bitmap_set(x->second_first, page);
		if (claims_are_counted(st)) {
			claims_add_page(st, best);
			region_add_page(st, ext, page, best);
			claims_add_chain(st, ext, page, &best->history);
		}
		keep_page(st, ext, page, best);
	}
	if (!ok[0] || !ok[1])
		st_add_finding(st, &f);
}

void table_load_extent(struct store *st, struct shard *sh, uint32_t index, const uint8_t *first,
		       const uint8_t *second)
{
	uint32_t ext = sh->page.ext[index] - 1;

	XBD_ASSERT(index < FMT_SHARD_EXTS && ext < st->tables->count);
	if (sh->damaged && st->tables->extents[ext].shard) /* its stale page has lost the extent */
		return;
	extent_assign(st, ext, sh, index);
	st->tables->extents[ext].live = true;
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		const struct map_page *p = map_page(st, ext, page);
		const struct fmt_table *copies[2] = {
			(const struct fmt_table *)(first + (size_t)page * FMT_PAGE),
			(const struct fmt_table *)(second + (size_t)page * FMT_PAGE),
		};

		if (!p || p->placed) {
			bitmap_clear(st->tables->extents[ext].empty, page);
			load_page(st, ext, page, copies);
		} else if (p->nruns) {
			struct fmt_table t;

			note_lsn(st, ext, page, p->lsn);
			page_make(st, &st->tables->extents[ext], page, &t);
			region_add_page(st, ext, page, &t);
		}
	}
}

bool table_lacks(const struct store *st, const struct shard *sh, uint32_t block, uint64_t lsn)
{
	uint32_t per = fmt_ext_blocks(st->super), index = block / per, ext = sh->page.ext[index];
	uint32_t page = block % per / fmt_entries(st->super);
	const struct extent *x;

	XBD_ASSERT(ext && lsn > st->super->ckpt_lsn);
	x = &st->tables->extents[ext - 1];
	if (x->shard != sh->index + 1 || x->index != index)
		return false;
	return lsn - st->super->ckpt_lsn > st->tables->ahead[(ext - 1ull) * FMT_EXT_PAGES + page];
}
