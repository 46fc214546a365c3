/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A lost chain costs only the seals of the cuts that may need it (history_format.h, invariant 21).
 * One checkpoint replaces it by a tombstone and writes the list of cuts; the next one removes the
 * tombstone. The owner then fills the cuts from another replica.
 */
#include "engine/store/table/pages.h"

void loss_note_cuts(struct store *st, struct cuts *c, uint64_t ver)
{
	struct history *h = &st->history;

	c->lost_below = max_u64(c->lost_below, ver);
	h->loss = LOSS_FOUND;
	h->loss_lsn = st->journal.last_record;
	h->cuts_changed = st->checkpoint.wanted = true;
	for (uint32_t i = 0; i < c->count && c->at[i].ver < ver; i++) {
		cuts_lose_view(c, &c->at[i]);
		if (h->walk.recovered) /* a restart ends all fills */
			continue;
		c->at[i].stale_seal = STORE_RULE(H6_REFILL);
		/* reads in flight fail, and the walk has its space counted again */
		c->at[i].tag++;
		c->at[i].kept = c->at[i].recounted = 0;
		cuts_want_walk(st, c, 0);
	}
}

static void want_compaction(struct extent *x, uint32_t page)
{
	bitmap_set(x->compact, page);
	bitmap_set(x->dirty, page);
}

void loss_note_chain(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *live)
{
	struct extent *x = &st->tables->extents[ext];
	uint64_t per = fmt_entries(st->super), highest = 0;
	struct store_finding f = {FINDING_HISTORY_LOST, x->id,
				  (x->index * FMT_EXT_PAGES + page) * per};
	struct cuts *c = keep_cuts(st, ext);

	if (st->unmerged) /* without the chain, a replayed version may look like one that is kept */
		st->tables->fail(st, -XBD_ECORRUPT, "history read");
	bitmap_set(x->severed, page);
	st->history.leaked |= !st->history.walk.recovered;
	if (!c)
		return;
	st_add_finding(st, &f);
	for (uint32_t i = 0; i < per; i++)
		highest = max_u64(highest, live->entry[i].ver);
	loss_note_cuts(st, c, highest);
	want_compaction(x, page);
}

struct fmt_link loss_replace_chain(struct store *st, uint32_t ext, uint32_t page)
{
	struct extent *x = &st->tables->extents[ext];
	const struct cuts *c = keep_cuts(st, ext);

	bitmap_clear(x->severed, page);
	if (!c || !loss_is_unrecorded(&st->history) || !STORE_RULE(H5_TOMBSTONE))
		return (struct fmt_link){0};
	want_compaction(x, page);
	return (struct fmt_link){.slot[1] = c->lost_below, .pages = 1};
}

void loss_start_checkpoint(struct store *st)
{
	struct history *h = &st->history;

	if (h->loss == LOSS_FOUND && st->checkpoint.next_lsn >= h->loss_lsn)
		h->loss = LOSS_RECORDING;
	else if (h->loss == LOSS_RECORDED)
		h->loss = LOSS_CLEANING;
}

void loss_end_checkpoint(struct store *st)
{
	struct history *h = &st->history;

	if (h->loss == LOSS_RECORDING)
		h->loss = LOSS_RECORDED;
	else if (h->loss == LOSS_CLEANING)
		h->loss = LOSS_NONE;
	st->checkpoint.wanted |= h->loss != LOSS_NONE;
}
