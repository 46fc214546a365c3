/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/congestion.h"

#include "base/time.h"
#include "proto/wire.h"

#define BLOCK	      ((uint64_t)XBD_BLOCK_SIZE)
#define WINDOW_PACED  (BLOCK / 16)  /* on a crowded link: a block in 16 round trips ... */
#define PACED_MAX_NS  (100 * NS_MS) /* ... unless that takes longer */
#define WINDOW_MIN    (2 * BLOCK)
#define WINDOW_OP     (XBD_OP_BLOCKS * BLOCK)
#define WINDOW_MAX    (1ull << 30)
#define CUT_PERCENT   70u	  /* of the window remain */
#define STEP	      2048u	  /* increase per round trip: about TCP's share */
#define GENTLE_BYTES  4u	  /* increase per block while over 1 % is lost ... */
#define GENTLE_PART   112u	  /* ... and this part of the window: it holds the loss below 5 % */
#define LOSSY_PERCENT 5u	  /* more loss than that is not due to such flows */
#define QUEUE_NS      (2 * NS_MS) /* shorter delays are scheduling noise ... */
#define STANDING_NS   (50 * NS_US) /* ... unless all samples of a series have this much */
#define SERIES	      32u
#define TARGET_NS     (50 * NS_MS)  /* above what switches buffer: there, loss decides */
#define DELAY_MAX_NS  (200 * NS_MS) /* well below the silence after which a node is down */
#define ROUND_MIN_NS  (1 * NS_MS)
#define YIELD_NS      NS_S
#define PLATEAU_NS    (20 * NS_S)
#define PLATEAU_PART  10u /* of the window that overflowed the link is left to others */
#define FUTILE_CUTS   8u

#define LEAST_CUTS  16 /* over which the loss is measured; twice as many on a crowded link */
#define LOSSY_FIRST (4 * WINDOW_MIN)
#define LOSSY_SPAN  (128 * BLOCK) /* over which the loss rate is measured */
#define LOSS_ONE_IN 100u
#define LOSS_BUDGET (8 * BLOCK * LOSS_ONE_IN)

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
		.series_ns = UINT64_MAX,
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

static bool is_long(const struct congestion *c)
{
	return !c->background && c->base_ns >= 4 * QUEUE_NS && c->window > WINDOW_OP;
}

void congestion_sent(struct congestion *c, uint64_t now_ns, uint32_t bytes)
{
	uint64_t rtt_ns = min_u64(c->rtt_ns, DELAY_MAX_NS); /* a disk may have hung for long */

	if (!c->in_flight)
		c->progress_at = now_ns;
	c->in_flight += bytes;
	c->peak = max_u64(c->peak, c->in_flight);
	if (!c->cut_at && !c->background && !is_long(c))
		return;
	/* 5/4 of a window per round trip; a quarter of it may be caught up in one burst. The excess
	 * must fit the buffer, which holds only a small part of a long path's window. */
	c->send_at = max_u64(c->send_at, now_ns - min_u64(now_ns, rtt_ns / (is_long(c) ? 32 : 5))) +
		     rtt_ns * bytes *
			     (!is_long(c) ? 16
			      : c->cut_at ? 19
					  : 10) /
			     (c->window * 20);
}

bool congestion_has_queue(const struct congestion *c)
{
	return c->queue_ns >= QUEUE_NS;
}

static bool has_standing_queue(const struct congestion *c)
{
	return c->standing_ns >= clamp_u64(c->base_ns / 32, STANDING_NS, QUEUE_NS);
}

/* A full buffer delays all packets alike. Busy CPUs delay all a little, and most much longer. */
static bool has_steady_queue(const struct congestion *c)
{
	return has_standing_queue(c) && (c->background || 2 * c->standing_ns >= c->mean_ns);
}

/* Should it leave room to others? On a long path a resync has its delay target for that. */
static bool should_yield(const struct congestion *c)
{
	return has_standing_queue(c) && (!c->background || c->base_ns < 2 * QUEUE_NS);
}

bool congestion_loses_often(const struct congestion *c)
{
	return c->loss_budget < LOSS_BUDGET / 4 && !congestion_has_queue(c);
}

