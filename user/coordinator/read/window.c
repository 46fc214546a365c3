/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/read/window.h"

#include "coordinator/read/inherited.h"
#include "coordinator/state/effects.h"
#include "coordinator/state/link.h"

#define PROBE_TRIES 2u

static inline uint32_t next_burst(const struct co_op *op, const struct congestion *node)
{
	uint32_t blocks = op->read.todo & ~op->read.asked;
	uint64_t bytes;

	/* A shaper with a small queue drops a long reply whole, and would do so each time. */
	if (op->read.tries >= PROBE_TRIES)
		return op->read.asked ? 0 : co_first_blocks(op->read.todo, 1);
	if (co_fits_any_burst(blocks))
		return blocks;
	bytes = min_u64(congestion_burst(node), congestion_burst(&op->sh->co->all_reads));
	return co_first_blocks(blocks, (unsigned)bytes / XBD_BLOCK_SIZE);
}

/* The window for all nodes is not paced: their round trips differ. */
static inline bool may_request(struct co *co, const struct congestion *node, uint32_t bytes)
{
	uint64_t at = congestion_send_at(node, bytes, 0);

	if (congestion_send_at(&co->all_reads, bytes, 0) == UINT64_MAX)
		return false;
	if (at > co->now)
		co->read_queue.look_at = min_u64(co->read_queue.look_at, at);
	return at <= co->now;
}

bool co_window_is_full(const struct co *co)
{
	return congestion_send_at(&co->all_reads, XBD_BLOCK_SIZE, 0) == UINT64_MAX;
}

uint8_t co_window_open_slots(const struct co_op *op, uint8_t slots)
{
	struct co *co = op->sh->co;

	FOR_BITS (i, slots) {
		const struct congestion *node = &co->path[op->sh->replica[i].node].reads;

		if (!may_request(co, node, co_blocks_bytes(next_burst(op, node))))
			slots &= (uint8_t)~bit8(i);
	}
	return slots;
}

/* The blocks to request from op->read.from now; they count as in flight. 0 = none. */
static uint32_t take_burst(struct co_op *op)
{
	struct co *co = op->sh->co;
	struct congestion *node = &co->path[op->read.node].reads;
	uint32_t blocks = next_burst(op, node), bytes = co_blocks_bytes(blocks);

	if (!blocks || !may_request(co, node, bytes))
		return 0;
	congestion_sent(node, co->now, bytes);
	congestion_sent(&co->all_reads, co->now, bytes);
	op->read.asked |= blocks;
	op->read.asked_at = co->now;
	return blocks;
}

void co_window_wait(struct co_op *op, bool front)
{
	struct co_queue *q = &op->sh->co->read_queue;

	if (list_is_linked(&op->queue))
		return;
	if (front)
		list_prepend(&q->ops, &op->queue);
	else
		list_append(&q->ops, &op->queue);
}

void co_window_stop_waiting(struct co_op *op)
{
	if (list_is_linked(&op->queue))
		list_remove(&op->queue);
}

static void look_now(struct co *co)
{
	if (!list_is_empty(&co->read_queue.ops))
		co->read_queue.look_at = co->now;
}

/* Losses of a single node are its own: its link, or its port. */
static void note_loss(struct co_op *op, uint32_t bytes)
{
	struct co *co = op->sh->co;

	congestion_lost(&co->path[op->read.node].reads, co->now, bytes, op->read.suspect_at);
	if (co->last_lossy_node != op->read.node)
		congestion_lost(&co->all_reads, co->now, bytes, op->read.suspect_at);
	co->last_lossy_node = op->read.node;
}

void co_window_note_data(struct co_op *op, uint64_t stamp)
{
	struct co_op_read *r = &op->read;
	struct co *co = op->sh->co;
	uint32_t bytes = co_blocks_bytes(r->asked & ~r->todo);

	/* A slow store answers the first request. An answer to the repetition proves a loss. */
	if (r->suspect && co_stamp_time(co->now, stamp) > r->suspect_at) {
		note_loss(op, co_blocks_bytes(r->suspect));
		r->suspect = 0;
	}
	r->suspect &= r->todo;
	if (!bytes)
		return;
	r->asked &= r->todo;
	congestion_acked(&co->path[r->node].reads, co->now, bytes);
	congestion_acked(&co->all_reads, co->now, bytes);
	look_now(co);
}

void co_window_forget(struct co_op *op)
{
	struct co *co = op->sh->co;
	uint32_t bytes = co_blocks_bytes(op->read.asked);

	op->read.asked = op->read.suspect = 0;
	if (bytes) {
		congestion_forget(&co->path[op->read.node].reads, bytes);
		congestion_forget(&co->all_reads, bytes);
	}
	look_now(co);
}

bool co_window_may_be_queued(const struct co_op *op, uint64_t within_ns)
{
	const struct co *co = op->sh->co;
	const struct co_op_read *r = &op->read;
	const struct co_path *p = &co->path[r->node];
	uint64_t since = co->now - min_u64(co->now, within_ns);

	return r->asked &&
	       ((p->read_answered <= r->asked_at && p->reads.progress_at > since) ||
		(co->read_answered <= r->asked_at && co->all_reads.progress_at > since));
}

void co_window_note_hedge(const struct co_op *op)
{
	struct co *co = op->sh->co;

	congestion_lost(&co->path[op->read.node].reads, co->now, co_blocks_bytes(op->read.asked),
			op->read.asked_at);
}

void co_window_note_timeout(struct co_op *op)
{
	uint32_t suspect = op->read.suspect | op->read.asked;

	if (!op->read.suspect)
		op->read.suspect_at = op->read.asked_at;
	co_window_forget(op);
	op->read.suspect = suspect;
}

/* --- requests: READ for data, LIST or REGIONS for what blocks hold --- */

static void send_runs(struct co_op *op, struct xbd_send *s, uint64_t blocks)
{
	while (blocks) {
		uint64_t run = take_bit_range(&blocks);

		s->block = op->block + first_bit(run);
		s->count = (uint16_t)count_bits(run);
		co_send_to(op->sh, bit8(op->read.from), s);
	}
}

static bool request_data(struct co_op *op, struct xbd_send *s)
{
	struct co_op_read *r = &op->read;
	uint32_t blocks = 0, burst;

	while ((burst = take_burst(op)))
		blocks |= burst;
	send_runs(op, s, blocks);
	r->in_bursts |= blocks != r->todo;
	if (r->todo & ~r->asked)
		co_window_wait(op, true);
	else
		co_window_stop_waiting(op);
	return blocks;
}

bool co_question_send(struct co_op *op)
{
	struct xbd_send s = {
		.type = XBD_T_READ,
		.sender = XBD_SLOT_NONE,
		.shard = op->sh->id,
		.ver = op->read.request_number,
		.stamp = op->sh->co->now & XBD_STAMP_MASK,
	};

	if (co_question_is_for_data(op))
		return request_data(op, &s);
	if (op->kind == CO_EXTENTS) {
		s.type = XBD_T_REGIONS;
		s.block = op->block / XBD_REGION_BLOCKS;
		if (co_inherited_wants_changes(op))
			s.ver2 = co_inherited_lowest(op->sh) - 1;
		else
			s.commit = XBD_REGIONS_DATA;
	} else {
		s.type = XBD_T_LIST;
		s.block = op->block / XBD_REGION_BLOCKS * XBD_REGION_BLOCKS;
		s.commit = XBD_LIST_SYNCED;
	}
	co_send_to(op->sh, bit8(op->read.from), &s);
	return true;
}
