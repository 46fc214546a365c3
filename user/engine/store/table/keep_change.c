/* SPDX-License-Identifier: BSD-2-Clause */
/* Changes of kept versions. They wait in line with the changes of their table page. */
#include "engine/store/table/pages.h"

#define IDLE_KICKS     32u /* without a change */
#define FOLDS_PER_KICK 64u

static void add_item(struct store *st, const struct shard *sh, uint32_t block, struct fmt_kept k)
{
	uint32_t page = fmt_page_of(st->super, block), ext = sh->page.ext[page / FMT_EXT_PAGES] - 1;
	struct keeper to = {sh->cuts, ext, page % FMT_EXT_PAGES};

	k.entry = (uint8_t)(block % fmt_entries(st->super));
	if (!table_begin_change(st, ext, to.page, 1)) {
		delta_put_item(st, cache_deltas(st, ext, to.page), &k);
		return;
	}
	to.frame = cache_find(st, ext, to.page);
	keep_item(st, &to, &k);
}

void table_remove_kept(struct store *st, struct shard *sh, uint32_t block, uint64_t ver)
{
	if (sh->cuts && !sh->cuts->ending && block < XBD_BOOK_AT)
		add_item(st, sh, block, keep_removal_from(ver));
}

void table_keep(struct store *st, struct shard *sh, uint32_t block, uint64_t cut,
		const struct entry *e)
{
	const struct cut *c = cuts_find(sh, cut);

	add_item(st, sh, block, (struct fmt_kept){.ver = e->ver, .cut = cut, .kind = KEPT_REMOVE});
	/* A fill begins with the newest cut that sees the version. Else compaction corrects this.
	 */
	if (e->ver)
		add_item(st, sh, block,
			 (struct fmt_kept){e->ver, e->slot, cut, e->crc, c ? c->tag : 0,
					   .kind = KEPT_PUT});
}

bool table_mark_kept(struct store *st, struct shard *sh, uint32_t block, const struct entry *e)
{
	if (!table_has_room_for_mark(st))
		return false;
	add_item(st, sh, block, (struct fmt_kept){e->ver, e->slot, .kind = KEPT_MARK});
	return true;
}

void table_prefetch_history(const struct store *st, const struct shard *sh, uint32_t block)
{
	uint32_t page = fmt_page_of(st->super, block), ext = sh->page.ext[page / FMT_EXT_PAGES];
	const struct frame *f = cache_find(st, ext - 1, page % FMT_EXT_PAGES);

	if (f && f->history && f->history->items.at)
		__builtin_prefetch(&f->history->items.at[f->history->items.count], 1);
}

/* The next checkpoint would read these pages anyway. Half of the frames that may be changed are
 * left to clients. */
static bool find_unfolded(const struct store *st, struct table_cursor *c)
{
	const struct tables *t = st->tables;

	for (; c->ext < t->end && t->changed < t->changed_max / 2; c->ext++, c->page = 0) {
		const uint64_t *dirty = t->extents[c->ext].dirty;

		if (!(dirty[0] | dirty[1]) || !keep_cuts(st, c->ext))
			continue;
		for (; c->page < FMT_EXT_PAGES; c->page++)
			if (bitmap_test(dirty, c->page) && *cache_deltas(st, c->ext, c->page))
				return true;
	}
	return false;
}

void table_fold_history(struct store *st)
{
	struct history *h = &st->history;
	struct table_cursor *c = &h->fold;

	if (st->txns.writers || st->checkpoint.running || st->failed || st->phase != PHASE_OPEN)
		h->idle_kicks = 0;
	if (++h->idle_kicks < IDLE_KICKS)
		return;
	if (!h->folding) {
		*c = (struct table_cursor){0};
		h->unfolded = false;
	}
	for (uint32_t n = 0; n < FOLDS_PER_KICK && (h->folding = find_unfolded(st, c)); n++) {
		const struct frame *f = cache_find(st, c->ext, c->page);

		if (!f && !page_is_known(&st->tables->extents[c->ext], c->page))
			f = cache_read(st, c->ext, c->page);
		if (f && f->reading)
			return;
		(void)table_begin_change(st, c->ext, c->page++, 0);
	}
}
