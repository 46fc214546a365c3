/* SPDX-License-Identifier: BSD-2-Clause */
#include "core/congestion.h"

#include "base/time.h"
#include "proto/wire.h"

#define BLOCK	     ((uint64_t)XBD_BLOCK_SIZE)
#define WINDOW_MIN   (2 * BLOCK)
#define WINDOW_OP    (XBD_OP_BLOCKS * BLOCK)
#define WINDOW_MAX   (1ull << 30)
#define STEP	     2048u	   /* increase per round trip: about TCP's share */
#define QUEUE_NS     (2 * NS_MS)   /* shorter delays are scheduling noise */
#define TARGET_NS    (50 * NS_MS)  /* above what switches buffer: there, loss decides */
#define DELAY_MAX_NS (200 * NS_MS) /* well below the silence after which a node is down */
#define ROUND_MIN_NS (1 * NS_MS)
#define FUTILE_CUTS  8u
#define LOSSY_CUTS   4
#define LOSSY_SPAN   (128 * BLOCK) /* over which the loss rate is measured */
#define LOSS_ONE_IN  100u
#define LOSS_BUDGET  (8 * BLOCK * LOSS_ONE_IN)

/* A long path has more jitter, and takes longer to recover from a needless cut. */
static uint64_t default_target_ns(const struct congestion *c)
{
	if (!c->background)
		return TARGET_NS;
	return max_u64(QUEUE_NS, min_u64(c->base_ns, TARGET_NS) / 4);
}

void congestion_restart(struct congestion *c)
{
	*c = (struct congestion){
		.window =
			c->background ? WINDOW_OP : WINDOW_MIN, /* many volumes may start at once */
		.in_flight = c->in_flight,
		.progress_at = c->progress_at,
		.loss_budget = LOSS_BUDGET,
		.base_ns = UINT64_MAX,
		.round_rtt_ns = UINT64_MAX,
		.round_queue_ns = UINT64_MAX,
		.target_ns = c->background ? QUEUE_NS : TARGET_NS,
		.background = c->background,
	};
}

void congestion_init(struct congestion *c, enum congestion_class class)
{
	*c = (struct congestion){.background = class == CONGESTION_BACKGROUND};
	congestion_restart(c);
}

/* A millisecond of data. More would lose more often than the smooth flows beside it. */
uint32_t congestion_burst(const struct congestion *c)
{
	uint64_t parts = c->cut_at ? min_u64(max_u64(c->rtt_ns / NS_MS, 4), 16) : 1;
	uint64_t blocks = min_u64(max_u64(c->window / parts / BLOCK, 1), XBD_OP_BLOCKS);

	return (uint32_t)(BLOCK << (63 - __builtin_clzll(blocks)));
}

void congestion_sent(struct congestion *c, uint64_t now_ns, uint32_t bytes)
{
	uint64_t rtt_ns = min_u64(c->rtt_ns, DELAY_MAX_NS); /* a disk may have hung for long */

	if (!c->in_flight)
		c->progress_at = now_ns;
	c->in_flight += bytes;
	c->peak = max_u64(c->peak, c->in_flight);
	if (!c->cut_at && !c->background)
		return;
	/* 5/4 of a window per round trip; a quarter of it may be caught up in one burst. */
	c->send_at = max_u64(c->send_at, now_ns - min_u64(now_ns, rtt_ns / 5)) +
		     rtt_ns * bytes * 4 / (c->window * 5);
}

bool congestion_has_queue(const struct congestion *c)
{
	return c->queue_ns >= QUEUE_NS;
}

static uint64_t used_bytes(const struct congestion *c)
{
	return max_u64(c->peak, c->last_peak);
}

bool congestion_is_strict(const struct congestion *c)
{
	return c->window < WINDOW_OP &&
	       (!c->cut_at || c->cut_for_delay || c->queue_ns >= TARGET_NS / 2);
}

bool congestion_is_slow(const struct congestion *c)
{
	return c->cut_at && congestion_is_strict(c);
}

