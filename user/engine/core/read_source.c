/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/reads.h"

#define SLOW_TIMEOUTS	 3u /* after so many the stores are slow, rather than packets lost */
#define EXTRA_COST	 50 /* each read earns 1: hedges and probes add at most 2 % */
#define HEDGE_BURST	 32 /* that may be borrowed when a disk has just stalled */
#define BATCH_BLOCKS	 2u
#define BATCH_NS	 (50 * NS_US)
#define BATCH_READS	 16u
#define BATCH_LATENCY_NS (2 * NS_MS) /* slower disks gain more from working in parallel */
#define PROBE_NS	 (100 * NS_MS)
#define LOCAL_READS	 64u	      /* in flight, before their latency shows a queue */
#define LOCAL_READS_SLOW 4u	      /* ... on a slower disk */
#define LINK_BLOCK_NS	 (32 * NS_US) /* at 1 Gbit/s */
#define LOCAL_PROBE_NS	 (2 * NS_MS)

/* Until a disk has been measured, the network's round trip stands in. */
static uint64_t latency_ns(const struct read_path *p)
{
	return max_u64(p->read_ns, congestion_network_ns(window_congestion(&p->share))) + 1;
}

static uint64_t least_latency_ns(const struct read_sources *s, uint8_t slots)
{
	uint64_t least = READ_MAX_NS;

	FOR_BITS (i, slots)
		least = min_u64(least, latency_ns(s->path[i]));
	return least;
}

uint8_t read_fast_slots(const struct read_sources *s, uint8_t slots)
{
	uint8_t fast = slots;

	FOR_BITS (i, slots) {
		uint64_t ns = latency_ns(s->path[i]), margin_ns = s->paths->rto_min_ns;

		if (ns > margin_ns && ns - margin_ns > SLOW_RATIO * least_latency_ns(s, slots))
			fast &= (uint8_t)~bit64(i);
	}
	return fast ?: slots;
}

uint8_t read_choose(const struct read_sources *s, uint8_t slots)
{
	uint8_t start = (uint8_t)(random_bits(s->paths->random) % XBD_REPLICAS_MAX);
	uint8_t best = XBD_SLOT_NONE;
	uint64_t least = UINT64_MAX;

	FOR_BITS (i, slots & bit_range(0, XBD_REPLICAS_MAX)) {
		uint64_t cost = latency_ns(s->path[i]) * (s->path[i]->nreads + 1);

		/* Of equal ones, the first from `start` on wins. */
		if (cost < least || (cost == least && best < start && i >= start)) {
			least = cost;
			best = i;
		}
	}
	return best;
}

/* Those on this host that are about as fast as the best; if there is none, all. The disk decides:
 * a daemon that gets no reads sleeps, and so always replies later than a busy one. Idle replicas
 * are measured with one block, and the others would have to cross the link too. */
static uint8_t prefer_local(const struct read_sources *s, uint8_t slots, uint32_t count)
{
	uint64_t limit_ns =
		least_latency_ns(s, slots) * 3 / 2 + (count ?: 1) * LINK_BLOCK_NS - LINK_BLOCK_NS;
	uint8_t local = 0;

	FOR_BITS (i, slots) {
		const struct read_path *p = s->path[i];

		if (p->is_local && p->disk_ns <= limit_ns &&
		    p->nreads < (p->disk_ns < BATCH_LATENCY_NS ? LOCAL_READS : LOCAL_READS_SLOW) &&
		    latency_ns(p) <= limit_ns + s->paths->rto_min_ns / 2)
			local |= (uint8_t)bit64(i);
	}
	return local ?: slots;
}

/* Small reads that arrive together go to one node: one system call sends them, and one
 * daemon wakes up. */
uint8_t read_choose_first(const struct read_sources *s, uint64_t now, uint8_t slots, uint32_t count)
{
	struct read_paths *all = s->paths;
	uint8_t best;

	if (all->has_local)
		slots = prefer_local(s, slots, count);
	if (count > BATCH_BLOCKS)
		return read_choose(s, slots);
	FOR_BITS (i, all->batch_left && now < all->batch_until ? slots : 0) {
		if (s->path[i] == all->batch && all->batch->nreads) {
			all->batch_left--;
			return (uint8_t)i;
		}
	}
	best = read_choose(s, slots);
	XBD_ASSERT(best < XBD_SLOTS);
	all->batch = s->path[best];
	all->batch_left = latency_ns(all->batch) < BATCH_LATENCY_NS ? BATCH_READS - 1 : 0;
	all->batch_until = now + BATCH_NS;
	return best;
}

uint8_t read_choose_probe(const struct read_sources *s, uint64_t now, uint8_t slots)
{
	struct read_paths *all = s->paths;

	all->credit += all->credit < 2 * EXTRA_COST;
	FOR_BITS (i, all->credit < EXTRA_COST ? 0 : slots) {
		struct read_path *p = s->path[i];
		uint64_t pause_ns = PROBE_NS;

		if (p->is_local) /* it may only have waited for a CPU */
			pause_ns = clamp_u64(4 * p->read_ns, LOCAL_PROBE_NS, PROBE_NS);
		if (p->nreads || now < max_u64(p->read_at + pause_ns, p->probe_at))
			continue;
		p->probe_at = now + 2 * pause_ns;
		all->credit -= EXTRA_COST;
		return (uint8_t)i;
	}
	return XBD_SLOT_NONE;
}

