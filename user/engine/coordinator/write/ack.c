/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/ack.h"

#include <string.h>

#include "engine/coordinator/state/acked.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/ackagg.h"
#include "engine/coordinator/write/flow.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/relay.h"
#include "engine/coordinator/write/relay_paths.h"
#include "engine/coordinator/write/send.h"
#include "engine/coordinator/write/space.h"

#define STAMP_ROUNDING_NS 8u

static void complete_write(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct co *co = sh->co;

	XBD_ASSERT(!(op->write.voted & ~op->write.acked));
	co_content_note_complete(op);
	co_acked_note_complete(op);
	co->asked.has_written |= op->block < XBD_BOOK_AT;
	if (op->kind == CO_WRITE) {
		co->n.writes++;
		co->n.write_bytes += op->req->len;
		co->lane->write_bytes += op->req->len;
	} else {
		co->n.zeroes++;
	}
	co_inflight_release(op);
	sh->writes.ended = true;
	co_op_enter(op, OP_COMPLETE);
	op->req->refs++; /* the buffer, until the slow ones have it */
	co_finish(co, op->req, 0);
	co_op_unblock(co);
	op->write.leave_out_at = co->now + co->lag_ns;
	sh->writes.timers_at = min_u64(sh->writes.timers_at, op->write.leave_out_at);
}

/* The replica has it. */
static void count_ack(struct co_op *op, uint8_t slot, bool voter)
{
	struct co_shard *sh = op->sh;

	XBD_ASSERT((op->write.sent & ~op->write.lagged) >> slot & 1);
	if (!(op->write.acked >> slot & 1)) {
		co_flow_note_arrived(op, slot, XBD_OP_BLOCKS);
		co_flow_remove(op, slot);
		co_relay_paths_note_ack(op, slot);
		op->write.acked |= bit8(slot);
	}
	if (voter && co_is_counting(sh, slot))
		op->write.voted |= bit8(slot);
}

/*
 * Enough replicas have the write. If these are no majority of the members (in in-sync mode), a
 * majority must at least be there: what is left of a pair does not go on alone when the witness is
 * gone, too.
 */
static bool has_enough_votes(const struct co_op *op)
{
	const struct co_shard *sh = op->sh;

	return count_bits(op->write.voted) >= sh->record.w &&
	       (2u * sh->record.w > sh->record.n || co_is_majority_heard(sh));
}

/*
 * Writes to the same blocks are completed in their order. One that is not complete when the epoch
 * ends is sent again with a higher version: it would undo a later one that was complete, long after
 * its client hung up and sent it again elsewhere.
 */
static bool is_first_there(struct co_op *op)
{
	if (!co_op_overlap(op->sh, op->block, op->count, op).older)
		return true;
	co_inflight_hold(op);
	return false;
}

/* True = the operation is gone. */
static bool settle_write(struct co_op *op)
{
	if (op->phase == OP_WRITES && has_enough_votes(op) && is_first_there(op))
		complete_write(op);
	return co_inflight_try_retire(op);
}

void co_ack_complete_held(struct co_shard *sh)
{
	while (sh->writes.nheld && sh->writes.ended) {
		sh->writes.ended = false;
		FOR_WRITES_SAFE (sh, op)
			if (op->write.held)
				(void)settle_write(op);
	}
	sh->writes.ended = false;
}

void co_ack_note_lease(struct co_shard *sh)
{
	if (2u * sh->record.w > sh->record.n)
		return;
	FOR_WRITES_SAFE (sh, op)
		(void)settle_write(op);
	co_ack_complete_held(sh);
}

bool co_ack_take_noted(struct co_op *op)
{
	uint16_t noted = co_ackagg_take(op);
	uint8_t votes = (uint8_t)(noted >> XBD_ACKAGG_VOTE_SHIFT), slots = (uint8_t)noted | votes;

	if (!slots)
		return false;
	FOR_BITS (i, slots & op->write.sent & ~op->write.lagged) {
		co_link_note_answer(&op->sh->replica[i].link);
		op->sh->co->n.folded += !(op->write.acked >> i & 1);
		count_ack(op, i, votes >> i & 1);
	}
	return settle_write(op);
}

/* One acknowledgement. False = the store reports an error. */
static bool take_ack(struct co_shard *sh, uint8_t slot, uint64_t version, uint8_t flags,
		     uint8_t status)
{
	struct co_op *op = *co_inflight_slot(sh, XBD_VER_SEQ(version));

	if (!op || op->version != version || !((op->write.sent & ~op->write.lagged) >> slot & 1)) {
		sh->co->n.dups++; /* late: the write has ended, or goes on without this replica */
		return true;
	}
	if (status != XBD_S_OK) {
		co_flow_note_arrived(op, slot, XBD_OP_BLOCKS);
		return status == XBD_S_NOSPACE && co_space_waits_for(op, slot);
	}
	count_ack(op, slot, flags & XBD_F_VOTER);
	co_ackagg_note(op, slot, flags & XBD_F_VOTER);
	if (!co_ack_take_noted(op))
		(void)settle_write(op);
	return true;
}

/* The write that the header is about, if the slot has still to acknowledge it. */
static struct co_op *find_missing(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *h)
{
	struct co_op *op = *co_inflight_slot(sh, XBD_VER_SEQ(h->ver));

