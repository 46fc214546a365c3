/* SPDX-License-Identifier: BSD-2-Clause */
/* Channels, their queues of requests, and the block layer's share of a loop iteration. */
#include <errno.h>
#include <stdlib.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "engine/block/private.h"

#define MEM_DEFAULT	(96u << 20)
#define MEM_PER_CHANNEL (384u << 10)
#define RETRY_NS	250000000u /* probes of clients; allocations that the system refused */
#define RETRY_MIN_NS	2000000u
#define TRIM_NS		2000000000u

int blk_init(struct blk *b, const struct blk_config *cfg)
{
	size_t mem = (size_t)cfg->channels_max * MEM_PER_CHANNEL;

	*b = (struct blk){.cfg = *cfg, .retry_at = UINT64_MAX, .trim_at = UINT64_MAX};
	list_init(&b->channels);
	list_init(&b->ready);
	list_init(&b->paths);
	list_init(&b->limiter.delayed);
	list_init(&b->run);
	blk_turns_init(b);
	if (cfg->mem_bytes || mem < MEM_DEFAULT)
		mem = cfg->mem_bytes ? cfg->mem_bytes : MEM_DEFAULT;
	return blk_pool_init(&b->pool, cfg->pages, mem, cfg->channels_max);
}

void blk_free(struct blk *b)
{
	blk_pool_free(&b->pool);
}

bool blk_is_read_only(const struct blk *b)
{
	return b->cfg.read_only;
}

uint64_t blk_now(const struct blk *b)
{
	return *b->cfg.now_ns;
}

uint64_t blk_size(const struct blk *b)
{
	return b->cfg.size;
}

uint32_t blk_sector_size(const struct blk *b)
{
	return b->cfg.sector_size;
}

const char *blk_older_name(const struct blk *b, uint32_t older)
{
	return b->cfg.older_name ? b->cfg.older_name(b->cfg.ctx, older) : NULL;
}

void blk_discard(const struct blk *b, void *at, size_t bytes)
{
	b->cfg.pages->discard(at, bytes);
}

void blk_channel_open(struct blk_channel *ch, struct blk *b, const struct blk_channel_ops *ops,
		      struct blk_stats *stats, void *ctx)
{
	XBD_ASSERT(!list_is_linked(&ch->link) && ops->done);
	*ch = (struct blk_channel){.ctx = ctx,
				   .size = b->cfg.size,
				   .blk = b,
				   .ops = ops,
				   .stats = stats,
				   .fenced = b->fences_new,
				   .share = ch->share};
	list_init(&ch->queue);
	list_init(&ch->queries);
	list_init(&ch->held);
	list_append(&b->channels, &ch->link);
}

void blk_channel_admit(struct blk_channel *ch)
{
	XBD_ASSERT(ch->is_pending && !ch->outstanding);
	ch->is_pending = false;
	ch->fenced |= GUARD(LATE_CLIENT_FENCED, ch->blk->fences_new);
}

size_t blk_count_clients(const struct blk *b, size_t max)
{
	size_t n = 0;

	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		if (!ch->is_pending && ++n == max)
			break;
	return n;
}

uint64_t blk_channel_resize(struct blk_channel *ch)
{
	return ch->size = ch->blk->cfg.size;
}

void blk_channel_close(struct blk_channel *ch)
{
	struct list_node *links[] = {&ch->link, &ch->ready_link, &ch->yield_link, &ch->share.link};

	for (size_t i = 0; i < sizeof(links) / sizeof(links[0]); i++)
		if (list_is_linked(links[i]))
			list_remove(links[i]);
	free(ch->writer);
	ch->writer = NULL;
}

int blk_check(const struct blk_channel *ch, const struct blk_request *req)
{
	if (req->op == BLK_FLUSH)
		return 0;
	if (ch->blk->cfg.read_only && req->op != BLK_READ && req->op != BLK_EXTENTS)
		return -EROFS;
	if (req->offset > ch->size || req->len > ch->size - req->offset)
		return -ERANGE;
	return req->op == BLK_EXTENTS && !req->len ? -EINVAL : 0;
}

void blk_start(struct blk_channel *ch, struct blk_request *req)
{
	XBD_ASSERT(!blk_check(ch, req));
	req->channel = ch;
	req->result = 0;
	req->outstanding = 0;
	req->link = (struct list_node){0};
	list_init(&req->parts);
	req->next = req->offset;
	req->end = req->offset + req->len;
	if (req->op == BLK_TRIM) {
		req->next = (req->next + BLK_BLOCK_MASK) & ~BLK_BLOCK_MASK;
		req->end &= ~BLK_BLOCK_MASK;
	}
	req->empty = req->op == BLK_FLUSH || req->next >= req->end;
	if (req->empty)
		req->next = req->end;
	req->streams = true;
	req->cancelled = req->counted = false;
}

void blk_submit(struct blk_channel *ch, struct blk_request *req)
{
	blk_start(ch, req);
	req->streams = false;
	req->begin_ns = blk_now(ch->blk);
	req->data = (struct blk_iov_cursor){req->iov, 0};
	if (req->op == BLK_EXTENTS) {
		blk_extents_start(req);
		list_append(&ch->queries, &req->link);
		if (LIST_FIRST(struct blk_request, &ch->queries, link) == req)
			(void)blk_extents_step(req);
	} else if (!list_is_empty(&ch->queue) || !blk_issue(req)) {
		list_append(&ch->queue, &req->link);
	}
}

static void drop_parts(struct blk_request *req)
{
	struct blk_part *part;

	while ((part = blk_take_part(req, BLK_ANY_OFFSET)))
		blk_part_put(part);
	if (req->op == BLK_EXTENTS)
		blk_extents_drop_runs(req->list);
}

