/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Where the tables meet history (history/history.h): a version that loses to another goes to the
 * list of its page's frame if a cut lies between the two.
 */
#include <stdlib.h>

#include "engine/store/table/pages.h"

static void add_to_frame(struct store *st, struct frame *f, const struct fmt_kept *k, bool untidy)
{
	struct items *l;

	if (!f->history)
		f->history = calloc(1, sizeof(*f->history));
	if (!f->history) {
		st->history.no_memory = true;
		return;
	}
	l = &f->history->items;
	st->history.list_bytes -= l->max * sizeof(*l->at);
	items_add_kept(l, k);
	st->history.list_bytes += l->max * sizeof(*l->at);
	st->history.no_memory |= l->failed;
	f->history->untidy |= untidy;
}

/* The newest page of the chain is written anew, and the last new one may be nearly empty. */
void keep_note_change(struct store *st, uint32_t ext, uint32_t page, uint32_t count)
{
	uint64_t *owing = st->tables->extents[ext].owing;

	st->history.owed += bitmap_test(owing, page) ? 0 : 4;
	st->history.owed_items += count;
	bitmap_set(owing, page);
}

void keep_free_list(struct store *st, struct frame *f)
{
	if (!f->history)
		return;
	st->history.list_bytes -= f->history->items.max * sizeof(union fmt_item);
	items_free(&f->history->items);
	free(f->history);
	f->history = NULL;
}

/* The shard was dropped. */
static void give_data(struct store *st, const struct fmt_kept *k)
{
	if (!kept_has_data(k) || st_has_stale_slots(st))
		return;
	slots_give(st, k->slot & ~SLOT_BAD, 1);
	discard_add(st, k->slot & ~SLOT_BAD);
}

void keep_count(struct store *st, const struct keeper *to, const struct fmt_kept *k, bool add)
{
	const struct table_cursor *next = &st->history.reclaim.next;

	cuts_count(st, to->cuts, k, add);
	if (to->ext < next->ext || (to->ext == next->ext && to->page < next->page))
		cuts_recount(to->cuts, k, add);
}

static void add(struct store *st, const struct keeper *to, const struct fmt_kept *k, bool untidy)
{
	if (to->log) {
		items_add_kept(to->log, k);
		return;
	}
	add_to_frame(st, to->frame, k, untidy);
	if (st->phase != PHASE_OPENING)
		keep_count(st, to, k, true);
	shards_note_usage(&st->shards, st->tables->extents[to->ext].shard, 0, kept_has_data(k));
}

void keep_item(struct store *st, const struct keeper *to, const struct fmt_kept *k)
{
	if (to->cuts)
		add(st, to, k, true);
	else if (!to->log)
		give_data(st, k);
	/* As a delta, a KEEP follows the write that has just marked the cuts as damaged again. */
	if (to->cuts && to->cuts->damaged && !to->log && k->kind == KEPT_REMOVE &&
	    STORE_RULE(H8_REVIEW))
		cuts_want_walk(st, to->cuts, 0);
}

bool keep_loser(struct store *st, const struct keeper *to, uint32_t i, const struct entry *loser,
		uint64_t winner, bool late)
{
	const struct extent *x = &st->tables->extents[to->ext];
	uint32_t block = (x->index * FMT_EXT_PAGES + to->page) * fmt_entries(st->super) + i;
	struct fmt_kept k = {loser->ver, loser->slot, .crc = loser->crc, .entry = (uint8_t)i};
	const struct cut *cut;

	if (!loser->ver || block >= XBD_BOOK_AT)
		return false;
	if (winner < loser->ver) { /* a REPAIR has lowered the version */
		k = keep_removal_from(winner);
		k.entry = (uint8_t)i;
		if (!to->cuts->ending && STORE_RULE(H4_REMOVE))
			add(st, to, &k, true);
		return false;
	}
	cut = cuts_between(to->cuts, loser->ver, winner);
	if (!cut)
		return false;
	k.cut = cut->ver;
	k.tag = cut->tag;
	add(st, to, &k, late);
	if (loser->slot & SLOT_BAD)
		cuts_set_damaged(st, to->cuts, loser->ver, winner);
	/* It may supersede a damaged version in any cut. A lookup, as by the walk, changes nothing.
	 */
	else if (late && !to->log && to->cuts->damaged)
		cuts_want_walk(st, to->cuts, 0);
	return true;
}

/* --- dropped shards --- */

void keep_drop_list(struct store *st, struct frame *f)
{
	for (uint32_t i = 0; f->history && i < f->history->items.count; i++)
		give_data(st, &f->history->items.at[i].kept);
	keep_free_list(st, f);
}

static void handle_swept(struct store *st, struct table_wait *task)
{
	struct chain_read *r = container_of(task, struct chain_read, done);

	for (uint32_t i = 0; i < r->items.count; i++)
		give_data(st, &r->items.at[i].kept);
	chain_give_slots(st, &r->slots);
	chain_read_free(r);
	st->history.leaked |= r->err != 0;
	st->history.sweeping = false;
}

void keep_drop_chain(struct store *st, const struct fmt_link *chain)
{
	struct history *h = &st->history;

	XBD_ASSERT(!h->sweeping);
	h->sweeping = true;
	h->sweep = (struct chain_read){.link = *chain, .done.go = handle_swept};
	chain_read(st, &h->sweep);
}
