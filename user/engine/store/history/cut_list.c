/* SPDX-License-Identifier: BSD-2-Clause */
/* The cuts of all shards on the disk: a chain that a checkpoint writes anew if any has changed. */
#include "engine/store/internal.h"

/* --- loading --- */

static int load_item(struct store *st, const struct fmt_cut *item)
{
	struct shard *sh = shard_find(st, item->shard) ?: shard_salvage(st, item->shard, item->gen);
	struct cut *cut;

	if (!sh || sh->page.gen != item->gen) { /* the shard page is newer: after a DROP */
		st->history.list.outdated = true;
		return 0;
	}
	if (!cuts_prepare(st, sh))
		return -ENOMEM;
	if (item->flags & FMT_CUT_SHARD) {
		if (!(item->flags & FMT_CUT_APART))
			chain_note_close(st, 2);
		if (item->ver != NO_WALK)
			cuts_want_walk(st, sh->cuts, item->ver);
		return 0;
	}
	if (!cut_is_valid(item->ver) || sh->cuts->count == XBD_SHARD_CUTS_MAX)
		return 0;
	cuts_change(st, sh, CUT_ADD, item->ver, 0);
	cut = cuts_find(sh, item->ver);
	cut->kept = item->kept;
	cut->tag = item->tag;
	cut->whole = item->flags & XBD_CUT_F_WHOLE;
	if (item->flags & FMT_CUT_LOST && !cut->whole)
		cuts_lose_view(sh->cuts, cut);
	if (item->flags & XBD_CUT_F_DAMAGED)
		cuts_set_damaged(st, sh->cuts, item->ver, item->ver + 1);
	return 0;
}

/* Nobody knows which shards had cuts: recovery looks for history in all, and frees it. */
static int lose_list(struct store *st)
{
	struct store_finding f = {FINDING_CUTS_LOST};

	st_add_finding(st, &f);
	st->recover->lost_cuts = true;
	st->recover->summary = false;
	for (uint32_t i = 0; i < st->shards.end; i++)
		if (shard_at(st, i)->known && !cuts_prepare(st, shard_at(st, i)))
			return -ENOMEM;
	st->history.cuts_changed = true;
	return 0;
}

static void handle_loaded(struct store *st, struct table_wait *task)
{
	struct chain_read *r = container_of(task, struct chain_read, done);
	struct store_finding f = {FINDING_CUTS_COPY};
	struct cut_list *l = &st->history.list;
	int err = r->err;

	for (uint32_t i = 0; !err && i < r->items.count; i++)
		err = load_item(st, &r->items.at[i].cut);
	st->history.cuts_changed = l->outdated || r->one_copy || st->super->unsealed;
	if (r->close)
		st->history.close_slots = 2;
	if (!err && r->one_copy)
		st_add_finding(st, &f);
	if (!err) {
		l->slots = r->slots;
		r->slots = (struct slot_vec){0};
	} else if (err == -XBD_ECORRUPT) {
		err = lose_list(st);
	}
	chain_read_free(r);
	l->done(st, err);
}

void cut_list_load(struct store *st, void (*done)(struct store *st, int err))
{
	struct cut_list *l = &st->history.list;

	l->done = done;
	l->read = (struct chain_read){.both = true, .done.go = handle_loaded};
	if (fmt_is_mapped(st->super))
		l->read.link = st->super->cuts;
	chain_read(st, &l->read);
	history_run(st);
}

/* --- saving --- */

/* A cut that was added after the checkpoint began is left to the journal. */
static void save_shard(struct store *st, const struct shard *sh, struct items *to)
{
	const struct cuts *c = sh->cuts;
	union fmt_item item = {.cut = {.ver = min_u64(min_u64(c->walk_from, c->postponed),
						      min_u64(c->walking, c->walked)),
				       .gen = sh->page.gen,
				       .flags = FMT_CUT_SHARD,
				       .shard = (uint16_t)sh->page.shard}};

	item.cut.flags |= st->history.close_slots ? 0 : FMT_CUT_APART;
	items_add(to, &item, 1);
	for (const struct cut *cut = c->at; cut < c->at + c->count; cut++) {
		if (cut->lsn > st->checkpoint.next_lsn) {
			st->history.cuts_changed = true;
			continue;
		}
		item.cut.ver = cut->ver;
		item.cut.kept = cut->kept;
		item.cut.tag = cut->tag;
		item.cut.flags = cut_flags(cut) | (cut->lost ? FMT_CUT_LOST : 0);
		items_add(to, &item, 1);
	}
}

static void handle_saved(struct store *st, struct table_wait *task)
{
	struct cut_list *l = container_of(task, struct cut_list, write.done);

	items_free(&l->items);
	st->history.leaked |= l->slots.failed;
	if (!l->write.err) {
		st->super->cuts = l->write.link;
		st->super->unsealed = 0;
	}
	l->done(st, l->write.err);
}

void cut_list_save(struct store *st, void (*done)(struct store *st, int err))
{
	struct cut_list *l = &st->history.list;

	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		if (sh->cuts && sh->cuts->ending && sh->cuts->walk_from == NO_WALK &&
		    sh->cuts->walking == NO_WALK && !loss_is_unrecorded(&st->history))
			cuts_free(st, sh);
	}
	if (!st->history.cuts_changed) {
		done(st, 0);
		return;
	}
	st->history.cuts_changed = false;
	for (uint32_t i = 0; i < st->shards.end; i++)
		if (shard_at(st, i)->cuts)
			save_shard(st, shard_at(st, i), &l->items);
	if (l->items.failed) {
		done(st, -ENOMEM);
		return;
	}
	XBD_ASSERT(!l->old_slots.count);
	l->old_slots = l->slots;
	l->slots = (struct slot_vec){0};
	l->done = done;
	st->history.merge.written = true;
	l->write = (struct chain_write){.item = l->items.at,
					.count = l->items.count,
					.slots = &l->slots,
					.done.go = handle_saved};
	chain_write(st, &l->write);
}