void blk_cancel(struct blk_request *req)
{
	req->cancelled = true;
	req->next = req->end;
	if (list_is_linked(&req->link)) {
		list_remove(&req->link);
		blk_schedule(req->channel);
	}
	drop_parts(req);
}

/* A proof takes one round trip and a rival's pause is short, so the first retries come early. */
static uint64_t next_probe_ns(const struct blk_channel *ch)
{
	uint64_t now_ns = blk_now(ch->blk);
	uint64_t since_ns = ch->is_doubted ? ch->unconfirmed_ns : ch->contends_ns;

	return now_ns +
	       (since_ns ? min_u64(RETRY_MIN_NS + (now_ns - since_ns) / 8, RETRY_NS) : RETRY_NS);
}

static void run_channel(struct blk_channel *ch)
{
	struct blk_request *req;

	if (!list_is_empty(&ch->held))
		blk_run_held(ch);
	while ((req = LIST_FIRST(struct blk_request, &ch->queries, link)) && !req->outstanding &&
	       blk_extents_step(req)) {
		list_remove(&req->link);
		drop_parts(req);
		blk_complete(req);
	}
	/* After an error, the rest of a request is useless. */
	while ((req = LIST_FIRST(struct blk_request, &ch->queue, link)) &&
	       (req->result || blk_issue(req))) {
		list_remove(&req->link);
		req->next = req->end;
		if (!req->outstanding)
			blk_complete(req);
	}
	if (!list_is_empty(&ch->held))
		ch->blk->retry_at = min_u64(ch->blk->retry_at, next_probe_ns(ch));
}

static void trim_memory(struct blk *b)
{
	blk_pool_trim(&b->pool);
	if (b->pool.touched_bytes)
		return;
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		if (ch->ops->trim)
			ch->ops->trim(ch);
}

static void run_timers(struct blk *b, uint64_t now_ns)
{
	if (now_ns >= b->retry_at) {
		b->retry_at = UINT64_MAX;
		b->pool.freed |= b->pool.refused;
		b->pool.refused = false;
		LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
			blk_channel_recheck(ch);
		blk_expire_paths(b);
	}
	if (now_ns >= b->trim_at) {
		b->trim_at = UINT64_MAX;
		trim_memory(b);
	}
}

static void wake_waiters(struct blk *b)
{
	struct blk_share *share;

	b->pool.freed = false;
	while ((share = blk_pool_next_waiter(&b->pool)))
		blk_wake_channel(container_of(share, struct blk_channel, share));
}

void blk_run(struct blk *b)
{
	uint64_t now_ns = blk_now(b);

	run_timers(b, now_ns);
	while (b->pool.freed || !list_is_empty(&b->ready)) {
		struct blk_channel *ch = LIST_FIRST(struct blk_channel, &b->ready, ready_link);

		if (ch) {
			list_remove(&ch->ready_link);
			run_channel(ch);
		} else {
			wake_waiters(b);
		}
	}
	if (!list_is_empty(&b->limiter.delayed))
		blk_limit_run(b);
	if (!list_is_empty(&b->run))
		blk_merge_run(b);
	if (b->pool.refused && b->retry_at == UINT64_MAX)
		b->retry_at = now_ns + RETRY_NS;
	if (b->pool.touched_bytes && b->trim_at == UINT64_MAX)
		b->trim_at = now_ns + TRIM_NS;
}

static uint64_t first_begin_ns(const struct list *requests, uint64_t since)
{
	const struct blk_request *req = LIST_FIRST(struct blk_request, requests, link);

	return req ? min_u64(req->begin_ns, since) : since;
}

static uint64_t waiting_since(const struct blk *b, const struct blk_part *part)
{
	const struct blk_request *req = part->request;

	return req->streams || req->begin_ns <= b->limiter.admitted_at ? part->begin_ns
								       : req->begin_ns;
}

/* A standby reports its waiting clients by itself, but an owner may hold writes too. */
static uint64_t first_held_ns(const struct blk_channel *ch, uint64_t since)
{
	const struct blk_part *part = LIST_FIRST(struct blk_part, &ch->held, link);

	if (ch->blk->holds || !ch->blk->holds_changes || !blk_is_waiting(ch))
		return since;
	return min_u64(since, waiting_since(ch->blk, part));
}

uint64_t blk_oldest_ns(const struct blk *b, uint64_t now_ns)
{
	uint64_t since = now_ns;

	if (!b->pool.mem)
		return 0;
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		since = first_begin_ns(&ch->queries, first_begin_ns(&ch->queue, since));
	if (!list_is_empty(&b->limiter.delayed)) /* delayed parts have the buffers */
		since = now_ns;
	since = max_u64(since, b->limiter.admitted_at);
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		since = first_held_ns(ch, since);
	for (const struct blk_pool_class *c = b->pool.class; c < b->pool.class + BLK_CLASSES; c++)
		for (const struct blk_part *p = c->parts; p < c->parts + c->made; p++)
			if (p->in_flight)
				since = min_u64(since, waiting_since(b, p));
	return now_ns - since;
}

bool blk_has_work(const struct blk *b)
{
	return b->pool.freed || !list_is_empty(&b->ready) || blk_merge_is_due(b);
}

uint64_t blk_deadline(const struct blk *b)
{
	if (blk_has_work(b))
		return 0;
	return min_u64(min_u64(b->retry_at, b->trim_at),
		       min_u64(b->turns.resume_at, blk_limit_deadline(b)));
}
