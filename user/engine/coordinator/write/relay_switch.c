/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/relay_switch.h"

#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/operation.h"

#define SAMPLE_NS      (1 * NS_MS)
#define BACKLOG_BYTES  (32u << 10)
#define BACKLOG_LEAST  (8u << 10)
#define QUEUE_SAMPLES  3u
#define LONG_QUEUE_NS  (5 * NS_MS)
#define DELAY_SAMPLES  32u
#define HOLD_NS	       (1000 * NS_MS) /* relaying empties the queue that called for it */
#define SHORT_QUEUE_NS (1 * NS_MS)
#define DIRECT_NS      (20 * NS_MS) /* over which the rate of direct writes is measured */
#define RELAYED_NS     (60 * NS_MS)
#define BACKOFF_NS     (200 * NS_MS)
#define LONGEST_NS     (16000 * NS_MS) /* until the slower mode is measured again */
#define CHECK_NS       (10 * NS_MS)    /* between probes, and between readings of CPU time */
#define OWN_NS	       (20 * NS_MS)
#define PROBE_LOST_NS  (1000 * NS_MS)
#define PROMPT_MAX     4u
#define SCORE_TRIAL    16
#define SCORE_LIMIT    32

static bool has_backlog(const struct co_shard *sh, uint8_t slots)
{
	struct co *co = sh->co;
	uint64_t bytes = sh->replica[__builtin_ctz(slots)].flow.inflight_bytes, in_flight = 0;

	FOR_BITS (i, slots)
		in_flight += co_writes_to(co, sh->replica[i].node)->in_flight;
	if (co->effects.backlog) /* a system call */
		bytes = in_flight >= BACKLOG_LEAST ? co->effects.backlog(co->ctx) : 0;
	/* One of many senders has only its share of the queue: a sample's worth of its writes. */
	return bytes >= min_u64(max_u64(co->lane->relay.sent, BACKLOG_LEAST), BACKLOG_BYTES);
}

/* The socket does not see a queue further on, nor one that drains before each new write. */
static uint64_t common_queue_ns(const struct co_shard *sh, uint8_t slots)
{
	uint64_t least = UINT64_MAX;

	FOR_BITS (i, slots)
		least = min_u64(least, co_writes_to(sh->co, sh->replica[i].node)->queue_ns);
	return least;
}

/*
 * Replies also wait for this thread, so a delay counts only for the share of time that it sleeps.
 * An eighth of its run time counts too, or a thread that polls would never see a full link.
 */
static uint64_t discount_own_cpu(struct co *co, uint64_t queue_ns)
{
	struct co_relay_cpu *c = &co->lane->relay.cpu;
	uint64_t span_ns = co->now - c->read_at;

	if (!co->effects.cpu_time)
		return queue_ns;
	if (queue_ns >= SHORT_QUEUE_NS && span_ns >= CHECK_NS) {
		struct co_cpu_time t = co->effects.cpu_time(co->ctx);
		uint64_t busy_ns = t.wait_ns + t.run_ns / 8 * 7;

		if (c->read_at)
			c->idle_percent =
				100 - min_u64(busy_ns - c->busy_ns, span_ns) * 100 / span_ns;
		c->busy_ns = busy_ns;
		c->read_at = co->now;
	} else if (span_ns >= 4 * CHECK_NS) {
		*c = (struct co_relay_cpu){0}; /* too old to explain the next queue */
	}
	return queue_ns * c->idle_percent / 100;
}

void co_lane_note_flushed(struct co_lane *l)
{
	struct co_relay_switch *s = &l->relay;
	struct co_relay_probe *p = &s->probe;
	struct co *co = s->writer;

	if (s->unchecked < BACKLOG_LEAST || !co)
		return;
	s->unchecked = 0;
	/* About a millisecond of copies waits for the link, however busy the CPUs are. */
	if (s->last_rate &&
	    co->effects.backlog(co->ctx) >= max_u64(2 * s->last_rate, BACKLOG_LEAST)) {
		s->own_until = co->now + OWN_NS + 2 * co_writes_to(co, s->node)->queue_ns;
		return;
	}
	if (co->now < p->sent_at + (p->pending ? PROBE_LOST_NS : CHECK_NS))
		return;
	if (p->pending)
		p->prompt = 0;
	p->pending = true;
	p->path = co_writes_to(co, s->node);
	p->sent_at = co->effects.probe(co->ctx, s->node);
}

/* A probe waits behind the writes on a link, but XDP replies without waiting for the daemon. */
void co_relay_switch_note_pong(struct co *co, uint32_t node)
{
	struct co_relay_probe *p = &co->lane->relay.probe;
	const struct congestion *c = co_writes_to(co, node);

	if (!p->pending || c != p->path)
		return;
	p->pending = false;
	if (co->now < p->sent_at + c->base_ns + c->queue_ns / 4)
		p->prompt += p->prompt < PROMPT_MAX;
	else
		p->prompt -= p->prompt > 0;
}