static bool is_overflowing(const struct congestion *c)
{
	return !c->lossy_percent && !c->cut_for_delay && !c->background &&
	       c->loss_budget < LOSS_BUDGET / 4;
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

__attribute__((noinline)) static void grow(struct congestion *c, uint64_t now_ns, uint32_t bytes)
{
	bool queued = c->background ? c->queue_ns >= c->target_ns / 2 : congestion_has_queue(c);
	bool yields = should_yield(c) || now_ns < c->yields_until ||
		      (now_ns < c->plateau_until && c->window >= c->plateau);
	uint64_t step = queued ? STEP : max_u64(STEP, c->window / (c->background ? 16 : 32));

	if (c->window >= WINDOW_MAX || (queued && c->cut_at && c->window >= 2 * used_bytes(c)))
		return;
	/* The minimum of a round comes a round late: slow start would overshoot fourfold. */
	if (c->background && c->newest_ns >= max_u64(QUEUE_NS / 2, c->target_ns / 4))
		return;
	if (!c->cut_at && !queued) {
		c->window += bytes;
		return;
	}
	c->is_crowded &= c->window < LOSSY_FIRST || c->loss_budget < LOSS_BUDGET;
	/* Many small windows that each grow by a step would overflow the buffer at once. */
	if (c->background && yields)
		step = min_u64(step, STEP / 4);
	else if (is_overflowing(c))
		step = min_u64(STEP,
			       c->window * (GENTLE_BYTES + c->window / GENTLE_PART) / BLOCK + 1);
	else if (yields)
		step = STEP;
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
	/* A window that is not used is not proven. Some headroom keeps it out of the way. */
	if (c->window < 4 * used_bytes(c))
		grow(c, now_ns, bytes);
}

static uint64_t least_window(const struct congestion *c)
{
	if (!c->is_crowded)
		return WINDOW_MIN;
	return clamp_u64(BLOCK * c->rtt_ns / PACED_MAX_NS, WINDOW_PACED, WINDOW_MIN);
}

static void cut(struct congestion *c, uint64_t now_ns, bool for_delay, uint64_t percent)
{
	/* If the delay stays with the least window, the route has become longer. */
	c->futile_cuts = for_delay && c->window <= WINDOW_MIN + BLOCK ? c->futile_cuts + 1 : 0;
	if (c->futile_cuts % FUTILE_CUTS == FUTILE_CUTS - 1 && !c->background)
		c->base_ns = UINT64_MAX;
	c->cut_for_delay = for_delay;
	c->window = max_u64(min_u64(c->window, used_bytes(c)) * percent / 100, least_window(c));
	c->growth = 0;
	c->cut_at = now_ns;
}

static uint32_t end_span(struct congestion *c)
{
	uint64_t percent = c->span_lost * 100 / (c->span_acked + c->span_lost + 1);

	c->span_acked = c->span_lost = 0;
	return (uint32_t)percent;
}

/* A long round trip may hide a queue that was there before the first sample. */
static bool may_hide_queue(const struct congestion *c)
{
	return c->base_ns >= QUEUE_NS || c->base_ns + c->standing_ns >= QUEUE_NS;
}

/* A CPU that is busy for a moment does not count. */
static bool has_long_queue(const struct congestion *c)
{
	return may_hide_queue(c) && congestion_has_queue(c);
}

/* If flows take a full link for a lossy one, the loss rises until this stops them all at once. */
static bool is_collapse(const struct congestion *c, uint32_t percent)
{
	return percent > (may_hide_queue(c) ? 40 : 70);
}

/* The window of a lossy link doubles while that delivers 1.4 times as much. */
static void step_lossy_window(struct congestion *c)
{
	uint32_t percent = end_span(c);
	/* If a short path is in fact full, one flow must not make it look lossy to the others. */
	uint64_t most = percent < 2 * LOSSY_PERCENT ? WINDOW_OP : 4 * WINDOW_OP;

	if (may_hide_queue(c))
		most = has_standing_queue(c) ? WINDOW_MIN : WINDOW_MAX;
	if (100 * (100 - percent) < CUT_PERCENT * (100 - c->lossy_percent))
		c->lossy_window /= 2;
	else if (2 * used_bytes(c) > c->lossy_window && c->lossy_window < most)
		c->lossy_window *= 2;
	c->is_crowded = is_collapse(c, percent);
	if (c->is_crowded || percent < LOSSY_PERCENT - 1 || c->lossy_window <= WINDOW_MIN)
		c->lossy_percent = 0;
}

/*
 * Loss that the least window does not end: behind a queue too many flows share the link, and
 * without one it is faulty. In doubt, it must also outlast pacing below that window.
 */
static void judge_link(struct congestion *c)
{
	uint32_t percent = end_span(c);

	c->lossy_cuts = 0;
	if (percent < LOSSY_PERCENT + 2 * may_hide_queue(c))
		return;
	c->is_crowded = is_collapse(c, percent) || has_long_queue(c) ||
			(may_hide_queue(c) && !c->is_crowded);
	c->lossy_percent = c->is_crowded ? 0 : (uint8_t)percent;
	c->lossy_window = LOSSY_FIRST;
}

static void note_cut_for_loss(struct congestion *c)
{
	if (c->lossy_percent && has_long_queue(c)) {
		c->lossy_window /= 2;
		c->lossy_percent = c->lossy_window > WINDOW_MIN ? c->lossy_percent : 0;
	} else if (c->lossy_percent) {
		if (c->span_acked + c->span_lost >= max_u64(LOSSY_SPAN, 4 * c->lossy_window))
			step_lossy_window(c);
	} else if (c->window > least_window(c) * 3 / 2) {
		c->lossy_cuts = 0;
		(void)end_span(c);
	} else if (++c->lossy_cuts >= LEAST_CUTS << c->is_crowded) {
		judge_link(c);
	}
	if (c->lossy_percent && !congestion_has_queue(c))
		c->window = max_u64(c->window, c->lossy_window);
}

/*
 * Where the buffer is a small part of the window, no queue warns of a full link. Fast growth would
 * overflow it every few round trips, and TCP halves its window each time. So fast growth stops
 * short of this window, for as long as TCP would need for the rest.
 */
static void set_plateau(struct congestion *c, uint64_t now_ns)
{
	uint64_t full = min_u64(c->window, used_bytes(c)), rest = full / PLATEAU_PART;
	bool is_new = now_ns - c->cut_at > 2 * c->rtt_ns;

	/* A single overflow, or one at a much smaller window, may be only a burst. */
	if (is_new && full < c->plateau * 3 / 2)
		c->plateau_until = now_ns + min_u64(rest / STEP * c->rtt_ns, PLATEAU_NS);
	c->plateau = is_new && full < c->plateau ? (full + c->plateau) / 2 : full - rest;
}

void congestion_lost(struct congestion *c, uint64_t now_ns, uint32_t bytes, uint64_t sent_ns)
{
	uint64_t cost = (uint64_t)bytes * LOSS_ONE_IN, percent = CUT_PERCENT;
	bool is_certain = congestion_has_queue(c) || cost > c->loss_budget;

	c->seems_lossy |= is_certain && !congestion_has_queue(c);
	c->loss_budget -= min_u64(cost, c->loss_budget);
	c->span_lost += bytes;
	if ((!is_certain && !has_steady_queue(c)) || sent_ns < c->cut_at)
		return;
	if (c->background && should_yield(c)) {
		percent = 50;
	} else if (!is_certain) { /* it may be random: give up only what is in the short queue */
		percent = max_u64(100 - 100 * c->queue_ns / (c->rtt_ns + 1), percent);
	} else if (is_long(c) && !congestion_has_queue(c) && now_ns - c->cut_at > 2 * c->rtt_ns) {
		percent = (100 + percent) / 2; /* the window has only just passed the link */
	}
	if (should_yield(c))
		c->yields_until = now_ns + YIELD_NS;
	set_plateau(c, now_ns);
	cut(c, now_ns, false, percent);
	note_cut_for_loss(c);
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
	cut(c, now_ns, true, CUT_PERCENT);
}

/* On a slow link a round takes too long to wait for: keep what fits the target, at once. */
static void drain(struct congestion *c, uint64_t now_ns, uint64_t rtt_ns, uint64_t queue_ns)
{
	c->window = min_u64(c->window, used_bytes(c)) * (rtt_ns - queue_ns + TARGET_NS) / rtt_ns;
	c->rtt_ns = c->base_ns + TARGET_NS;
	cut(c, now_ns, true, CUT_PERCENT);
	c->queue_ns = queue_ns;
	c->round_at = now_ns;
	c->round_rtt_ns = c->round_queue_ns = UINT64_MAX;
}

static void end_series(struct congestion *c)
{
	c->standing_ns = c->series_ns;
	c->series_ns = UINT64_MAX;
	c->series = 0;
}

uint64_t congestion_sample(struct congestion *c, uint64_t now_ns, uint64_t rtt_ns, uint64_t held_ns)
{
	uint64_t network_ns = rtt_ns - min_u64(held_ns, rtt_ns), queue_ns;

	c->base_ns = min_u64(c->base_ns, network_ns);
	queue_ns = network_ns - c->base_ns;
	c->newest_ns = queue_ns;
	c->mean_ns = (31 * c->mean_ns + queue_ns) / 32;
	c->series_ns = min_u64(c->series_ns, queue_ns);
	c->series += c->series < SERIES;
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
	if (c->series == SERIES)
		end_series(c);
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
