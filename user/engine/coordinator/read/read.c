/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/read.h"

#include "base/zero.h"
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/cache.h"
#include "engine/coordinator/read/copy.h"
#include "engine/coordinator/read/fetch.h"
#include "engine/coordinator/read/merge.h"
#include "engine/coordinator/read/pending.h"
#include "engine/coordinator/read/replies.h"
#include "engine/coordinator/read/source.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/space.h"
#include "engine/coordinator/write/write.h"

#define PATIENCE_NS (5000 * NS_MS) /* with damaged copies while a replica is down */

/*
 * Nobody left to ask: wait for a replica to come back or for a repair (each may hold another
 * damaged block), unless a block is damaged everywhere.
 */
static void wait_for_source(struct co_op *op, uint8_t able)
{
	bool damaged = op->read.bad && co_answer_is_damaged(op, able);
	bool everywhere = co_answer_is_damaged(op, rec_slots(&op->sh->record));

	if (damaged && (everywhere || op->sh->co->now - op->req->start_ns >= PATIENCE_NS)) {
		co_pending_finish(op, everywhere && op->req->in_book ? -XBD_ECORRUPT : -EIO);
		return;
	}
	op->read.tried = op->read.bad = 0;
	read_dequeue(&op->queue);
	co_pending_set_timer(op, READ_FIRST_NS);
}

/* Start over when an operation has ended. */
static void wait_for_writes(struct co_op *op)
{
	co_pending_remove(op);
	co_op_block(op);
}

/* Extents are looked at for what is under way when the answer is there. */
static struct co_overlap find_overlap(const struct co_op *op)
{
	if (op->kind == CO_EXTENTS)
		return (struct co_overlap){.holders = 0xff};
	return co_op_overlap(op->sh, op->block, op->count, op);
}

static uint8_t find_able(const struct co_shard *sh)
{
	return co_slots_counting(sh) & co_slots_usable(sh);
}

/* The timer runs while an answer is due, and not while the read waits for the window. */
static void send_question(struct co_op *op)
{
	struct co_op_read *r = &op->read;

	if (co_question_send(op))
		co_pending_set_timer(op, read_wait_ns(&op->sh->sources, &r->attempt,
						      op->sh->co->now, find_able(op->sh)));
	else if (!r->attempt.asked)
		r->at = UINT64_MAX;
}

static void wait_for_window(struct co_op *op, bool front)
{
	op->read.at = UINT64_MAX;
	read_enqueue(&op->sh->co->read_paths, &op->queue, front);
}

static bool is_query(const struct co_op *op)
{
	return op->kind == CO_MAP || op->kind == CO_EXTENTS;
}

static void ask_replica(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct co_overlap o = find_overlap(op);
	uint8_t able = co_source_candidates(op, &o);
	uint8_t from = able & (uint8_t)~op->read.tried, probe;
	const struct read_sources *s = &sh->sources;
	bool is_first = !op->read.tried && co_question_is_for_data(op);

	if (op->phase == OP_READS && (o.writing || o.merging) && XBD_RULE(A2_INFLIGHT)) {
		wait_for_writes(op);
		return;
	}
	co_pending_forget_request(op);
	if (is_query(op))
		co_replies_note_question(op);
	if (op->kind == CO_EXTENTS)
		from = co_answer_choose_exact(op, from);
	if (!from) {
		wait_for_source(op, able);
		return;
	}
	if (co_question_is_for_data(op))
		from = read_open_slots(s, &op->read.attempt, sh->co->now, op->read.todo,
				       read_fast_slots(s, from));
	if (!from) {
		wait_for_window(op, true);
		return;
	}
	op->read.from = op->read.tried ? read_choose(s, from)
				       : read_choose_first(s, sh->co->now, from, op->count);
	co_pending_number_request(op);
	read_begin(s, &op->read.attempt, op->read.from, is_first);
	if (is_first && (probe = read_choose_probe(s, sh->co->now, able)) != XBD_SLOT_NONE)
		co_source_probe(op, probe);
	send_question(op);
}

static bool may_skip_replica(const struct co_op *op)
{
	return co_has_base(op) && op->kind != CO_EXTENTS && op->req->step == REQ_OF_CLIENT &&
	       op->write.space != SPACE_ASKED;
}

static void ask_first(struct co_op *op, uint32_t todo)
{
	op->read.inherited = may_skip_replica(op) ? co_inherited_find_known(op, todo) : 0;
	op->read.todo = todo & ~op->read.inherited;
	op->read.to_copy = op->read.held = op->read.in_place = op->req->delivered = 0;
	op->read.tried = op->read.bad = op->read.ever_bad = 0;
	op->read.attempt.tries = op->read.attempt.timeouts = 0;
	op->read.request_number = 0;
	zero_bytes(op->read.version, sizeof(op->read.version));
	list_append(&op->sh->co->reads.list, &op->link);
	if (op->read.inherited)
		co_fetch_start(op);
	if (!op->read.todo) {
		op->read.at = UINT64_MAX;
		return;
	}
	if (is_query(op) && co_replies_recall(op)) {
		co_pending_set_timer(op, 0);
		return;
	}
	if (list_is_empty(&op->sh->co->read_paths.waiting) || !co_question_is_for_data(op)) {
		ask_replica(op);
		return;
	}
	wait_for_window(op, false);
	op->sh->co->read_paths.user.look_at = op->sh->co->now;
}

