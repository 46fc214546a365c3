/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/write/send.h"

#include "coordinator/state/effects.h"
#include "coordinator/write/ackagg.h"
#include "coordinator/write/flow.h"
#include "coordinator/write/relay.h"

void co_send_write(struct co_op *op, uint8_t slots, uint8_t flags, const struct xbd_units *skip)
{
	struct xbd_send s = {
		.type = XBD_T_WRITE,
		.flags = flags,
		.sender = XBD_SLOT_NONE,
		.count = (uint16_t)op->count,
		.shard = op->sh->id,
		.block = op->block,
		.ver = op->version,
		.stamp = op->write.issued_at & XBD_STAMP_MASK,
	};

	if (op->kind == CO_TRIM)
		s.flags |= XBD_F_TRIM;
	if (op->kind == CO_ZERO)
		s.flags |= XBD_F_ZERO;
	if (op->kind == CO_WRITE) {
		s.body = op->req->buf;
		s.body_len = op->count * XBD_BLOCK_SIZE;
		s.crc = op->write.crc;
		s.skip = skip;
		s.body_stays = !flags && !skip;
	}
	slots = co_relay_send(op, slots, &s);
	if (slots)
		co_send_to(op->sh, slots, &s);
}

/* A large operation is asked about with its first block: the answer says what is missing. */
static void ask_for_ack(struct co_op *op, uint8_t slot)
{
	struct co_op_write *w = &op->write;
	struct xbd_units skip = {{UINT64_MAX << 4, UINT64_MAX}};
	uint64_t wait_ns = op->sh->replica[slot].link.rto_ns
			   << (w->tries[slot] < 6 ? w->tries[slot] : 6);

	if (w->tries[slot] < UINT8_MAX)
		w->tries[slot]++;
	w->again_at[slot] = op->sh->co->now + min_u64(wait_ns * 2, RTO_MAX_NS);
	co_send_write(op, bit8(slot), XBD_F_RETRY, op->count > 1 ? &skip : NULL);
}

void co_send_again(struct co_op *op, uint8_t slot)
{
	op->sh->co->n.retransmits++;
	co_flow_shrink(op->sh, slot);
	ask_for_ack(op, slot);
}

void co_send_first(struct co_op *op, uint8_t slot)
{
	struct co_op_write *w = &op->write;

	if (w->touched >> slot & 1) {
		/* it may have it: it was sent before, and the replica went away */
		ask_for_ack(op, slot);
		return;
	}
	w->touched |= bit8(slot);
	w->again_at[slot] = op->sh->co->now + op->sh->replica[slot].link.rto_ns;
	co_send_write(op, bit8(slot), 0, NULL);
}

void co_send_waiting(struct co_shard *sh, uint8_t slot)
{
	struct co_op *op;

	while ((op = co_flow_next(sh, slot)))
		co_send_first(op, slot);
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
		if (co_flow_add(op, bit))
			co_send_first(op, slot);
	}
	w->tries[slot] = 0;
	op->sh->writes.timers_at = op->sh->co->now;
}