static void grow(struct congestion *c, uint32_t bytes)
{
	bool queued = c->background ? c->queue_ns >= c->target_ns / 2 : congestion_has_queue(c);
	uint64_t step = queued ? STEP : max_u64(STEP, c->window / (c->background ? 16 : 32));

	/* A window that is not used is not proven. Some headroom keeps it out of the way. */
	if (c->window >= min_u64(used_bytes(c) * (queued && c->cut_at ? 2 : 4), WINDOW_MAX))
		return;
	/* The minimum of a round comes a round late: slow start would overshoot fourfold. */
	if (c->background && c->newest_ns >= max_u64(QUEUE_NS / 2, c->target_ns / 4))
		return;
	if (!c->cut_at && !queued) {
		c->window += bytes;
		return;
	}
	/* On a short path it takes many round trips to notice a loss or a queue. */
	if (c->background && c->rtt_ns < 2 * QUEUE_NS)
		step = step * c->rtt_ns / (2 * QUEUE_NS) + 1;
	c->growth += step * bytes;
	step = c->growth / c->window;
	c->growth %= c->window;
	c->window += step;
}

void congestion_acked(struct congestion *c, uint64_t now_ns, uint32_t bytes)
{
	congestion_forget(c, bytes);
	c->progress_at = now_ns;
	c->loss_budget = min_u64(c->loss_budget + bytes, LOSS_BUDGET);
	c->span_acked += bytes;
	grow(c, bytes);
}

static void cut(struct congestion *c, uint64_t now_ns, bool for_delay)
{
	/* If the delay stays with the least window, the route has become longer. */
	c->futile_cuts = for_delay && c->window <= WINDOW_MIN + BLOCK ? c->futile_cuts + 1 : 0;
	if (c->futile_cuts % FUTILE_CUTS == FUTILE_CUTS - 1 && !c->background)
		c->base_ns = UINT64_MAX;
	c->cut_for_delay = for_delay;
	c->window = max_u64(min_u64(c->window, used_bytes(c)) * 7 / 10, WINDOW_MIN);
	c->growth = 0;
	c->cut_at = now_ns;
}

static uint32_t end_span(struct congestion *c)
{
	uint64_t percent = c->span_lost * 100 / (c->span_acked + c->span_lost + 1);

	c->span_acked = c->span_lost = 0;
	return (uint32_t)percent;
}

/* A link that loses as much with the least window is faulty, not full. It keeps WINDOW_OP,
 * unless that makes the loss worse. */
static void judge_lossy_link(struct congestion *c)
{
	uint32_t percent;

	if (c->lossy_percent && c->span_acked + c->span_lost >= LOSSY_SPAN) {
		percent = end_span(c);
		if (!percent || percent > c->lossy_percent * 3u / 2 + 5) {
			c->lossy_percent = 0;
			c->lossy_cuts = percent ? -64 : 0;
		}
	} else if (!c->lossy_percent && c->window > WINDOW_MIN + BLOCK) {
		if (c->lossy_cuts > 0)
			c->lossy_cuts = 0;
		(void)end_span(c);
	} else if (!c->lossy_percent && ++c->lossy_cuts == LOSSY_CUTS) {
		c->lossy_percent = (uint8_t)max_u64(end_span(c), 1);
	}
	if (c->lossy_percent)
		c->window = max_u64(c->window, WINDOW_OP);
}

void congestion_lost(struct congestion *c, uint64_t now_ns, uint32_t bytes, uint64_t sent_ns)
{
	uint64_t cost = (uint64_t)bytes * LOSS_ONE_IN;
	bool congested = congestion_has_queue(c) || cost > c->loss_budget;

	c->loss_budget -= min_u64(cost, c->loss_budget);
	c->span_lost += bytes;
	if (!congested || sent_ns < c->cut_at)
		return;
	cut(c, now_ns, false);
	if (!congestion_has_queue(c))
		judge_lossy_link(c);
}

