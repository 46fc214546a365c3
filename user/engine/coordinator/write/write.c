/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/write.h"

#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/state/cipher.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/ack.h"
#include "engine/coordinator/write/ackagg.h"
#include "engine/coordinator/write/flow.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/schedule.h"
#include "engine/coordinator/write/send.h"
#include "engine/coordinator/write/space.h"

#define RELEASE_BATCH 64u

/* Which replicas get this write now, and which only by repair later. */
static void choose_replicas(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	uint8_t live = co_slots_usable(sh), all = co_slots_of_members(sh);
	uint8_t counting = co_slots_counting(sh), votes = counting & live;

	FOR_BITS (i, live) {
		bool full = sh->replica[i].flow.inflight_bytes >=
			    sh->co->cfg.window_bytes + sh->writes.queued_bytes;

		if (full && count_bits(votes & ~bit8(i)) >= sh->record.w) {
			live &= (uint8_t)~bit8(i);
			votes &= (uint8_t)~bit8(i);
		}
	}
	op->write.sent = live;
	FOR_BITS (i, all & ~live) {
		if (count_bits(votes) >= sh->record.w || !(counting >> i & 1))
			co_inflight_leave_out(op, i);
		else /* its vote is needed: it gets the write when it is back */
			op->write.sent |= bit8(i);
	}
}

static void send_to_replicas(struct co_op *op)
{
	co_ackagg_open(op); /* before anybody can answer */
	co_flow_add(op, op->write.sent, true);
	co_schedule_write(op);
}

/* It is complete, and goes on without the replicas that have not acknowledged it. */
static void leave_out_late(struct co_op *op)
{
	uint8_t late;

	if (co_ack_take_noted(op))
		return;
	late = co_inflight_missing(op);
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (late >> i & 1)
			co_inflight_leave_out(op, i);
	co_inflight_try_retire(op);
}

static void clear_acks(struct co_op_write *w)
{
	w->sent = w->acked = w->voted = w->lagged = w->waiting = w->touched = w->resent = 0;
	w->relay = (struct co_op_relay){0};
	memset(w->tries, 0, sizeof(w->tries));
}

void co_write_issue(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct co_op *older = *co_inflight_slot(sh, sh->writes.seq + 1);

	if (older && older->phase == OP_COMPLETE)
		leave_out_late(older);
	if (older && *co_inflight_slot(sh, sh->writes.seq + 1)) {
		co_op_block(op);
		return;
	}
	XBD_ASSERT(sh->phase == CO_SERVING);
	if (op->phase != OP_LOOKS) {
		co_op_unlink(op);
		co_op_link(op);
	}
	co_op_enter(op, OP_WRITES);
	op->was_sent = false;
	op->write.issued_at = sh->co->now;
	clear_acks(&op->write);
	co_inflight_add(op);
	if (op->kind == CO_WRITE) {
		co_cipher_encrypt_write(op);
		for (uint32_t i = 0; i < op->count; i++)
			op->write.crc[i] = crc32c_block(sh->id, op->block + i, op->version,
							op->req->buf + (size_t)i * XBD_BLOCK_SIZE);
	}
	op->write.is_bodyless =
		op->kind != CO_WRITE ||
		(op->req->is_zeroes && !(op->req->is_encrypted && XBD_RULE(Z1_PLAIN)));
	co_content_note_sent(op);
	co_space_use(op);
	choose_replicas(op);
	send_to_replicas(op);
	sh->writes.timers_at =
		min_u64(sh->writes.timers_at, op->write.issued_at + sh->co->rto_min_ns);
}

/* Blocks that the request covers only in part: bit 0 = first, bit count - 1 = last. */
static uint32_t partial_blocks(const struct co_op *op)
{
	const struct co_req *req = op->req;
	uint32_t todo = 0;

	if (op->kind != CO_WRITE)
		return 0;
	if (req->step != REQ_OF_CLIENT && !op->read.copied)
		return co_op_all_blocks(op);
	if (req->offset % XBD_BLOCK_SIZE)
		todo |= 1u;
	if ((req->offset + req->len) % XBD_BLOCK_SIZE)
		todo |= 1u << (op->count - 1);
	return todo;
}

uint32_t co_write_start(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	uint32_t partial = partial_blocks(op);
	enum co_space_answer space;
	struct co_overlap o;

	if (sh->phase != CO_SERVING) {
		co_op_block(op);
		return 0;
	}
	if (op->phase == OP_LOOKS && op->read.merged) {
		co_write_issue(op);
		return 0;
	}
	o = co_op_overlap(sh, op->block, op->count, op);
	if (o.merging || (partial && (o.writing || sh->co->reads.nscratch == 0))) {
		co_op_block(op);
		return 0;
	}
	space = co_space_check(op, o.writing);
	if (space == SPACE_DEPENDS)
		return co_op_all_blocks(op);
	if (space == SPACE_IS_SHORT)
		return 0;
	if (partial)
		sh->co->n.rmw += op->req->step == REQ_OF_CLIENT;
	else
		co_write_issue(op);
	return partial;
}

