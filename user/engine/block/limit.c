/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Rate limits: two token buckets, each kept as the time at which it is full again. Parts wait in
 * one queue for all channels, so that they reach the volume in the order of their arrival.
 */
#include <errno.h>

#include "base/minmax.h"
#include "base/time.h"
#include "engine/block/private.h"

/* The least burst. Without it, every late wake-up would lower the rate. */
#define SLACK_NS (100 * NS_MS)

static uint64_t next_allowed_ns(const struct blk_limiter *l)
{
	uint64_t full_at = max_u64(l->requests_full_at, l->bytes_full_at);

	return full_at - min_u64(full_at, max_u64(l->limits.burst_s * NS_S, SLACK_NS));
}

static void take_tokens(uint64_t *full_at, uint64_t now_ns, uint64_t amount, uint64_t rate)
{
	if (rate)
		*full_at = max_u64(*full_at, now_ns) + amount * NS_S / rate;
}

static void admit_part(struct blk *b, struct blk_part *part)
{
	struct blk_limiter *l = &b->limiter;
	struct blk_request *req = part->request;

	take_tokens(&l->requests_full_at, *b->cfg.now_ns, !req->counted, l->limits.iops);
	req->counted = true;
	if (part->req.kind == CO_READ || part->req.kind == CO_WRITE)
		take_tokens(&l->bytes_full_at, *b->cfg.now_ns, part->len, l->limits.bandwidth);
	blk_merge_part(b, part);
}

void blk_limit_part(struct blk *b, struct blk_part *part)
{
	struct blk_limiter *l = &b->limiter;

	if (part->req.kind == CO_FLUSH ||
	    (!rate_limits_are_set(&l->limits) && list_is_empty(&l->delayed))) {
		blk_merge_part(b, part);
	} else if (list_is_empty(&l->delayed) && next_allowed_ns(l) <= *b->cfg.now_ns) {
		admit_part(b, part);
	} else {
		list_append(&l->delayed, &part->link);
		l->parts_delayed++;
	}
}

void blk_limit_run(struct blk *b)
{
	uint64_t now_ns = *b->cfg.now_ns;

	while (blk_limit_deadline(b) <= now_ns) {
		struct blk_part *part = LIST_FIRST(struct blk_part, &b->limiter.delayed, link);

		list_remove(&part->link);
		if (part->request->cancelled) {
			part->req.res = -ECANCELED;
			part->req.done(&part->req);
			continue;
		}
		b->limiter.delay_ns += now_ns - part->begin_ns;
		b->limiter.admitted_at = part->begin_ns = now_ns;
		admit_part(b, part);
	}
}

uint64_t blk_limit_deadline(const struct blk *b)
{
	const struct blk_part *part = LIST_FIRST(struct blk_part, &b->limiter.delayed, link);

	if (!part)
		return UINT64_MAX;
	return part->request->cancelled ? 0 : next_allowed_ns(&b->limiter);
}

void blk_set_limits(struct blk *b, const struct rate_limits *limits)
{
	b->limiter.limits = *limits;
	b->limiter.requests_full_at = b->limiter.bytes_full_at = 0;
}

uint64_t blk_delayed_ns(const struct blk *b, uint64_t now_ns)
{
	const struct blk_part *part = LIST_FIRST(struct blk_part, &b->limiter.delayed, link);

	if (!part)
		return 0;
	return now_ns - (part->request->streams ? part->begin_ns : part->request->begin_ns);
}
