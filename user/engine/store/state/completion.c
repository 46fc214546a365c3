/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How operations and calls end. What has ended is gathered, and its `done` is called as the last
 * thing of an event: the store is in order then, and `done` may submit the next operation.
 */

#include "engine/store/internal.h"

void st_start_call(struct store *st, enum store_phase phase, void (*done)(void *ctx, int err),
		   void *ctx)
{
	XBD_ASSERT(done && !st->call.done && !st->call.ended);
	st->phase = phase;
	st->call = (struct store_call){.done = done, .ctx = ctx};
}

void st_end_call(struct store *st, enum store_phase phase, int err)
{
	XBD_ASSERT(st->call.done && !st->call.ended);
	st->phase = phase;
	st->call.ended = true;
	st->call.err = err;
}

void st_fail_call(struct store *st, int err, const char *what)
{
	XBD_ASSERT(err < 0);
	if (st->super_copies.was_dropped)
		st_set_error_text(st, "the disk drops writes of the superblock: replace it");
	else
		st_set_error_text(st, "%s: %s", what, xbd_strerror(err));
	st_end_call(st, PHASE_NEW, err);
}

/* The caller may use the memory of the state again at once, so the store has a copy. */
int st_copy_state(struct store *st, struct store_op *op)
{
	struct state_copies *all = &st->states;
	struct state_copy *c = all->free;

	XBD_ASSERT(op_has_state(op));
	if (c)
		all->free = c->next;
	else if (all->used < STATES_MAX)
		c = &all->all[all->used++];
	else
		return -ENOBUFS;
	c->state = *op->state;
	c->orig = op->state;
	op->state = &c->state;
	return 0;
}

static void put_state_copy(struct store *st, struct store_op *op)
{
	struct state_copy *c = container_of(op->state, struct state_copy, state);

	XBD_ASSERT(st->states.used);
	op->state = c->orig;
	c->next = st->states.free;
	st->states.free = c;
}

void st_finish_op(struct store *st, struct store_op *op, int res)
{
	XBD_ASSERT(res <= 0);
	op->res = res;
	if (op_has_state(op))
		put_state_copy(st, op);
	if (!res) {
		st->counters.writes += op->kind == STORE_WRITE;
		if (op->kind == STORE_WRITE && op->count < CHUNK_BLOCKS)
			st->scatter.credit += op->count;
		st->counters.zeroes += op->kind == STORE_ZERO;
		if (op->kind == STORE_REPAIR) {
			op->expect = op->ver;
			st->counters.blocks_moved += !!(op->flags & STORE_F_DEFRAG);
			st->counters.repairs += op->flags & STORE_F_DEFRAG ? 0 : op->count;
		}
	}
	QUEUE_PUSH(&st->finished, op);
}

void st_deliver(struct store *st)
{
	struct store_op *op;

	if ((!st->finished.first && !st->call.ended) || st->delivering)
		return;
	st->delivering = true;
	while ((op = QUEUE_POP(&st->finished)))
		op->done(op);
	st->delivering = false;
	if (st->call.ended) {
		struct store_call call = st->call;

		st->call = (struct store_call){0};
		call.done(call.ctx, call.err); /* may free the store */
	}
}
