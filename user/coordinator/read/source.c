/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/read/source.h"

#include "coordinator/state/damaged.h"
#include "coordinator/state/dirty.h"
#include "coordinator/state/effects.h"
#include "coordinator/state/link.h"
#include "coordinator/state/slots.h"

#define SLOW_TIMEOUTS	 3u /* after so many the stores are slow, rather than packets lost */
#define EXTRA_COST	 50 /* each read earns 1: hedges and probes add at most 2 % */
#define HEDGE_BURST	 32 /* that may be borrowed when a disk has just stalled */
#define BATCH_BLOCKS	 2u
#define BATCH_NS	 (50 * NS_US)
#define BATCH_READS	 16u
#define BATCH_LATENCY_NS (2 * NS_MS) /* slower disks gain more from working in parallel */
#define PROBE_NS	 (100 * NS_MS)

uint8_t co_source_candidates(const struct co_op *op, const struct co_overlap *o)
{
	struct co_shard *sh = op->sh;
	uint8_t mask = co_slots_counting(sh) & co_slots_usable(sh);
	uint32_t last = (op->block + op->count - 1) / XBD_REGION_BLOCKS;

	if (!XBD_RULE(ANY_READ) || op->kind == CO_EXTENTS)
		return mask;
	mask &= o->holders;
	for (uint32_t r = op->block / XBD_REGION_BLOCKS; r <= last; r++)
		FOR_SLOTS_UNROLLED (sh, i)
			if (co_dirty_has(&sh->replica[i].dirty, r))
				mask &= (uint8_t)~bit8(i);
	return mask;
}

static struct co_path *path_of(const struct co_shard *sh, uint8_t slot)
{
	return &sh->co->path[sh->replica[slot].node];
}

/* Until a disk has been measured, the network's round trip stands in. */
static uint64_t latency_ns(const struct co_path *p)
{
	return max_u64(p->read_ns, co_link_network_ns(&p->reads)) + 1;
}

static uint64_t least_latency_ns(const struct co_shard *sh, uint8_t slots)
{
	uint64_t least = READ_MAX_NS;

	FOR_BITS (i, slots)
		least = min_u64(least, latency_ns(path_of(sh, i)));
	return least;
}

uint8_t co_source_fast(const struct co_shard *sh, uint8_t slots)
{
	uint8_t fast = slots;

	FOR_BITS (i, slots) {
		uint64_t ns = latency_ns(path_of(sh, i)), margin_ns = sh->co->rto_min_ns;

		if (ns > margin_ns && ns - margin_ns > SLOW_RATIO * least_latency_ns(sh, slots))
			fast &= (uint8_t)~bit8(i);
	}
	return fast ?: slots;
}

uint8_t co_source_choose(struct co_shard *sh, uint8_t slots)
{
	uint8_t best = XBD_SLOT_NONE, start = (uint8_t)(co_random(sh->co) % XBD_REPLICAS_MAX);
	uint64_t least = UINT64_MAX;

	FOR_BITS (i, slots & bit_range(0, XBD_REPLICAS_MAX)) {
		uint64_t cost = latency_ns(path_of(sh, i)) * (path_of(sh, i)->nreads + 1);

		/* Of equal ones, the first from `start` on wins. */
		if (cost < least || (cost == least && best < start && i >= start)) {
			least = cost;
			best = i;
		}
	}
	return best;
}

/* Small reads that arrive together go to one node: one system call sends them, and one
 * daemon wakes up. */
uint8_t co_source_choose_for(const struct co_op *op, uint8_t slots)
{
	struct co_shard *sh = op->sh;
	struct co_reads *rs = &sh->co->reads;
	uint8_t best;

	if (op->count > BATCH_BLOCKS || op->read.tried)
		return co_source_choose(sh, slots);
	FOR_BITS (i, rs->batch_left && sh->co->now < rs->batch_until ? slots : 0) {
		if (sh->replica[i].node == rs->batch_node && path_of(sh, i)->nreads) {
			rs->batch_left--;
			return (uint8_t)i;
		}
	}
	best = co_source_choose(sh, slots);
	rs->batch_node = sh->replica[best].node;
	rs->batch_left = latency_ns(path_of(sh, best)) < BATCH_LATENCY_NS ? BATCH_READS - 1 : 0;
	rs->batch_until = sh->co->now + BATCH_NS;
	return best;
}

