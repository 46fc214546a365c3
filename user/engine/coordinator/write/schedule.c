/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/schedule.h"

#include "base/container.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/flow.h"
#include "engine/coordinator/write/send.h"

#define STRAGGLER_RATIO 4u /* windows of equal paths differ by less */

static void look_again_at(struct co *co, uint64_t at)
{
	co->write_queue.user.look_at = min_u64(co->write_queue.user.look_at, at);
}

static uint32_t next_burst(const struct co_op *op, uint8_t slots, uint32_t unsent)
{
	uint32_t bytes = UINT32_MAX;

	if (blocks_fit_any_burst(unsent))
		return unsent;
	FOR_BITS (i, slots)
		bytes = (uint32_t)min_u64(bytes, congestion_burst(co_flow_congestion(op, i)));
	return blocks_first(unsent, bytes / XBD_BLOCK_SIZE);
}

/*
 * Only whole writes are acknowledged. So the window decides when one begins, with an allowance for
 * the bursts of the previous one that have arrived by then, and pacing spreads the rest of it.
 * A strict window applies to every burst instead.
 */
static inline bool may_send(const struct co_op *op, uint8_t slot, uint32_t bytes)
{
	struct co_path *p = co_flow_path(op, slot);
	bool begun = op->write.begun >> slot & 1, is_strict;

	if (!co_flow_has_room(op, slot))
		return false;
	if (!bytes)
		return true;
	is_strict = congestion_is_strict(window_congestion(&p->writes));
	if (begun && !(is_strict && p->bursts))
		return window_may_continue(&p->writes, op->sh->co->now);
	return window_may_send(&p->writes, op->sh->co->now, bytes,
			       is_strict ? 0 : co_op_bytes(op) - bytes);
}

static uint64_t rate_of(const struct co_op *op, uint8_t slot)
{
	const struct congestion *c = co_flow_congestion(op, slot);
	/* On a slow link, the round trips of equal paths differ widely from burst to burst. */
	uint64_t rtt_ns =
		congestion_is_slow(c) ? op->sh->replica[slot].link.rtt.srtt_ns : c->rtt_ns;

	return congestion_rate(c, op->sh->co->now, rtt_ns);
}

/* The late slots that the others do not wait for. To send to them alone costs a copy on this
 * host's link. So a quorum must go on, and be much faster or have been idle for a round
 * trip: an equally fast replica is about to acknowledge. */
static uint8_t find_stragglers(const struct co_op *op, uint8_t late)
{
	uint8_t ready = op->write.together & (uint8_t)~late, found;
	uint64_t slowest = UINT64_MAX, idle_at = 0;
	struct co *co = op->sh->co;
	bool idle = true;

	ready &= co_slots_counting(op->sh);
	if (count_bits(ready) < op->sh->record.w)
		return 0;
	found = late & co_flow_slow_slots(op->sh);
	FOR_BITS (i, ready) {
		const struct congestion *c = co_flow_congestion(op, i);

		slowest = min_u64(slowest, rate_of(op, i));
		idle_at = max_u64(idle_at, c->progress_at + min_u64(c->rtt_ns, co->rto_min_ns));
		idle &= !c->in_flight && !congestion_is_slow(c); /* else only between two bursts */
	}
	if (idle && co->now < idle_at)
		look_again_at(co, idle_at);
	FOR_BITS (i, late) {
		const struct congestion *c = co_flow_congestion(op, i);

		if (!co_flow_has_room(op, i) || rate_of(op, i) < slowest / STRAGGLER_RATIO ||
		    (idle && co->now >= idle_at && !co_flow_path(op, i)->bursts &&
		     c->in_flight + co_op_bytes(op) > c->window))
			found |= bit8(i);
	}
	return found;
}

