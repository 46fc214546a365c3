/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/relay_paths.h"

#include "engine/coordinator/write/inflight.h"
#include "proto/relay.h"

#define TRIAL_FIRST_NS (8 * NS_MS)
#define TRIAL_DOUBLES  9u /* up to 4 s */
#define EARLY_DOUBLES  5u /* up to 256 ms while it is not known to be broken */

struct co_relay_path *co_relay_paths_find(const struct co_shard *sh, uint8_t head, uint8_t target)
{
	return co_lane_path(sh->co, sh->replica[head].node, sh->replica[target].node);
}

/* A slot may have lost its node since the write was sent. */
static uint8_t find_heads(const struct co_op *op, uint8_t target)
{
	uint8_t heads = 0;

	FOR_BITS (i, op->write.relay.heads & ~bit8(target))
		if (op->sh->replica[i].node != XBD_SLOT_NONE)
			heads |= bit8(i);
	return heads;
}

uint8_t co_relay_paths_proven(const struct co_shard *sh, uint8_t head, uint8_t targets)
{
	FOR_BITS (i, targets)
		if (!co_relay_paths_find(sh, head, i)->proven)
			targets &= (uint8_t)~bit8(i);
	return targets;
}

uint8_t co_relay_paths_begin_trial(struct co_op *op, uint8_t head, uint8_t targets)
{
	uint64_t now = op->sh->co->now;

	FOR_BITS (i, targets) {
		struct co_relay_path *p = co_relay_paths_find(op->sh, head, i);

		if (now < p->trial_at)
			continue;
		/* Trials that overlap would leave no writes for the other paths. */
		p->trial_at =
			now + op->sh->replica[i].link.rtt.srtt_ns + (TRIAL_FIRST_NS << p->trials);
		p->trials += p->trials < (p->lost == BROKEN_LOSSES ? TRIAL_DOUBLES : EARLY_DOUBLES);
		if (op->write.aggregate) /* aggregation would hide the stamp of the ACK */
			op->write.aggregate->urgent |= bit8(i);
		return bit8(i);
	}
	return 0;
}

static void note_delivered(const struct co_op *op, uint8_t heads, uint8_t target)
{
	uint64_t sent_at = op->write.relay.sent_at;

	FOR_BITS (i, heads & find_heads(op, target)) {
		struct co_relay_path *p = co_relay_paths_find(op->sh, i, target);

		if (sent_at < p->delivered_at)
			continue;
		p->proven = true;
		p->trials = p->lost = 0;
		p->delivered_at = sent_at;
		p->trial_at = 0;
	}
}

void co_relay_paths_note_resent(struct co_op *op, uint8_t slots)
{
	struct co_op_relay *plan = &op->write.relay;

	FOR_BITS (target, slots & ~plan->resent) {
		FOR_BITS (head, find_heads(op, target)) {
			struct co_relay_path *p = co_relay_paths_find(op->sh, head, target);

			if (!p->proven || p->delivered_at >= plan->sent_at)
				continue;
			p->proven = false;
			op->sh->co->n.relay_stalls++;
		}
	}
	plan->resent |= slots;
}

void co_relay_paths_note_ack(struct co_op *op, uint8_t slot)
{
	const struct co_op_relay *plan = &op->write.relay;

	if ((plan->slots & ~plan->resent) >> slot & 1)
		note_delivered(op, plan->heads, slot);
}

/* The heads from which the target has something. A retransmission begins with the first block. */
static uint8_t find_delivering_heads(const struct co_op *op, const struct xbd_msg *m)
{
	bool relayed = (m->h.stamp & XBD_SENT_BITS) == XBD_SENT_RELAYED;
	struct xbd_units have = {{UINT64_MAX, UINT64_MAX}};
	uint8_t heads = 0;

	if (m->h.flags & XBD_F_PARTIAL)
		codec_copy_body(&have, m);
	for (uint32_t b = relayed ? 0 : 1; b < op->count; b++)
		if (have.bits[b * FRAG_UNITS / 64] >> b * FRAG_UNITS % 64 &
		    ((1u << FRAG_UNITS) - 1))
			heads |= bit8(op->write.relay.head[b / RELAY_RUN]);
	return heads;
}

void co_relay_paths_note_answer(struct co_op *op, uint8_t slot, const struct xbd_msg *m)
{
	struct co_op_relay *plan = &op->write.relay;
	uint8_t delivering;

	if (op->version != m->h.ver || !((plan->slots & ~plan->judged) >> slot & 1))
		return;
	plan->judged |= bit8(slot);
	delivering = find_delivering_heads(op, m);
	note_delivered(op, delivering, slot);
	/* The path is to blame only if the head had the write from its first transmission. */
	FOR_BITS (i, find_heads(op, slot) & ~delivering & op->write.acked & ~plan->resent) {
		struct co_relay_path *p = co_relay_paths_find(op->sh, i, slot);

		p->lost += !p->proven && p->lost < BROKEN_LOSSES;
	}
}

bool co_is_path_broken(const struct co *co, uint32_t from, uint32_t to)
{
	return co_lane_path(co, from, to)->lost == BROKEN_LOSSES;
}
