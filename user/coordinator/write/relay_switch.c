/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/write/relay_switch.h"

#include "coordinator/state/operation.h"

#define SAMPLE_NS      (1 * NS_MS)
#define BACKLOG_BYTES  (32u << 10)
#define BACKLOG_LEAST  (8u << 10)
#define QUEUE_SAMPLES  3u
#define LONG_QUEUE_NS  (5 * NS_MS)
#define DELAY_SAMPLES  32u	      /* a busy CPU rarely delays so many in a row */
#define HOLD_NS	       (1000 * NS_MS) /* relaying empties the queue that called for it */
#define SHORT_QUEUE_NS (1 * NS_MS)
#define DIRECT_NS      (20 * NS_MS) /* over which the rate of direct writes is measured */
#define RELAYED_NS     (60 * NS_MS)
#define BACKOFF_NS     (200 * NS_MS)
#define LONGEST_NS     (16000 * NS_MS) /* until the slower mode is measured again */

static bool has_backlog(const struct co_shard *sh, uint8_t slots)
{
	struct co *co = sh->co;
	uint64_t bytes = sh->replica[__builtin_ctz(slots)].flow.inflight_bytes, in_flight = 0;

	FOR_BITS (i, slots)
		in_flight += co->path[sh->replica[i].node].writes.in_flight;
	if (co->effects.backlog) /* a system call */
		bytes = in_flight > BACKLOG_LEAST ? co->effects.backlog(co->ctx) : 0;
	/* One of many volumes has only its share of the queue: a sample's worth of its writes. */
	return bytes >= min_u64(max_u64(co->relay.mode.sent, BACKLOG_LEAST), BACKLOG_BYTES);
}

/* The socket does not see a queue further on, nor one that drains before each new write. */
static uint64_t common_queue_ns(const struct co_shard *sh, uint8_t slots)
{
	uint64_t least = UINT64_MAX;

	FOR_BITS (i, slots)
		least = min_u64(least, sh->co->path[sh->replica[i].node].writes.queue_ns);
	return least;
}

/* A write may take a second there: too long to wait for more samples. */
static bool are_all_slow(const struct co_shard *sh, uint8_t slots)
{
	FOR_BITS (i, slots)
		if (!congestion_is_slow(&sh->co->path[sh->replica[i].node].writes))
			return false;
	return true;
}

static void start_period(struct co *co)
{
	struct co_relay_switch *s = &co->relay.mode;

	s->period_at = co->now;
	s->period_bytes = co->n.write_bytes;
	s->samples = s->short_queues = 0;
}

static void end_period(struct co *co)
{
	struct co_relay_switch *s = &co->relay.mode;
	uint64_t rate = (co->n.write_bytes - s->period_bytes) * NS_MS / (co->now - s->period_at);

	if (!s->direct_rate) {
		if (4 * s->short_queues >= 3 * s->samples && co->now >= s->trial_at) {
			s->direct_rate = rate;
			s->trial_at = co->now + max_u64(s->trial_ns, HOLD_NS);
			s->backoff_ns = min_u64(max_u64(8 * s->backoff_ns, BACKOFF_NS), LONGEST_NS);
		}
	} else if (4 * rate < 5 * s->direct_rate) {
		s->direct_rate = s->trial_ns = 0;
		s->trial_at = co->now + s->backoff_ns;
	} else {
		s->backoff_ns = 0;
		if (co->now >= s->trial_at) { /* the direct rate may have been low by chance */
			s->direct_rate = 0;
			s->trial_ns = min_u64(4 * max_u64(s->trial_ns, HOLD_NS), LONGEST_NS);
		}
	}
	start_period(co);
}

static void compare_rates(const struct co_shard *sh, uint8_t slots, uint64_t queue_ns)
{
	struct co *co = sh->co;
	struct co_relay_switch *s = &co->relay.mode;
	uint64_t period_ns = s->direct_rate ? RELAYED_NS : DIRECT_NS;

	FOR_BITS (i, slots)
		period_ns = max_u64(period_ns, 4 * sh->replica[i].link.srtt_ns);
	/* Writes that were relayed, or that paused, do not show what direct ones can do. */
	if (!s->direct_rate && (co->now < s->until || co->now - s->sampled_at > period_ns))
		start_period(co);
	s->samples++;
	s->short_queues += queue_ns >= SHORT_QUEUE_NS;
	if (co->now - s->period_at >= period_ns)
		end_period(co);
}

static void take_sample(const struct co_shard *sh, uint8_t slots)
{
	struct co_relay_switch *s = &sh->co->relay.mode;
	uint64_t queue_ns = common_queue_ns(sh, slots);

	s->queued = has_backlog(sh, slots) ? (uint8_t)min_u64(s->queued + 1, QUEUE_SAMPLES) : 0;
	s->delayed =
		queue_ns >= LONG_QUEUE_NS ? (uint8_t)min_u64(s->delayed + 1, DELAY_SAMPLES) : 0;
	if (s->queued == QUEUE_SAMPLES || s->delayed == DELAY_SAMPLES ||
	    (s->delayed && are_all_slow(sh, slots)))
		s->until = sh->co->now + HOLD_NS;
	compare_rates(sh, slots, queue_ns);
	s->sent = 0;
	s->sampled_at = sh->co->now;
}

bool co_relay_switch_is_on(const struct co_op *op, uint8_t slots)
{
	struct co *co = op->sh->co;
	struct co_relay_switch *s = &co->relay.mode;

	if (co->cfg.relay != CO_RELAY_AUTO)
		return co->cfg.relay == CO_RELAY_ON;
	s->sent += co_op_bytes(op);
	if (co->now >= s->sampled_at + SAMPLE_NS)
		take_sample(op->sh, slots);
	return co->now < s->until || s->direct_rate;
}