/* False = it has to wait. */
static bool send_burst_together(struct co_op *op)
{
	struct co_op_write *w = &op->write;
	uint32_t unsent = w->to[__builtin_ctz(w->together)].unsent;
	uint32_t blocks = next_burst(op, w->together, unsent), bytes = blocks_bytes(blocks);
	uint8_t blocked = 0, behind = 0,
		leave = w->together & (w->resent | (uint8_t)~co_slots_usable(op->sh));

	FOR_BITS (i, w->together) {
		if (!may_send(op, i, bytes))
			blocked |= bit8(i);
		if (!(w->begun >> i & 1) && !list_is_empty(&co_flow_path(op, i)->backlog))
			behind |= bit8(i);
	}
	if (!leave && (blocked | behind) && co_op_bytes(op))
		leave = find_stragglers(op, blocked | behind)
				?: blocked ? find_stragglers(op, blocked)
					   : 0;
	if (leave) {
		op->sh->co->n.split_writes++;
		co_flow_split(op, leave);
		return true;
	}
	if (blocked) { /* a replica that stays silent becomes a straggler */
		look_again_at(op->sh->co, op->sh->co->now + op->sh->co->rto_min_ns);
		return false;
	}
	if (!w->touched) /* the time in the queue does not make a replica late */
		w->issued_at = op->sh->co->now;
	FOR_BITS (i, behind)
		co_flow_path(op, i)->backlog_turn = true;
	co_send_blocks(op, w->together, blocks);
	return true;
}

static bool send_together(struct co_op *op)
{
	while (op->write.together)
		if (!send_burst_together(op))
			return false;
	return true;
}

static struct co_op *op_of(struct co_transfer *t)
{
	return container_of(t - t->slot, struct co_op, write.to[0]);
}

/* Writes that have not begun take turns with those for all replicas, unless `any` is set. */
static void send_backlog(struct co_path *p, bool any)
{
	struct co_transfer *t;

	while ((t = LIST_FIRST(struct co_transfer, &p->backlog, link))) {
		struct co_op *op = op_of(t);
		uint32_t blocks = next_burst(op, bit8(t->slot), t->unsent);
		bool begun = op->write.begun >> t->slot & 1;

		if (!(co_slots_usable(op->sh) >> t->slot & 1)) {
			list_remove(&t->link); /* until co_flow_resume() */
			continue;
		}
		if (!(begun || any || p->backlog_turn) ||
		    !may_send(op, t->slot, blocks_bytes(blocks)))
			return;
		p->backlog_turn &= begun;
		if (!begun && op->write.touched >> t->slot & 1)
			co_send_question(op, t->slot);
		else
			co_send_blocks(op, bit8(t->slot), blocks);
	}
}

static void send_backlogs(struct co *co, bool any)
{
	for (uint64_t nodes = co->backlogs; nodes; nodes &= nodes - 1) {
		unsigned node = (unsigned)__builtin_ctzll(nodes);

		send_backlog(&co->path[node], any);
		if (list_is_empty(&co->path[node].backlog))
			co->backlogs &= ~(1ull << node);
	}
}

/* In order within a shard. Other shards may have other nodes, and go ahead. */
static void send_queue(struct co *co)
{
	uint64_t pass = co->write_queue.user.pass;
	uint32_t blocked = 0;

	LIST_FOR_EACH_SAFE (struct co_op, op, &co->write_queue.ops, queue) {
		if (op->sh->writes.blocked_in == pass || send_together(op))
			continue;
		op->sh->writes.blocked_in = pass;
		if (++blocked == co->cfg.nshards)
			return;
	}
}

void co_schedule_write(struct co_op *op)
{
	struct co *co = op->sh->co;

	/* A trim waits for no data: it may be what makes room for that. */
	if (!co_op_bytes(op) ||
	    (!co->backlogs && LIST_FIRST(struct co_op, &co->write_queue.ops, queue) == op))
		(void)send_together(op);
	else
		look_again_at(co, co->now);
}

static __attribute__((noinline)) void run_pass(struct co *co)
{
	window_begin_pass(&co->write_queue.user);
	send_backlogs(co, false);
	send_queue(co);
	send_backlogs(co, true);
	window_end_pass(&co->write_queue.user);
}

void co_schedule_tick(struct co *co)
{
	while (co->write_queue.user.look_at <= co->now)
		run_pass(co);
}
