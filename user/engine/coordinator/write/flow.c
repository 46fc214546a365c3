/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/flow.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"

#define ROOM_MIN (512u << 10)

void co_flow_clear(struct co_flow *f)
{
	*f = (struct co_flow){.room = UINT64_MAX};
}

static void look_now(struct co *co)
{
	if (co->backlogs || !list_is_empty(&co->write_queue.ops))
		co->write_queue.user.look_at = co->now;
}

static void enter_backlog(struct co_op *op, uint8_t slot)
{
	struct co_transfer *t = &op->write.to[slot];
	struct co *co = op->sh->co;

	if (list_is_linked(&t->link))
		return;
	/* One that has begun holds a part of the window, which only its end gives back. */
	if (op->write.begun >> slot & 1 || !co_op_bytes(op))
		list_prepend(&co->path[t->node].backlog, &t->link);
	else
		list_append(&co->path[t->node].backlog, &t->link);
	co->backlogs |= 1ull << t->node;
	look_now(co);
}

void co_flow_resume(struct co_op *op)
{
	uint8_t alone = op->write.waiting & (uint8_t)~op->write.together;

	if (alone)
		FOR_BITS (i, alone & co_slots_usable(op->sh))
			enter_backlog(op, i);
}

static inline void leave_queue(struct co_op *op, uint8_t slots)
{
	if (!(op->write.together & slots))
		return;
	op->write.together &= (uint8_t)~slots;
	if (op->write.together)
		return;
	list_remove(&op->queue);
	op->sh->writes.queued_bytes -= co_op_bytes(op);
}

static inline void stop_waiting(struct co_op *op, uint8_t slot)
{
	op->write.waiting &= (uint8_t)~bit8(slot);
	leave_queue(op, bit8(slot));
	if (list_is_linked(&op->write.to[slot].link))
		list_remove(&op->write.to[slot].link);
}

void co_flow_add(struct co_op *op, uint8_t slots, bool together)
{
	uint32_t unsent = op->write.is_bodyless ? 0 : co_op_all_blocks(op);
	struct co_shard *sh = op->sh;

	FOR_BITS (i, slots) {
		op->write.to[i] = (struct co_transfer){
			.unsent = unsent, .node = sh->replica[i].node, .slot = i};
		sh->replica[i].flow.inflight_bytes += co_op_bytes(op);
	}
	op->write.waiting |= slots;
	if (!together || !slots) {
		co_flow_resume(op);
		return;
	}
	op->write.together = slots;
	list_append(&sh->co->write_queue.ops, &op->queue);
	sh->writes.queued_bytes += co_op_bytes(op);
}

void co_flow_split(struct co_op *op, uint8_t slots)
{
	leave_queue(op, slots);
	co_flow_resume(op);
}

/* No lease would release them if the node left the shard. */
static void forget_bursts(struct co_path *p, const struct co_shard *sh)
{
	uint8_t left = 0;

	for (uint8_t i = 0; i < p->bursts; i++) {
		if (p->burst[i].shard == sh->id)
			window_forget(&p->writes, sh->co->now, p->burst[i].bytes);
		else
			p->burst[left++] = p->burst[i];
	}
	p->bursts = left;
}

void co_flow_remove(struct co_op *op, uint8_t slot)
{
	struct co_flow *f = &op->sh->replica[slot].flow;
	struct co_path *p = co_flow_path(op, slot);
	uint32_t bytes = co_op_bytes(op);

	XBD_ASSERT(f->inflight_bytes >= bytes);
	f->inflight_bytes -= bytes;
	if (op->write.begun >> slot & 1) {
		XBD_ASSERT(f->wire_bytes >= bytes);
		f->wire_bytes -= bytes;
		if (!f->wire_bytes && p->bursts)
			forget_bursts(p, op->sh);
	}
	op->write.begun &= (uint8_t)~bit8(slot);
	window_forget(&p->writes, op->sh->co->now, op->write.to[slot].flying * XBD_BLOCK_SIZE);
	op->write.to[slot].flying = 0;
	stop_waiting(op, slot);
	look_now(op->sh->co);
}

static uint64_t most_bytes(const struct co_shard *sh, uint8_t slot)
{
	return min_u64(sh->replica[slot].flow.room, sh->co->cfg.window_bytes);
}

bool co_flow_has_room(const struct co_op *op, uint8_t slot)
{
	uint64_t wire = op->sh->replica[slot].flow.wire_bytes;

	return op->write.begun >> slot & 1 || !wire || !co_op_bytes(op) ||
	       wire + co_op_bytes(op) <= most_bytes(op->sh, slot);
}

static void renew_leases_now(struct co_shard *sh)
{
	sh->leases.renew_at = sh->co->now;
	co_wake(sh);
}

/* A store acknowledges only whole writes. The reply to a lease that follows the burst shows that
 * the burst has left the network, and how long it was queued. */
static void follow_with_lease(struct co_op *op, uint8_t slot, uint32_t blocks)
{
	struct co_shard *sh = op->sh;
	struct co_path *p = co_flow_path(op, slot);
	uint32_t bytes = blocks_bytes(blocks);

	if (p->bursts == PATH_BURSTS ||
	    (p->bursts && p->burst[p->bursts - 1].sent_at == sh->co->now))
		bytes += p->burst[--p->bursts].bytes;
	p->burst[p->bursts++] = (struct co_burst){.sent_at = sh->co->now,
						  .request = XBD_VER(sh->epoch, sh->request_number),
						  .shard = sh->id,
						  .bytes = bytes};
	renew_leases_now(sh);
}

