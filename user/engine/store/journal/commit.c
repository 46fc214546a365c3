/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * From "written" to "durable": the order in which operations take effect.
 *
 *   data and records are written -> [flush, if the disk's cache is volatile] -> applied, ended
 *
 * A REPAIR, KEEP, CUT or DROP is applied later: when everything journalled before it is durable,
 * too.
 */
#include "engine/store/internal.h"

static void make_durable(struct store *st, struct txn *t);

static void set_extents_live(struct store *st, const struct txn *t)
{
	for (uint32_t i = 0; i < t->nextents; i++)
		extent_set_live(st, t->extents[i]);
}

static void apply_data(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;
	unsigned how = op->kind == STORE_REPAIR ? TABLE_ALWAYS : 0;

	XBD_ASSERT(t->runs);
	st->counters.blocks_written += op->count + st->counters.superseded;
	for (const struct run *run = t->runs; run; run = run->next)
		table_write_run(st, t->sh, op, run, how);
	st->counters.blocks_written -= st->counters.superseded;
}

static void apply_zeroes(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;
	bool trimmed = op->flags & STORE_F_TRIM && op->ver;
	struct entry e = {trimmed ? SLOT_TRIM : SLOT_NONE, 0, op->ver};

	XBD_ASSERT(!t->runs);
	if (op->flags & STORE_F_BAD)
		e.slot = SLOT_BAD;
	table_change(st, t->sh, op->block, op->count, &e,
		     (op->flags & STORE_F_TRIM ? TABLE_TRIM : 0) |
			     (op->kind == STORE_REPAIR ? TABLE_ALWAYS : 0));
}

static void apply_keep(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;
	struct entry e = {.ver = op->ver};

	if (t->runs)
		e = (struct entry){t->runs->slot, op->crc[0], op->ver};
	else if (op->flags & (STORE_F_BAD | STORE_F_TRIM))
		e.slot = op->flags & STORE_F_BAD ? SLOT_BAD : SLOT_TRIM;
	table_keep(st, t->sh, op->block, op->cut, &e);
	if (e.slot & SLOT_BAD)
		cuts_set_damaged(st, t->sh->cuts, t->changed_from, t->changed_to);
}

/* A KEEP or REPAIR has replaced versions that cuts may have seen. */
static void change_views(struct store *st, const struct txn *t)
{
	struct cuts *c = t->sh->cuts;

	if (!c || !t->changed_to)
		return;
	cuts_unseal(st, c, t->changed_from, t->changed_to);
	c->repaired = true;
	if (c->damaged)
		cuts_want_walk(st, c, 0);
}

static void apply_drop(struct store *st, struct txn *t)
{
	XBD_ASSERT(t->sh->drop == t && t->sh->inflight == 1);
	extents_drop(st, t->sh);
	st->checkpoint.wanted |= t->sh->cuts != NULL; /* frees the pages that list them */
	cuts_free(st, t->sh);
	t->sh->page.gen = t->lsn;
	shard_set_state(st, t->sh, t->op->state);
}

/* The operation is durable: the tables and the shard change as its records say, and the old slots
 * of its blocks are free. replay.c does the same from the records on the disk. */
static void apply_txn(struct store *st, struct txn *t)
{
	XBD_ASSERT(t->logged && !t->refused);
	switch (t->op->kind) {
	case STORE_STATE:
		shard_set_state(st, t->sh, t->op->state);
		return;
	case STORE_DROP:
		apply_drop(st, t);
		return;
	case STORE_CUT:
		cuts_change(st, t->sh, t->cut_change, t->op->cut, t->lsn);
		return;
	default:
		break;
	}
	set_extents_live(st, t);
	if (t->op->kind == STORE_KEEP)
		apply_keep(st, t);
	else if (op_has_data(t->op))
		apply_data(st, t);
	else
		apply_zeroes(st, t);
	change_views(st, t);
}

void commit_data_written(struct disk_op *io)
{
	struct run *r = container_of(io, struct run, io);
	struct store *st = io->owner;
	struct txn *t = r->txn;

	XBD_ASSERT(st->ios && t->ios);
	st->ios--;
	if (is_no_space(io->res))
		thin_refuse_txn(st, t);
	else if (io->res)
		st_fail(st, io->res, "data write");
	else
		slots_set_provisioned(st, r->slot, r->count, true);
	t->ios--;
	commit_try(st, t);
	st_deliver(st);
}

/* Only with a rule switched off: the operation ends too early. */
static void answer_early(struct store *st, struct txn *t)
{
	bool blocks = t->op->kind == STORE_WRITE || t->op->kind == STORE_ZERO;
	bool early = (!STORE_RULE(ACK_DATA) && t->records_written && t->ios) ||
		     (!STORE_RULE(ACK_JOURNAL) && !t->records_written && !t->ios);

	if (t->answered || !blocks || !early || st->failed)
		return;
	t->answered = true;
	st_finish_op(st, t->op, 0);
}

void commit_try(struct store *st, struct txn *t)
{
	struct commit *c = &st->commit;

	if (!STORE_RULE(ACK_DATA) || !STORE_RULE(ACK_JOURNAL))
		answer_early(st, t);
	if (t->ios)
		return;
	if (st->failed) {
		if (!list_is_linked(&t->step))
			txn_finish(st, t, -XBD_EFAILED);
		return;
	}
	if (!t->records_written)
		return;
	XBD_ASSERT(c->unwritten);
	c->unwritten--;
	if (!st->disk->volatile_cache || !STORE_RULE(ACK_FLUSH)) {
		make_durable(st, t);
		return;
	}
	if (list_is_empty(&c->written)) {
		c->flush_order = c->log_order;
		c->flush_waits = c->unwritten;
	} else if (t->log_order <= c->flush_order) {
		c->flush_waits--;
	}
	list_append(&c->written, &t->step);
}

static void apply_and_end(struct store *st, struct txn *t)
{
	apply_txn(st, t);
	txn_finish(st, t, 0);
}

/* Data and journal of `t` are on stable storage. */
static void make_durable(struct store *st, struct txn *t)
{
	struct journal *j = &st->journal;
	bool in_order = (op_is_repair(t->op) && STORE_RULE(REPAIR_LATE)) ||
			t->op->kind == STORE_DROP || t->op->kind == STORE_CUT;
	uint64_t lsn = t->lsn;

	XBD_ASSERT(t->logged && t->records_written && !t->ios);
	if (t->refused) {
		XBD_ASSERT(op_has_data(t->op));
		set_extents_live(st, t); /* their records count, whatever becomes of the data */
		list_append(&st->thin.refused, &t->step);
	} else if (in_order) {
		list_append(&st->commit.in_order, &t->step);
	} else {
		apply_and_end(st, t);
	}
	XBD_ASSERT(j->open[lsn % j->ring]);
	j->open[lsn % j->ring]--;
	commit_advance(st);
}

void commit_advance(struct store *st)
{
	struct journal *j = &st->journal;

	while (j->durable < j->flushed && !j->open[(j->durable + 1) % j->ring])
		j->durable++;
	LIST_FOR_EACH_SAFE (struct txn, t, &st->commit.in_order, step) {
		if (t->lsn > j->durable)
			continue;
		list_remove(&t->step);
		apply_and_end(st, t);
	}
}

static void handle_flushed(struct disk_op *io)
{
	struct store *st = io->owner;
	struct commit *c = &st->commit;
	struct txn *t;

	XBD_ASSERT(c->flush_busy && st->ios);
	st->ios--;
	c->flush_busy = false;
	if (io->res)
		st_fail(st, io->res, "flush");
	if (!st->failed)
		st->journal.flushed = c->flush_lsn;
	while ((t = txn_pop(&c->flushing))) {
		if (st->failed)
			txn_finish(st, t, -XBD_EFAILED);
		else
			make_durable(st, t);
	}
	if (!st->failed)
		commit_advance(st);
	st_deliver(st);
}

/*
 * One flush for all operations whose data and journal are written. It waits for those that were
 * being written when the first of them was done, if a flush takes longer than they do.
 */
void commit_flush(struct store *st)
{
	struct commit *c = &st->commit;
	bool any = !list_is_empty(&c->written);

	if (c->flush_busy || (!any && st->journal.flushed == st->journal.written))
		return;
	if (any ? c->flush_waits && !st_overlaps_commits(st) : c->logged)
		return;
	XBD_ASSERT(list_is_empty(&c->flushing));
	list_append_all(&c->flushing, &c->written);
	c->flush_lsn = st->journal.written;
	c->flush_busy = true;
	c->flush = (struct disk_op){.kind = DISK_FLUSH, .done = handle_flushed, .owner = st};
	st_submit_io(st, &c->flush);
}