/* A write may take a second there: too long to wait for more samples. */
static bool are_all_slow(const struct co_shard *sh, uint8_t slots)
{
	FOR_BITS (i, slots)
		if (!congestion_is_slow(co_writes_to(sh->co, sh->replica[i].node)))
			return false;
	return true;
}

static void start_period(struct co *co)
{
	struct co_relay_switch *s = &co->lane->relay;

	s->period_at = co->now;
	s->period_bytes = co->lane->write_bytes;
	s->samples = s->short_queues = 0;
	s->has_many_writers = false;
}

/*
 * Writes come in bursts, and only some of those leave a backlog. Many volumes can also fill their
 * one thread with sending copies, which hides a full link. Relaying relieves that thread, too.
 */
static bool may_relaying_help(const struct co_relay_switch *s)
{
	return 4 * s->short_queues >= 3 * s->samples &&
	       (s->period_at < s->own_until || s->score >= SCORE_TRIAL || s->has_many_writers);
}

static void end_period(struct co *co)
{
	struct co_relay_switch *s = &co->lane->relay;
	uint64_t rate =
		(co->lane->write_bytes - s->period_bytes) * NS_MS / (co->now - s->period_at);

	if (!s->direct_rate) {
		s->last_rate = rate;
		if (may_relaying_help(s) && co->now >= s->trial_at) {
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

static void compare_rates(const struct co_shard *sh, uint8_t slots)
{
	struct co *co = sh->co;
	struct co_relay_switch *s = &co->lane->relay;
	uint64_t period_ns = s->direct_rate ? RELAYED_NS : DIRECT_NS;

	FOR_BITS (i, slots)
		period_ns = max_u64(period_ns, 4 * sh->replica[i].link.rtt.srtt_ns);
	/* Writes that were relayed, or that paused, do not show what direct ones can do. */
	if (!s->direct_rate && (co->now < s->until || co->now - s->sampled_at > period_ns))
		start_period(co);
	s->samples++;
	s->short_queues += s->has_queue;
	if (co->now - s->period_at >= period_ns)
		end_period(co);
}

/* Busy CPUs leave a few delays unexplained by chance, so those that they explain count against. */
static void update_score(struct co_relay_switch *s, uint64_t link_ns)
{
	if (link_ns >= SHORT_QUEUE_NS)
		s->score += s->score < SCORE_LIMIT;
	else if (s->score > (s->has_queue ? -SCORE_LIMIT : 0))
		s->score -= 3;
}

static void take_sample(const struct co_shard *sh, uint8_t slots)
{
	struct co_relay_switch *s = &sh->co->lane->relay;
	uint64_t queue_ns = common_queue_ns(sh, slots);
	uint64_t link_ns = sh->co->now < s->own_until
				   ? queue_ns
				   : discount_own_cpu(sh->co, s->probe.prompt ? 0 : queue_ns);

	s->has_queue = queue_ns >= SHORT_QUEUE_NS;
	s->has_many_writers |= s->writer && s->writer != sh->co;
	s->writer = sh->co;
	s->node = sh->replica[__builtin_ctz(slots)].node;
	s->queued = has_backlog(sh, slots) ? (uint8_t)min_u64(s->queued + 1, QUEUE_SAMPLES) : 0;
	s->delayed = link_ns >= LONG_QUEUE_NS ? (uint8_t)min_u64(s->delayed + 1, DELAY_SAMPLES) : 0;
	if (s->queued == QUEUE_SAMPLES || s->delayed == DELAY_SAMPLES ||
	    (s->delayed && s->score > -SCORE_TRIAL && are_all_slow(sh, slots)))
		s->until = sh->co->now + HOLD_NS;
	if (!s->direct_rate)
		update_score(s, link_ns);
	compare_rates(sh, slots);
	s->sent = 0;
	s->sampled_at = sh->co->now;
}

bool co_relay_switch_is_on(const struct co_op *op, uint8_t slots)
{
	struct co *co = op->sh->co;
	struct co_relay_switch *s = &co->lane->relay;

	if (co->cfg.relay != CO_RELAY_AUTO)
		return co->cfg.relay == CO_RELAY_ON;
	s->sent += co_op_bytes(op);
	if (co->now >= s->sampled_at + SAMPLE_NS)
		take_sample(op->sh, slots);
	if (s->has_queue && !s->direct_rate && s->queued < QUEUE_SAMPLES)
		s->unchecked += co_op_bytes(op);
	return co->now < s->until || s->direct_rate;
}