/* When all stores are slow the waits keep growing, from one to the next: else no reply would come
 * in time, and the retries would keep the disks as slow as they are. */
static void back_off(struct read_attempt *a, uint64_t usual_ns)
{
	a->backoff_ns = a->timeouts < SLOW_TIMEOUTS ? usual_ns
						    : backoff_next(a->backoff_ns, 0, READ_MAX_NS);
}

/* The minimum timeout covers scheduling noise. On a lossy path it would only idle the window. */
static uint64_t loss_timeout_ns(const struct read_attempt *a)
{
	if (!a->rtt->srtt_ns) /* not measured yet */
		return a->rtt->rto_ns;
	return min_u64(2 * a->rtt->srtt_ns + 4 * a->rtt->rttvar_ns, a->rtt->rto_ns);
}

void read_begin(const struct read_sources *s, struct read_attempt *a, uint8_t slot, bool may_hedge)
{
	a->path = s->path[slot];
	a->rtt = s->rtt[slot];
	a->path->nreads++;
	a->in_bursts = false;
	a->may_hedge = may_hedge && a->path->read_at;
	if (congestion_loses_often(window_congestion(&a->path->share)))
		back_off(a, loss_timeout_ns(a) + 2 * latency_ns(a->path));
	else
		back_off(a, READ_FIRST_NS + 2 * a->rtt->rto_ns);
}

uint64_t read_wait_ns(const struct read_sources *s, struct read_attempt *a, uint64_t now,
		      uint8_t able)
{
	uint64_t late_ns = s->paths->rto_min_ns + SLOW_RATIO * latency_ns(a->path);
	uint64_t timeout_ns = able ? READ_MAX_NS : 0;

	if (a->may_hedge && late_ns < a->backoff_ns)
		return late_ns;
	/* At least twice the time that reads take at the fastest store: sooner is of no use. */
	FOR_BITS (i, able)
		timeout_ns = min_u64(timeout_ns, 2 * rtt_read_ns(s->rtt[i], now));
	a->may_hedge &= late_ns < timeout_ns;
	return a->may_hedge ? late_ns : max_u64(a->backoff_ns, timeout_ns);
}

/* The rest follows at once or not at all, unless the disk has still to read it. */
uint64_t read_rest_ns(struct read_attempt *a, uint64_t now, uint64_t sent_at)
{
	a->tries = 0;
	a->may_hedge = false;
	a->backoff_ns = congestion_loses_often(window_congestion(&a->path->share))
				? loss_timeout_ns(a)
				: a->rtt->rto_ns;
	if (a->in_bursts)
		a->backoff_ns +=
			max_u64(rtt_read_ns(a->rtt, now), min_u64(now - sent_at, READ_MAX_NS));
	return a->backoff_ns;
}

/* Are replies to older requests still arriving? */
static bool may_be_queued(const struct read_paths *all, const struct read_attempt *a,
			  uint64_t since)
{
	return a->asked &&
	       ((a->path->answered <= a->asked_at && a->path->share.progress_at > since) ||
		(all->answered <= a->asked_at && all->share.progress_at > since));
}

/* No reply has come: the node is at least that slow. */
static void note_late(const struct read_attempt *a, uint64_t now)
{
	if (a->asked)
		a->path->read_ns =
			max_u64(a->path->read_ns, min_u64(now - a->asked_at, READ_MAX_NS));
}

static bool try_hedge(const struct read_sources *s, struct read_attempt *a, uint64_t now,
		      uint8_t others)
{
	if (may_be_queued(s->paths, a, a->asked_at) ||
	    s->paths->credit <= -HEDGE_BURST * EXTRA_COST ||
	    2 * least_latency_ns(s, others) > now - a->asked_at)
		return false;
	s->paths->credit -= EXTRA_COST;
	note_late(a, now);
	/* A hedge may hide a loss, so it counts as one for a node behind a link. */
	if (!a->path->is_local)
		congestion_lost(window_congestion(&a->path->share), now, blocks_bytes(a->asked),
				a->asked_at);
	return true;
}

enum read_step read_expire(const struct read_sources *s, struct read_attempt *a, uint64_t now,
			   uint8_t able, uint8_t others, uint64_t *wait_ns)
{
	uint32_t suspect = a->suspect | a->asked;

	if (a->may_hedge) {
		a->may_hedge = false;
		*wait_ns = read_wait_ns(s, a, now, able);
		*wait_ns -= min_u64(now - a->asked_at, *wait_ns);
		return try_hedge(s, a, now, others) ? READ_HEDGE : READ_WAIT;
	}
	*wait_ns = a->backoff_ns;
	if (may_be_queued(s->paths, a, now - min_u64(now, a->backoff_ns)))
		return READ_WAIT;
	if (++a->tries % 3 == 0) {
		a->timeouts++;
		note_late(a, now);
		return READ_SWITCH;
	}
	/* The reply will show whether the blocks in flight were lost. */
	if (!a->suspect)
		a->suspect_at = a->asked_at;
	read_forget(s->paths, a, now);
	a->suspect = suspect;
	back_off(a, backoff_next(a->backoff_ns, 0, RTO_MAX_NS));
	return READ_RETRANSMIT;
}