void co_read_start(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct co_overlap o;

	if (sh->phase != CO_SERVING) {
		co_op_block(op);
		return;
	}
	o = find_overlap(op);
	if ((o.writing || o.merging) && XBD_RULE(A2_INFLIGHT)) {
		co_op_block(op);
		return;
	}
	co_op_enter(op, OP_READS);
	ask_first(op, co_op_all_blocks(op));
}

/* All that a replica was asked for is here. */
static void use_blocks(struct co_op *op)
{
	co_pending_forget_request(op);
	read_dequeue(&op->queue);
	if (op->read.inherited) {
		op->read.at = UINT64_MAX;
		co_fetch_start(op);
		return;
	}
	if (!co_has_lease(op->sh, op->req->start_ns)) { /* the answer waits for the leases */
		co_pending_set_timer(op, READ_FIRST_NS);
		return;
	}
	if (op->phase == OP_LOOKS && op->req->step != REQ_OF_CLIENT) {
		co_copy_blocks(op);
	} else if (op->phase == OP_LOOKS) {
		co_pending_remove(op);
		co_merge_write(op);
	} else {
		co_pending_finish(op, 0);
	}
}

void co_read_before_write(struct co_op *op, uint32_t todo)
{
	struct co_reads *rs = &op->sh->co->reads;

	XBD_ASSERT(todo && rs->nscratch > 0);
	co_op_enter(op, OP_LOOKS);
	op->read.merged = false;
	op->read.scratch = rs->scratch[--rs->nscratch];
	co_op_unlink(op);
	co_op_link(op);
	if (op->req->step == REQ_OF_CLIENT && !co_answer_is_list(op))
		todo &= ~co_cache_read(op, todo);
	ask_first(op, todo);
	if (!todo)
		use_blocks(op);
}

static void ask_another(struct co_op *op)
{
	op->read.tried |= bit8(op->read.from);
	op->sh->co->n.read_retries++;
	ask_replica(op);
}

static void expect_rest(struct co_op *op, uint64_t stamp)
{
	uint64_t now = op->sh->co->now;
	uint64_t wait_ns = read_rest_ns(&op->read.attempt, now, co_stamp_time(now, stamp));

	if (op->read.attempt.asked || !list_is_linked(&op->queue))
		co_pending_set_timer(op, wait_ns);
	else
		op->read.at = UINT64_MAX;
}

static void use_answer(struct co_op *op, const struct xbd_msg *m, enum co_read_answer answer)
{
	if (answer == READ_TAKEN)
		op->read.attempt.timeouts = 0;
	if (answer == READ_TOO_EARLY)
		wait_for_writes(op);
	else if (answer == READ_USELESS)
		ask_another(op);
	else if (op->read.todo == 0)
		use_blocks(op);
	else
		expect_rest(op, m->h.stamp & XBD_STAMP_MASK);
}

void co_read_receive_data(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op *op = co_pending_find(sh, slot, m->h.ver);
	enum co_read_answer answer;

	if (!op || co_answer_is_list(op) || op->kind == CO_EXTENTS || m->h.block < op->block ||
	    m->h.block - op->block + m->h.count > op->count) {
		sh->co->n.dups++;
		return;
	}
	answer = co_answer_take_data(op, m);
	read_note_data(&sh->co->read_paths, &op->read.attempt, sh->co->now, op->read.todo,
		       co_stamp_time(sh->co->now, m->h.stamp));
	use_answer(op, m, answer);
}

void co_read_use_direct(struct co_op *op, uint64_t stamp)
{
	op->read.attempt.timeouts = 0;
	if (op->read.todo)
		expect_rest(op, stamp);
	else
		use_blocks(op);
}

void co_read_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op *op = co_pending_find(sh, slot, m->h.ver);
	enum co_read_answer answer;
	uint32_t todo;
	bool grows;

	if (!op || !co_answer_is_list(op)) {
		sh->co->n.dups += !co_inherited_receive_list(sh, slot, m);
		return;
	}
	answer = co_answer_take_list(op, m, &grows);
	if (answer == READ_TAKEN)
		co_replies_keep(op, m);
	if (answer != READ_TAKEN || op->write.space != SPACE_ASKED) {
		use_answer(op, m, answer);
		return;
	}
	/* it was asked for a write, which starts again */
	co_pending_remove(op);
	co_pending_put_scratch(op);
	co_space_note_list(op, grows);
	todo = co_write_start(op);
	if (todo)
		co_read_before_write(op, todo);
}