void co_write_begin_epoch(struct co_shard *sh)
{
	XBD_ASSERT(list_is_empty(&sh->writes.list));
	sh->writes.timers_at = UINT64_MAX;
}

void co_write_use_replica(struct co_shard *sh, uint8_t slot)
{
	if (!(co_slots_usable(sh) >> slot & 1))
		return;
	FOR_WRITES (sh, op) {
		if (op->phase == OP_WRITES && !(op->write.voted >> slot & 1))
			co_send_also(op, slot);
		co_flow_resume(op);
	}
	sh->writes.timers_at = sh->co->now;
}

uint8_t co_write_send_also(struct co_shard *sh, uint64_t version, uint8_t slots)
{
	struct co_op *op = *co_inflight_slot(sh, XBD_VER_SEQ(version));

	if (!op || op->version != version || op->phase != OP_WRITES)
		return 0;
	slots &= co_slots_usable(sh);
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (slots >> i & 1)
			co_send_also(op, i);
	return slots;
}

/* Timers of one operation. */
static void check_timers(struct co_op *op, uint64_t *next)
{
	struct co_shard *sh = op->sh;
	uint64_t now = sh->co->now;
	uint8_t late;

	if (co_ack_take_noted(op))
		return;
	co_flow_resume(op);
	late = co_inflight_missing(op) & (uint8_t)~op->write.waiting;
	if (op->phase == OP_COMPLETE && now >= op->write.leave_out_at) {
		leave_out_late(op);
		return;
	}
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct co_link *l = &sh->replica[i].link;

		if (!(late >> i & 1) || !l->alive || l->failed_at)
			continue;
		if (now >= op->write.again_at[i])
			op->write.again_at[i] = co_flow_defer_repetition(op, i);
		if (now >= op->write.again_at[i])
			co_send_again(op, i);
		*next = min_u64(*next, op->write.again_at[i]);
	}
	if (op->phase == OP_COMPLETE)
		*next = min_u64(*next, op->write.leave_out_at);
}

/* Under pressure the oldest complete writes do not wait for slow replicas any more. */
static void relieve_pressure(struct co_shard *sh)
{
	FOR_WRITES_SAFE (sh, op) {
		if (!co_write_is_under_pressure(sh->co))
			return;
		if (op->phase == OP_COMPLETE)
			leave_out_late(op);
	}
}

/* The newest first: the older ones have been transmitted already. */
void co_release_buffers(struct co *co)
{
	LIST_FOR_EACH (struct co_shard, sh, &co->awake, awake) {
		uint8_t slow = sh->writes.count ? co_flow_slow_slots(sh) : 0;
		struct co_op *op = LIST_LAST(struct co_op, &sh->writes.list, link), *older;

		for (unsigned n = 0; slow && op && n < RELEASE_BATCH; op = older) {
			older = LIST_PREV(struct co_op, op, &sh->writes.list, link);
			if (op->phase == OP_COMPLETE && !(co_inflight_missing(op) & ~slow)) {
				leave_out_late(op);
				n++;
			}
		}
	}
}

void co_write_tick(struct co_shard *sh)
{
	struct co_writes *w = &sh->writes;
	struct co *co = sh->co;
	uint64_t next = UINT64_MAX;

	if (sh->phase != CO_SERVING)
		return;
	if (co_write_is_under_pressure(co))
		relieve_pressure(sh);
	if (co->now < w->timers_at)
		return;
	w->timers_at = UINT64_MAX;
	FOR_WRITES_SAFE (sh, op) {
		if (op->write.issued_at + co->rto_min_ns > co->now) {
			next = min_u64(next, op->write.issued_at + co->rto_min_ns);
			break;
		}
		check_timers(op, &next);
	}
	/* acknowledgements noted in memory are looked at for many writes together */
	if (co->cfg.ackagg && next < co->now + co->rto_min_ns / 4)
		next = co->now + co->rto_min_ns / 4;
	/* A slow replica makes the list long, and each of its writes has another deadline. */
	if (w->count > RELEASE_BATCH && co_flow_slow_slots(sh))
		next = max_u64(next, co->now + co->rto_min_ns);
	co_ack_complete_held(sh);
	w->timers_at = min_u64(w->timers_at, next); /* space for what waits may have come up */
}