void co_flow_note_sent(struct co_op *op, uint8_t slot, uint32_t blocks)
{
	struct co_transfer *t = &op->write.to[slot];
	struct co_shard *sh = op->sh;
	struct window_share *share = &co_flow_path(op, slot)->writes;
	unsigned count = count_bits(blocks);
	uint64_t now = sh->co->now;

	if (!(op->write.begun >> slot & 1))
		sh->replica[slot].flow.wire_bytes += co_op_bytes(op);
	op->write.begun |= bit8(slot);
	op->write.touched |= bit8(slot);
	if (blocks)
		window_sent(share, now, count * XBD_BLOCK_SIZE);
	t->unsent &= ~blocks;
	if (t->unsent && congestion_is_strict(window_congestion(share)))
		follow_with_lease(op, slot, blocks);
	else
		t->flying += count;
	t->sent_at = now;
	if (t->unsent)
		return;
	stop_waiting(op, slot);
	/* The timeout also follows leases, which do not wait for the disk. */
	op->write.again_at[slot] = now + sh->replica[slot].link.rtt.rto_ns +
				   min_u64(2 * sh->co->node[t->node].disk.latency_ns, RTO_MAX_NS);
	if (op->write.again_at[slot] < sh->writes.timers_at) {
		sh->writes.timers_at = op->write.again_at[slot];
		co_wake(sh);
	}
}

void co_flow_note_arrived(struct co_op *op, uint8_t slot, uint32_t end)
{
	struct co_transfer *t = &op->write.to[slot];
	struct co_path *p = co_flow_path(op, slot);
	uint8_t left =
		end < XBD_OP_BLOCKS ? count_bits((co_op_all_blocks(op) & ~t->unsent) >> end) : 0;

	if (t->flying <= left)
		return;
	window_acked(&p->writes, op->sh->co->now, (t->flying - left) * XBD_BLOCK_SIZE);
	t->flying = left;
	co_path_note_write_answer(p, t->sent_at);
	look_now(op->sh->co);
}

void co_flow_note_missing(struct co_op *op, uint8_t slot, uint32_t blocks, uint32_t bytes)
{
	struct co_transfer *t = &op->write.to[slot];
	struct congestion *c = co_flow_congestion(op, slot);
	uint8_t gone = (uint8_t)min_u64(count_bits(blocks), t->flying);

	if (bytes && (t->flying || (t->unsent && congestion_is_strict(c))))
		congestion_lost(c, op->sh->co->now, bytes, t->sent_at);
	if (!blocks)
		return;
	window_forget(&co_flow_path(op, slot)->writes, op->sh->co->now, gone * XBD_BLOCK_SIZE);
	t->flying -= gone;
	t->unsent |= blocks;
	op->write.waiting |= bit8(slot);
	op->write.resent |= bit8(slot);
	co_flow_resume(op);
}

void co_flow_set_room(struct co_shard *sh, uint8_t slot, uint64_t bytes)
{
	struct co_flow *f = &sh->replica[slot].flow;

	f->room = f->wire_bytes + bytes;
	if (f->room < ROOM_MIN)
		f->room = ROOM_MIN;
	look_now(sh->co);
}

bool co_flow_is_tight(const struct co_shard *sh, uint8_t slot)
{
	const struct co_flow *f = &sh->replica[slot].flow;
	const struct congestion *c;

	if (sh->replica[slot].node == XBD_SLOT_NONE)
		return false;
	c = co_writes_to(sh->co, sh->replica[slot].node);
	return f->inflight_bytes > f->wire_bytes || 2 * f->wire_bytes > most_bytes(sh, slot) ||
	       2 * c->in_flight > c->window;
}

static uint64_t expected_latency_ns(const struct co_shard *sh, uint8_t slot)
{
	uint8_t node = sh->replica[slot].node;

	return sh->co->node[node].disk.latency_ns +
	       congestion_network_ns(co_writes_to(sh->co, node));
}

uint8_t co_flow_slow_slots(const struct co_shard *sh)
{
	uint8_t usable = co_slots_usable(sh), slow = 0;

	FOR_BITS (i, usable) {
		unsigned faster = 0;

		FOR_BITS (k, usable & co_slots_counting(sh))
			faster += SLOW_RATIO * expected_latency_ns(sh, k) + sh->co->rto_min_ns <
				  expected_latency_ns(sh, i);
		if (faster >= sh->record.w)
			slow |= bit8(i);
	}
	return slow;
}

uint64_t co_flow_defer_repetition(struct co_op *op, uint8_t slot)
{
	const struct co_transfer *t = &op->write.to[slot];
	uint64_t now = op->sh->co->now, rto_ns = op->sh->replica[slot].link.rtt.rto_ns;
	struct co_path *p = co_flow_path(op, slot);
	const struct congestion *c = window_congestion(&p->writes);

	if (!t->flying || max_u64(t->sent_at, t->asked_at) < p->write_answered)
		return 0;
	if (now < p->writes.progress_at + rto_ns)
		return p->writes.progress_at + rto_ns;
	if (now < p->probe_at)
		return min_u64(p->probe_at, now + rto_ns);
	p->probe_ns = min_u64(2 * max_u64(p->probe_ns, rto_ns), RTO_MAX_NS);
	p->probe_at = now + p->probe_ns;
	if (!congestion_is_strict(c) || 2 * c->in_flight <= c->window)
		return 0;
	renew_leases_now(op->sh); /* a few repeated blocks would double so small a window */
	return now + rto_ns;
}