	return op && op->version == h->ver && op->kind == CO_WRITE &&
			       (co_inflight_missing(op) & op->write.begun) >> slot & 1
		       ? op
		       : NULL;
}

/* When the packet was sent that reached the store last. The transport rounds stamps down. */
static uint64_t last_sent_at(const struct co *co, const struct xbd_hdr *h)
{
	return co_stamp_time(co->now, h->stamp & XBD_STAMP_MASK) + STAMP_ROUNDING_NS;
}

static bool is_after_last_burst(const struct co_op *op, uint8_t slot, uint64_t sent_at)
{
	return sent_at > op->write.to[slot].sent_at + STAMP_ROUNDING_NS;
}

static bool has_unit(const struct xbd_units *u, uint32_t unit)
{
	return u->bits[unit / 64] >> unit % 64 & 1;
}

/* The store has a part of the write, and says which. Packets keep their order: what is missing is
 * lost only if something that was sent later has arrived. */
static void take_partial_ack(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op *op = find_missing(sh, slot, &m->h);
	uint64_t newest = last_sent_at(sh->co, &m->h);
	uint32_t blocks = 0, bytes = 0, end;
	struct xbd_units have;

	if (!op)
		return;
	if (!op->write.relay.slots)
		newest = max_u64(newest, co_flow_path(op, slot)->write_answered);
	else if (!is_after_last_burst(op, slot, newest))
		return; /* ... but only on one path, and each head is another */
	if (newest < op->write.to[slot].sent_at)
		return;
	memcpy(&have, m->body, sizeof(have));
	end = op->count * FRAG_UNITS;
	while (end && !has_unit(&have, end - 1) && !is_after_last_burst(op, slot, newest))
		end--;
	for (uint32_t unit = 0; unit < end; unit++) {
		uint32_t block = 1u << unit / FRAG_UNITS;

		if (has_unit(&have, unit) || op->write.to[slot].unsent & block)
			continue;
		blocks |= block;
		bytes += XBD_UNIT;
	}
	sh->co->n.partials += blocks != 0;
	co_flow_note_missing(op, slot, blocks, bytes);
	co_flow_note_arrived(op, slot, end / FRAG_UNITS);
}

/* A write that the first block completed when it was sent again. A repeated ACK has no time. */
static void note_lost_block(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *h)
{
	struct co_op *op = h->commit ? find_missing(sh, slot, h) : NULL;

	if (op && is_after_last_burst(op, slot, last_sent_at(sh->co, h)))
		co_flow_note_missing(op, slot, 0, XBD_BLOCK_SIZE);
}

/* A replica whose votes were counted on is gone: what cannot be complete without others goes to
 * those that were left out. */
static void find_votes(struct co_shard *sh)
{
	uint8_t able = co_slots_counting(sh) & co_slots_usable(sh);

	FOR_WRITES (sh, op) {
		uint8_t have =
			op->write.voted | (able & op->write.sent & (uint8_t)~op->write.lagged);

		if (op->phase != OP_WRITES || count_bits(have) >= sh->record.w)
			continue;
		for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
			if ((able & ~have) >> i & 1)
				co_send_also(op, i);
	}
}

void co_ack_stop_waiting_for(struct co_shard *sh, uint8_t slot)
{
	co_link_note_answer(&sh->replica[slot].link);
	FOR_WRITES_SAFE (sh, op) {
		if (co_ack_take_noted(op))
			continue;
		if (op->phase != OP_COMPLETE || !(co_inflight_missing(op) >> slot & 1))
			continue;
		co_inflight_leave_out(op, slot);
		co_inflight_try_retire(op);
	}
	co_relay_stop_waiting_for(sh, slot);
	find_votes(sh);
}

static void note_disk_failure(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	if (!sh->replica[slot].link.failed_at)
		co_report(sh, CO_EVENT_FAILED, slot, status);
	co_link_fail(sh, slot, status);
	co_ack_stop_waiting_for(sh, slot);
}

void co_ack_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op *op = *co_inflight_slot(sh, XBD_VER_SEQ(m->h.ver)), *oldest;
	uint8_t status = XBD_STATUS(m->h.stamp);
	bool ok;

	if (op && op->write.relay.slots)
		co_relay_paths_note_answer(op, slot, m);
	if (m->h.flags & XBD_F_PARTIAL) {
		take_partial_ack(sh, slot, m);
		return;
	}
	co_flow_set_room(sh, slot, m->h.ver2);
	if (op && slot < XBD_REPLICAS_MAX && op->write.tries[slot])
		note_lost_block(sh, slot, &m->h);
	ok = take_ack(sh, slot, m->h.ver, m->h.flags, status);
	for (uint32_t at = 0; at + sizeof(struct xbd_ack) <= m->body_len && ok;
	     at += sizeof(struct xbd_ack)) {
		struct xbd_ack a;

		memcpy(&a, m->body + at, sizeof(a));
		if (XBD_VER_EPOCH(a.ver) == sh->epoch)
			ok = take_ack(sh, slot, a.ver, a.flags, a.status);
		status = a.status;
	}
	/* the last store's acknowledgement of an earlier write wakes nobody */
	while ((oldest = LIST_FIRST(struct co_op, &sh->writes.list, link)) &&
	       co_ack_take_noted(oldest))
		;
	co_ack_complete_held(sh);
	if (!ok)
		note_disk_failure(sh, slot, status);
}
