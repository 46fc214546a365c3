/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The pool of transactions, and which of them wait for others:
 *  - WRITE and ZERO wait only for a WRITE of the same version and block. Otherwise the highest
 *    version wins, when they are applied as when they are replayed.
 *  - A REPAIR waits until earlier changes of its block have ended, later ones wait for it. It is
 *    applied when everything journalled before it is durable (format.h, invariant 6).
 *    So does a KEEP.
 *  - A DROP or CUT does the same with its whole shard.
 */
#include <stdlib.h>

#include "base/zero.h"
#include "engine/store/internal.h"

int txn_alloc(struct store *st)
{
	struct txns *all = &st->txns;

	XBD_ASSERT(!all->all);
	all->all = st_alloc(st, TXN_MAX * sizeof(struct txn));
	all->runs = st_alloc(st, RUN_MAX * sizeof(struct run));
	list_init(&all->startable);
	list_init(&st->commit.written);
	list_init(&st->commit.flushing);
	list_init(&st->commit.in_order);
	list_init(&st->thin.refused);
	return all->all && all->runs ? 0 : -ENOMEM;
}

void txn_free_all(struct store *st)
{
	free(st->txns.all);
	free(st->txns.runs);
}

struct txn *txn_get(struct store *st, struct store_op *op, struct shard *sh)
{
	struct txns *all = &st->txns;
	struct txn *t = all->free;

	if (t)
		all->free = t->next_free;
	else if (all->used < TXN_MAX)
		t = &all->all[all->used++];
	else
		return NULL;
	all->busy++;
	zero_bytes(t, sizeof(*t));
	t->op = op;
	t->sh = sh;
	t->start_order = ++all->started;
	if (!op_is_change(op))
		return t;
	all->writers++;
	sh->inflight++;
	list_prepend(&sh->changes, &t->in_shard);
	return t;
}

bool txn_lost_shard(const struct store *st, const struct txn *t)
{
	return shard_find(st, t->op->shard) != t->sh;
}

struct txn *txn_pop(struct list *l)
{
	struct txn *t = LIST_FIRST(struct txn, l, step);

	if (t)
		list_remove(&t->step);
	return t;
}

bool runs_are_free(const struct store *st, uint32_t count)
{
	return st->txns.runs_busy + st->txns.runs_reserved + count <= RUN_MAX;
}

void txn_reserve_runs(struct store *st, struct txn *t, uint32_t count)
{
	XBD_ASSERT(st->txns.runs_reserved >= t->runs_reserved);
	st->txns.runs_reserved += count - t->runs_reserved;
	t->runs_reserved = count;
}

struct run *run_get(struct store *st, struct txn *t)
{
	struct txns *all = &st->txns;
	struct run *r = all->free_runs;

	XBD_ASSERT(t->op && !t->ios);
	if (r)
		all->free_runs = r->next;
	else if (all->runs_used < RUN_MAX)
		r = &all->runs[all->runs_used++];
	else
		return NULL;
	all->runs_busy++;
	zero_bytes(r, sizeof(*r));
	r->txn = t;
	r->next = t->runs;
	t->runs = r;
	return r;
}

static void put_txn(struct store *st, struct txn *t)
{
	struct txns *all = &st->txns;

	XBD_ASSERT(!t->ios && !list_is_linked(&t->step) && all->busy);
	while (t->runs) {
		struct run *r = t->runs;

		t->runs = r->next;
		r->next = all->free_runs;
		all->free_runs = r;
		all->runs_busy--;
	}
	txn_reserve_runs(st, t, 0);
	t->op = NULL;
	t->next_free = all->free;
	all->free = t;
	all->busy--;
}

void txn_park_op(struct txn *t, struct store_op *op)
{
	XBD_ASSERT(t->op && t->op != op);
	QUEUE_PUSH(&t->parked, op);
}

/* `t` has ended: one operation less for REPAIRs and the DROP to wait for. */
static void release_waiting(struct store *st, struct txn *t)
{
	struct shard *sh = t->sh;
	uint8_t kind = t->op->kind;

	XBD_ASSERT(!list_is_linked(&t->in_shard));
	LIST_FOR_EACH (struct txn, r, &sh->repairs, in_repairs) {
		if (!r->waits || r->start_order < t->start_order ||
		    (kind != STORE_WRITE && kind != STORE_ZERO) || !ops_overlap(r->op, t->op))
			continue;
		if (--r->waits == 0)
			list_append(&st->txns.startable, &r->step);
	}
	if (sh->drop && sh->drop != t && sh->drop->waits && --sh->drop->waits == 0)
		list_append(&st->txns.startable, &sh->drop->step);
}

static void end_change(struct store *st, struct txn *t)
{
	struct shard *sh = t->sh;

	XBD_ASSERT(sh->inflight && st->txns.writers && st->commit.logged >= t->logged);
	list_remove(&t->in_shard);
	if (list_is_linked(&t->in_repairs))
		list_remove(&t->in_repairs);
	if (sh->drop == t)
		sh->drop = NULL;
	sh->inflight--;
	st->txns.writers--;
	st->commit.logged -= t->logged;
	table_unreserve(st, t->deltas);
	st->history.owed_open -= t->history;
	if (t->logged && !op_has_state(t->op) && t->op->kind != STORE_CUT)
		table_pin(st, sh, t->op, false);
	if (!st->failed)
		release_waiting(st, t);
}

/* Operations that waited for `t` start again, before all others. */
static void unpark_ops(struct store *st, struct txn *t)
{
	struct store_op *op;

	if (!t->parked.first)
		return;
	if (!st->failed) {
		QUEUE_PREPEND_ALL(&st->changes, &t->parked);
		return;
	}
	while ((op = QUEUE_POP(&t->parked)))
		st_finish_op(st, op, -XBD_EFAILED);
}

void txn_finish(struct store *st, struct txn *t, int res)
{
	struct store_op *op = t->op;

	XBD_ASSERT(op);
	if (op_is_change(op)) {
		end_change(st, t);
		unpark_ops(st, t);
	}
	if (!t->answered)
		st_finish_op(st, op, res);
	put_txn(st, t);
}