/* No operation has its request number: the reply only brings back the stamp. */
static void send_probe(const struct co_op *op, uint8_t slot)
{
	const struct xbd_send s = {.type = XBD_T_READ,
				   .sender = XBD_SLOT_NONE,
				   .shard = op->sh->id,
				   .block = op->block,
				   .count = 1,
				   .ver = co_new_request_number(op->sh),
				   .stamp = op->sh->co->now & XBD_STAMP_MASK};

	op->sh->co->n.read_probes++;
	co_send_to(op->sh, bit8(slot), &s);
}

void co_source_probe(const struct co_op *op, uint8_t slots)
{
	struct co *co = op->sh->co;

	co->reads.credit += co->reads.credit < 2 * EXTRA_COST;
	if (co->reads.credit < EXTRA_COST)
		return;
	FOR_BITS (i, slots) {
		struct co_path *p = path_of(op->sh, i);

		if (p->nreads || co->now < max_u64(p->read_at + PROBE_NS, p->read_probe_at))
			continue;
		p->read_probe_at = co->now + 2 * PROBE_NS;
		co->reads.credit -= EXTRA_COST;
		send_probe(op, i);
		return;
	}
}

/* At least twice the time that reads take at the fastest store: to ask sooner is of no use. */
uint64_t co_source_timeout_ns(const struct co_op *op)
{
	const struct co_shard *sh = op->sh;
	uint8_t able = co_slots_counting(sh) & co_slots_usable(sh);
	uint64_t wait_ns = READ_MAX_NS;

	FOR_BITS (i, able)
		wait_ns = min_u64(wait_ns, 2 * co_link_read_ns(sh->co, &sh->replica[i].link));
	return max_u64(op->read.backoff_ns, able ? wait_ns : 0);
}

/* When all stores are slow the waits go on growing, from one to the next: else no answer would come
 * in time, and the repetitions would keep the disks as slow as they are. */
void co_source_back_off(struct co_op *op, bool new_source)
{
	struct co_op_read *r = &op->read;
	uint64_t first_ns = READ_FIRST_NS + 2 * op->sh->replica[r->from].link.rto_ns;

	if (r->timeouts >= SLOW_TIMEOUTS)
		r->backoff_ns = backoff_next(r->backoff_ns, 0, READ_MAX_NS);
	else
		r->backoff_ns = new_source ? first_ns : backoff_next(r->backoff_ns, 0, RTO_MAX_NS);
}

uint64_t co_source_late_ns(const struct co_op *op)
{
	const struct co *co = op->sh->co;

	return co->rto_min_ns + SLOW_RATIO * latency_ns(&co->path[op->read.node]);
}

void co_source_note_late(const struct co_op *op)
{
	struct co *co = op->sh->co;
	struct co_path *p = &co->path[op->read.node];

	if (op->read.asked)
		p->read_ns = max_u64(p->read_ns, min_u64(co->now - op->read.asked_at, READ_MAX_NS));
}

bool co_source_try_hedge(const struct co_op *op, uint8_t slots)
{
	struct co *co = op->sh->co;

	if (co->reads.credit <= -HEDGE_BURST * EXTRA_COST ||
	    2 * least_latency_ns(op->sh, slots) > co->now - op->read.asked_at)
		return false;
	co->reads.credit -= EXTRA_COST;
	co->n.hedged_reads++;
	return true;
}

bool co_source_is_damaged(const struct co_op *op, uint8_t slots)
{
	const uint64_t *version = co_version_of(op->sh, op->block);

	for (uint32_t i = 0; i < op->count && op->kind != CO_EXTENTS; i++) {
		uint8_t good = slots;

		if (!(op->read.todo >> i & 1))
			continue;
		for (uint8_t k = 0; k < XBD_REPLICAS_MAX; k++)
			if (co_damaged_has(op->sh, k, op->block + i, version[i]))
				good &= (uint8_t)~bit8(k);
		if (!good)
			return true;
	}
	return false;
}
