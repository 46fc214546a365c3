/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/relay.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/write/relay_paths.h"
#include "engine/coordinator/write/relay_peers.h"
#include "engine/coordinator/write/relay_switch.h"
#include "proto/relay.h"

#define DETOUR_NS (5 * NS_MS)

/* A head that is silent, or much farther away than the nearest replica, would delay the others. */
static uint8_t find_fit_heads(const struct co_shard *sh, uint8_t slots)
{
	uint64_t nearest = UINT64_MAX;
	uint8_t fit = 0;

	FOR_BITS (i, slots)
		nearest = min_u64(nearest, sh->replica[i].link.rtt.srtt_ns);
	FOR_BITS (i, slots) {
		const struct co_link *l = &sh->replica[i].link;

		if (l->rtt.srtt_ns <= 2 * nearest + DETOUR_NS &&
		    co_link_silent_ns(sh->co, l) <= l->rtt.rto_ns)
			fit |= bit8(i);
	}
	return fit;
}

/*
 * The heads are those that reach the most slots over proven paths. A trial adds one path that is
 * not proven, so that a quorum rarely depends on it.
 */
static struct co_op_relay choose_heads(struct co_op *op, uint8_t slots)
{
	struct co_shard *sh = op->sh;
	struct co_op_relay best = {0};

	FOR_BITS (head, find_fit_heads(sh, slots)) {
		uint8_t known = co_relay_peers_known(sh, head) & slots;
		uint8_t reach = co_relay_paths_proven(sh, head, known) | bit8(head);
		uint8_t trial = co_relay_paths_begin_trial(op, head, known & (uint8_t)~reach);

		if (trial)
			return (struct co_op_relay){.slots = reach | trial, .heads = bit8(head)};
		if (reach == best.slots)
			best.heads |= bit8(head);
		else if (count_bits(reach) > count_bits(best.slots))
			best = (struct co_op_relay){.slots = reach, .heads = bit8(head)};
	}
	return count_bits(best.slots) > 1 ? best : (struct co_op_relay){0};
}

static uint8_t next_head(struct co_lane *l, uint8_t heads, uint32_t blocks)
{
	for (uint64_t n = l->relayed_blocks / RELAY_RUN % count_bits(heads); n; n--)
		heads &= (uint8_t)(heads - 1);
	l->relayed_blocks += blocks;
	return (uint8_t)__builtin_ctz(heads);
}

static void make_plan(struct co_op *op, uint8_t slots)
{
	struct co_op_relay *plan = &op->write.relay;
	struct co *co = op->sh->co;
	uint8_t heads;

	*plan = choose_heads(op, co_relay_peers_announce(op->sh, slots));
	if (!plan->slots)
		return;
	plan->sent_at = co->now;
	co->n.relayed++;
	heads = plan->heads;
	plan->heads = 0;
	for (uint32_t at = 0; at < op->count; at += RELAY_RUN) {
		uint8_t head =
			next_head(co->lane, heads, (uint32_t)min_u64(RELAY_RUN, op->count - at));

		plan->head[at / RELAY_RUN] = head;
		plan->heads |= bit8(head);
	}
}

static void send_runs(struct co_op *op, uint32_t blocks, struct xbd_send s)
{
	const struct co_op_relay *plan = &op->write.relay;
	struct co_shard *sh = op->sh;

	s.stamp = xbd_mark_stamp(s.stamp, XBD_SENT_RELAYED);
	for (uint32_t at = 0; at < op->count; at += RELAY_RUN) {
		uint32_t run = blocks & ((1u << RELAY_RUN) - 1) << at;
		struct xbd_units skip = co_skip_all_but(run);
		uint8_t head = plan->head[at / RELAY_RUN];

		if (!run)
			continue;
		s.skip = &skip;
		s.via = sh->replica[head].node;
		s.commit = xbd_relay_make(head, plan->slots & (uint8_t)~bit8(head));
		co_send_to(sh, plan->slots, &s);
	}
}

uint8_t co_relay_send(struct co_op *op, uint8_t slots, uint32_t blocks, struct xbd_send *s)
{
	struct co_op_relay *plan = &op->write.relay;

	if (!op->write.touched && count_bits(slots) > 1 && co_relay_switch_is_on(op, slots))
		make_plan(op, slots);
	if (!plan->slots)
		return slots;
	s->relayed = true;
	if (s->flags || op->write.resent & slots) {
		co_relay_paths_note_resent(op, slots & plan->slots);
	} else if (plan->slots & ~slots) { /* one of them has fallen behind between two bursts */
		plan->resent |= slots;
		plan->judged |= slots;
	} else {
		send_runs(op, blocks, *s);
		slots &= (uint8_t)~plan->slots;
	}
	s->stamp = xbd_mark_stamp(s->stamp, XBD_SENT_ALONE);
	return slots;
}

void co_relay_stop_waiting_for(struct co_shard *sh, uint8_t slot)
{
	FOR_WRITES (sh, op) {
		const struct co_op_relay *plan = &op->write.relay;

		if (!(plan->heads >> slot & 1))
			continue;
		FOR_BITS (i, plan->slots & ~plan->resent)
			op->write.again_at[i] = sh->co->now;
		sh->writes.timers_at = sh->co->now;
	}
}