bool co_read_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op *op = co_pending_find(sh, slot, m->h.ver);
	enum co_read_answer answer;

	if (!op || op->kind != CO_EXTENTS)
		return false;
	answer = co_answer_take_extents(op, m);
	if (answer == READ_TAKEN)
		co_replies_keep(op, m);
	use_answer(op, m, answer);
	return true;
}

void co_read_stop_waiting_for(struct co_shard *sh, uint8_t slot)
{
	struct co *co = sh->co;

	co->reads.timers_at = co->read_paths.user.look_at = co->now;
	LIST_FOR_EACH (struct co_op, op, &co->reads.list, link)
		if (op->sh == sh && op->read.request_number && op->read.from == slot)
			op->read.at = co->now;
}

void co_read_use_leases(struct co_shard *sh)
{
	struct co *co = sh->co;

	LIST_FOR_EACH (struct co_op, op, &co->reads.list, link) {
		if (op->sh != sh || op->read.todo)
			continue;
		op->read.at = co->reads.timers_at = co->now;
	}
}

static void expire(struct co_op *op)
{
	struct co_overlap o = find_overlap(op);
	uint8_t others = co_source_candidates(op, &o) & (uint8_t)~bit8(op->read.from);
	struct co *co = op->sh->co;
	uint64_t wait_ns;
	enum read_step step = read_expire(&op->sh->sources, &op->read.attempt, co->now,
					  find_able(op->sh), others, &wait_ns);

	if (step == READ_WAIT) {
		co_pending_set_timer(op, wait_ns);
	} else if (step == READ_RETRANSMIT) {
		co->n.read_retries++;
		send_question(op);
	} else if (step == READ_HEDGE) {
		co->n.hedged_reads++;
		op->read.tried |= bit8(op->read.from);
		ask_replica(op);
	} else {
		ask_another(op);
	}
}

static void check_timer(struct co_op *op)
{
	struct co_op_read *r = &op->read;

	if (r->todo == 0) {
		use_blocks(op);
	} else if (!r->request_number) {
		ask_replica(op);
	} else if (!op->sh->replica[r->from].link.alive) {
		r->attempt.timeouts = 0;
		ask_another(op);
	} else {
		expire(op);
	}
}

void co_read_tick(struct co *co)
{
	uint64_t next = UINT64_MAX;

	if (co->now < co->reads.timers_at)
		return;
	co->reads.timers_at = UINT64_MAX;
	LIST_FOR_EACH_SAFE (struct co_op, op, &co->reads.list, link) {
		if (op->sh->phase != CO_SERVING)
			continue;
		if (co->now >= op->read.at)
			check_timer(op); /* sets timers_at when it sets a timer */
		else
			next = min_u64(next, op->read.at);
	}
	co->reads.timers_at = min_u64(co->reads.timers_at, next);
}

/* In order within a shard. Other shards may have other nodes, and go ahead. */
static void serve_queue(struct co *co)
{
	struct read_paths *q = &co->read_paths;
	uint32_t blocked = 0;

	LIST_FOR_EACH_SAFE (struct co_op, op, &q->waiting, queue) {
		if (read_window_is_full(q, co->now) || blocked == co->cfg.nshards)
			return;
		if (op->read.request_number) {
			send_question(op);
		} else if (op->sh->reads_blocked_in != q->user.pass) {
			ask_replica(op);
			if (list_is_linked(&op->queue) && !op->read.request_number) {
				op->sh->reads_blocked_in = q->user.pass;
				blocked++;
			}
		}
	}
}

void co_read_serve_queue(struct co *co)
{
	if (co->now < co->read_paths.user.look_at)
		return;
	window_begin_pass(&co->read_paths.user);
	serve_queue(co);
	window_end_pass(&co->read_paths.user);
}

void co_read_use_base(struct co *co)
{
	int res = 0;

	for (struct co_op *op; (op = co_fetch_take_done(co, &res));) {
		if (op->kind == CO_TRIM || op->kind == CO_ZERO)
			co_op_unblock(co);
		else if (res)
			co_pending_finish(op, res);
		else if (!op->read.todo)
			use_blocks(op);
	}
}

static void start_over(struct co_op *op)
{
	co_pending_remove(op);
	if (op->phase == OP_LOOKS) {
		co_pending_put_scratch(op);
		co_op_unlink(op);
	}
	co_op_enter(op, OP_BLOCKED);
	if (op->was_sent)
		co_inflight_start_over(op);
	else
		co_op_block(op);
}

void co_read_forget_base(struct co *co)
{
	LIST_FOR_EACH_SAFE (struct co_op, op, &co->reads.list, link)
		if (!op->req->in_book)
			start_over(op);
	for (uint32_t i = 0; i < co->operations.touched; i++)
		co->operations.all[i].read.fetch = NULL;
	co_op_unblock(co);
}

void co_read_end_epoch(struct co_shard *sh)
{
	LIST_FOR_EACH_SAFE (struct co_op, op, &sh->co->reads.list, link)
		if (op->sh == sh)
			start_over(op);
}
