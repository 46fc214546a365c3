/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/send.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/write/ackagg.h"
#include "engine/coordinator/write/flow.h"
#include "engine/coordinator/write/relay.h"

static void send_bodyless(struct co_op *op, uint8_t slots, struct xbd_send *s)
{
	s->flags |= op->kind == CO_TRIM ? XBD_F_TRIM : XBD_F_ZERO;
	if (op->kind == CO_WRITE) {
		XBD_ASSERT(op->req->is_zeroes && op->req->len == co_op_bytes(op));
		s->commit = XBD_WRITE_ALLOCATES;
	}
	co_send_to(op->sh, slots, s);
}

static void send_write(struct co_op *op, uint8_t slots, uint8_t flags, uint32_t blocks)
{
	struct xbd_units skip;
	struct xbd_send s = {
		.type = XBD_T_WRITE,
		.flags = flags,
		.sender = XBD_SLOT_NONE,
		.count = (uint16_t)op->count,
		.shard = op->sh->id,
		.block = op->block,
		.ver = op->version,
		.stamp = op->sh->co->now & XBD_STAMP_MASK,
	};

	if (op->write.is_bodyless) {
		send_bodyless(op, slots, &s);
		return;
	}
	s.body = op->req->buf;
	s.body_len = op->count * XBD_BLOCK_SIZE;
	s.crc = op->write.crc;
	s.body_stays = !flags && !(op->write.resent & slots);
	if (blocks != co_op_all_blocks(op)) {
		skip = co_skip_all_but(blocks);
		s.skip = &skip;
	}
	slots = co_relay_send(op, slots, blocks, &s);
	if (slots)
		co_send_to(op->sh, slots, &s);
}

/* A large operation is asked about with its first block: the answer says what is missing. */
static void ask_for_ack(struct co_op *op, uint8_t slot)
{
	struct co_op_write *w = &op->write;
	uint64_t wait_ns = op->sh->replica[slot].link.rtt.rto_ns << min_u64(w->tries[slot], 6);

	if (w->tries[slot] < UINT8_MAX)
		w->tries[slot]++;
	w->again_at[slot] = op->sh->co->now + backoff_next(wait_ns, 0, RTO_MAX_NS);
	w->to[slot].asked_at = op->sh->co->now;
	op->sh->co->host[op->sh->replica[slot].node].retries++;
	if (w->aggregate) /* the stamp of the answer tells whether the write was lost */
		w->aggregate->urgent |= bit8(slot);
	send_write(op, bit8(slot), XBD_F_RETRY, 1);
}

void co_send_again(struct co_op *op, uint8_t slot)
{
	op->sh->co->n.retransmits++;
	ask_for_ack(op, slot);
}

void co_send_blocks(struct co_op *op, uint8_t slots, uint32_t blocks)
{
	send_write(op, slots, 0, blocks);
	FOR_BITS (i, slots)
		co_flow_note_sent(op, i, blocks);
}

void co_send_question(struct co_op *op, uint8_t slot)
{
	op->write.to[slot].unsent = 0;
	co_flow_note_sent(op, slot, 0);
	ask_for_ack(op, slot);
}

void co_send_also(struct co_op *op, uint8_t slot)
{
	struct co_op_write *w = &op->write;
	uint8_t bit = bit8(slot);

	co_ackagg_skip(op, slot);
	if ((w->sent & ~w->acked & ~w->lagged) & bit) {
		if (!(w->waiting & bit)) /* asked at once */
			w->again_at[slot] = op->sh->co->now;
	} else {
		w->sent |= bit;
		w->acked &= (uint8_t)~bit;
		w->lagged &= (uint8_t)~bit;
		co_flow_add(op, bit, false);
	}
	w->tries[slot] = 0;
	op->sh->writes.timers_at = op->sh->co->now;
}