/* If three cuts do not shorten the queue, others fill it. To go on cutting would only
 * leave the link to them, so the target follows them until the queue is short again. */
static void keep_delay_target(struct congestion *c, uint64_t now_ns)
{
	/* The base may include a queue that was there before us, so the limit is absolute. */
	bool at_limit = c->base_ns + c->queue_ns > DELAY_MAX_NS && congestion_has_queue(c);

	if (c->queue_ns < default_target_ns(c) || at_limit)
		c->target_ns = default_target_ns(c);
	if ((c->queue_ns <= c->target_ns && !at_limit) || !used_bytes(c)) {
		c->delay_cuts = 0;
		return;
	}
	if (c->round_at < c->cut_at + c->rtt_ns / 2 && c->cut_at)
		return; /* the last cut has had no effect yet */
	if (!c->delay_cuts++ || c->queue_ns < c->cut_queue_ns * 3 / 4) {
		c->cut_queue_ns = c->queue_ns;
		c->delay_cuts = 1;
	}
	if (c->delay_cuts > 3 && !c->background && !at_limit) {
		c->target_ns = DELAY_MAX_NS;
		c->delay_cuts = 0;
		return;
	}
	cut(c, now_ns, true);
}

/* On a slow link a round takes too long to wait for: keep what fits the target, at once. */
static void drain(struct congestion *c, uint64_t now_ns, uint64_t rtt_ns, uint64_t queue_ns)
{
	c->window = min_u64(c->window, used_bytes(c)) * (rtt_ns - queue_ns + TARGET_NS) / rtt_ns;
	c->rtt_ns = c->base_ns + TARGET_NS;
	cut(c, now_ns, true);
	c->queue_ns = queue_ns;
	c->round_at = now_ns;
	c->round_rtt_ns = c->round_queue_ns = UINT64_MAX;
}

uint64_t congestion_sample(struct congestion *c, uint64_t now_ns, uint64_t rtt_ns, uint64_t held_ns)
{
	uint64_t network_ns = rtt_ns - min_u64(held_ns, rtt_ns), queue_ns;

	c->base_ns = min_u64(c->base_ns, network_ns);
	queue_ns = network_ns - c->base_ns;
	c->newest_ns = queue_ns;
	if (used_bytes(c) && now_ns - min_u64(rtt_ns, now_ns) >= c->cut_at &&
	    queue_ns > (c->cut_at ? DELAY_MAX_NS : TARGET_NS)) {
		drain(c, now_ns, rtt_ns, queue_ns);
		return queue_ns;
	}
	c->round_rtt_ns = min_u64(c->round_rtt_ns, rtt_ns);
	c->round_queue_ns = min_u64(c->round_queue_ns, queue_ns);
	if (now_ns - c->round_at < max_u64(c->round_rtt_ns, ROUND_MIN_NS))
		return queue_ns;
	/* Minimums of a round: one late wakeup is not a queue. */
	c->rtt_ns = c->round_rtt_ns;
	c->queue_ns = c->round_queue_ns;
	if (c->background) { /* its target is so low that it takes two rounds */
		c->queue_ns = min_u64(c->round_queue_ns, c->last_queue_ns);
		c->last_queue_ns = c->round_queue_ns;
	}
	keep_delay_target(c, now_ns);
	c->round_at = now_ns;
	c->round_rtt_ns = c->round_queue_ns = UINT64_MAX;
	c->last_peak = c->peak;
	c->peak = c->in_flight;
	return queue_ns;
}

uint64_t congestion_rate(const struct congestion *c, uint64_t now_ns, uint64_t rtt_ns)
{
	uint64_t window = c->cut_at ? c->window : max_u64(c->window, WINDOW_OP);

	rtt_ns = max_u64(rtt_ns, c->in_flight ? now_ns - c->progress_at : 0);
	return window * 1000 * NS_MS / max_u64(rtt_ns, ROUND_MIN_NS);
}
