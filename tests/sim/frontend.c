/* SPDX-License-Identifier: BSD-2-Clause */
#include "frontend.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "engine/coordinator/state/state.h"
#include "engine/health/diagnose.h"
#include "lanes.h"

#define POOL_BYTES	 (48u << 20)
#define SMALL_POOL_BYTES (2u << 20)
#define CACHED		 (COS_MAX * LANE_VOLUMES_MAX)

/* Memory is kept from seed to seed: page faults would cost more than the rest. */
static struct {
	void *at;
	bool used;
} cache[CACHED];

static void *reserve_pages(size_t bytes)
{
	unsigned i = 0;

	while (i < CACHED && cache[i].used)
		i++;
	XBD_ASSERT(i < CACHED && bytes <= 2 * POOL_BYTES);
	if (!cache[i].at)
		cache[i].at = aligned_alloc(XBD_BLOCK_SIZE, 2 * POOL_BYTES);
	cache[i].used = true;
	return cache[i].at;
}

static bool commit_pages(void *at, size_t bytes)
{
	return true;
}

static void discard_pages(void *at, size_t bytes)
{
	memset(at, 0xdd, bytes);
}

static void release_pages(void *at, size_t bytes)
{
	for (unsigned i = 0; i < CACHED; i++)
		cache[i].used &= cache[i].at != at;
}

static const struct page_ops pages = {reserve_pages, commit_pages, discard_pages, release_pages};

static bool is_overtaken(const struct sim *s, const struct sim_channel *c)
{
	for (unsigned i = HOST_CO0; c->left_at && i < HOSTS_MAX; i++)
		if (s->host[i].written_at >= c->left_at)
			return true;
	return false;
}

static void submit_part(void *ctx, struct co_req *req)
{
	struct front *f = ctx;
	struct host *h = f->h;
	struct blk_part *part = container_of(req, struct blk_part, req);
	struct sim_channel *c = container_of(part->request->channel, struct sim_channel, ch);
	bool changes = req->kind == CO_WRITE || req->kind == CO_TRIM || req->kind == CO_ZERO;

	if (changes && c->is_path && is_overtaken(h->sim, c))
		sim_fail(h->sim, "host %u makes a write that its client has given up", h->id);
	if (c->left_held)
		sim_fail(h->sim, "host %u resumes a request of a client that has left", h->id);
	if (changes && c->wrote_at && c->wrote_at < f->foreign_write_at)
		sim_fail(h->sim, "an old writer on host %u writes after another host has", h->id);
	/* Unlike real clients, these do not wait until all shards are open. */
	if (changes && !c->wrote_at && f->handover.role != HANDOVER_OPENING)
		c->wrote_at = h->sim->now;
	co_submit(h->co, host_now(h), req);
	host_touch(h);
}

static void copy_extents(const struct front_request *q)
{
	uint8_t *state = q->r->buf;

	memset(state, 0, q->r->len / XBD_BLOCK_SIZE);
	for (const struct blk_extent *e = q->extents; e < q->extents + q->list.count; e++) {
		memset(state, e->flags & BLK_EXTENT_ZERO ? CO_MAP_ZERO : 0,
		       e->len / XBD_BLOCK_SIZE);
		state += e->len / XBD_BLOCK_SIZE;
	}
}

static void handle_completion(struct blk_request *req)
{
	struct front_request *q = container_of(req, struct front_request, req);
	struct co_req *r = q->r;

	if (req->op == BLK_EXTENTS && !req->result)
		copy_extents(q);
	q->r = NULL;
	r->res = req->result == -ESHUTDOWN ? -XBD_EFENCED : req->result;
	r->done(r);
}

/* As over TCP, it takes a while until a client is known to have left. */
static enum blk_presence probe_client(struct blk_channel *ch)
{
	const struct sim_channel *c = container_of(ch, struct sim_channel, ch);
	const struct front *f = ch->ctx;

	if (!c->left_at)
		return BLK_PRESENT;
	return f->h->sim->now < c->left_at + 1000 * MS ? BLK_UNCONFIRMED : BLK_GONE;
}

static const struct blk_channel_ops channel_ops = {.done = handle_completion,
						   .probe = probe_client};

void front_note_departure(struct host *h, struct sim_channel *c)
{
	c->left_at = h->sim->now;
	c->left_held = !list_is_empty(&c->ch.held);
	blk_channel_recheck(&c->ch);
	host_touch(h);
}

void front_note_write(struct host *h, uint64_t issued_at)
{
	h->written_at = max_u64(h->written_at, issued_at);
	h->written_epoch = h->co->shards[0].epoch;
}

static bool has_requests(const struct sim_channel *c)
{
	return c->ch.outstanding || !list_is_empty(&c->ch.queue) || !list_is_empty(&c->ch.queries);
}

void front_reconnect(struct host *h)
{
	struct front *f = h->front;

	for (struct sim_channel *c = f->channel; c < f->channel + FRONT_CHANNELS; c++) {
		if (c == f->current || (c->ch.blk && has_requests(c)))
			continue;
		if (f->current)
			front_note_departure(h, f->current);
		blk_channel_close(&c->ch);
		*c = (struct sim_channel){.ch = c->ch};
		blk_channel_open(&c->ch, &f->blk, &channel_ops, NULL, f);
		f->current = c;
		return;
	}
}

static void wake_path(struct blk_channel *ch)
{
	host_touch(((struct front *)ch->ctx)->h);
}

void front_add_path(struct host *h, const char *client, bool is_shared)
{
	static const struct blk_channel_ops ops = {.done = handle_completion, .wake = wake_path};
	struct front *f = h->front;
	struct sim_channel *c = f->path;

	while (c->is_path)
		c++;
	XBD_ASSERT(c < f->path + FRONT_CHANNELS);
	snprintf(c->path.client, sizeof(c->path.client), "%s", client);
	c->path.is_shared = is_shared;
	c->is_path = true;
	blk_path_open(&c->path, &f->blk, &ops, NULL, f, host_now(h) + KEEP_ALIVE_NS);
	blk_path_set_ready(&c->path, host_now(h) + KEEP_ALIVE_NS);
	f->current = c;
	host_touch(h);
}

static void keep_paths_alive(struct front *f)
{
	for (struct sim_channel *c = f->path; c < f->path + FRONT_CHANNELS && c->is_path; c++) {
		if (!c->left_at)
			blk_path_renew(&c->path, f->now_ns + KEEP_ALIVE_NS);
		if (c->path.state == BLK_PATH_DEAD && !has_requests(c))
			blk_path_close(&c->path);
	}
}

static bool has_device(void *ctx)
{
	const struct host *h = ctx;

	return h->sim->play && h->sim->lines.at[h->id - HOST_CO0].is_mapped;
}

static bool has_shared_device(void *ctx)
{
	const struct host *h = ctx;

	return h->sim->play && h->sim->lines.at[h->id - HOST_CO0].has_guest;
}

/* The last phase needs an owner that stays, and each handover uses up an instance. */
static bool is_pinned(void *ctx)
{
	const struct sim *s = ((struct host *)ctx)->sim;

	return s->liveness || s->instances >= INSTANCES_MAX / 2 || has_device(ctx);
}

static void init_handover(struct host *h)
{
	const struct handover_hooks hooks = {.is_pinned = is_pinned,
					     .has_device = has_device,
					     .has_shared_device = has_shared_device,
					     .ctx = h};

	handover_init(&h->front->handover, &h->front->blk, &hooks, false);
}

void front_start(struct host *h, uint64_t size, const struct co_standby_config *standby)
{
	struct sim *s = h->sim;
	struct front *f = h->front ? h->front : arena_get(&s->arena, sizeof(*f));
	const struct blk_config cfg = {
		.size = s->play ? 1ull << 40 : size, /* a script may let it grow */
		.direct_reads = s->seed % 2,
		.channels_max = FRONT_CHANNELS,
		.mem_bytes = s->opt.nbd || s->opt.few_buffers ? SMALL_POOL_BYTES : POOL_BYTES,
		.pages = &pages,
		.now_ns = &f->now_ns,
		.submit = submit_part,
		.ctx = f,
	};

	memset(f, 0, offsetof(struct front, request));
	for (unsigned i = 0; i < FRONT_REQUESTS; i++)
		f->request[i].r = NULL;
	h->front = f;
	f->h = h;
	f->now_ns = host_now(h);
	XBD_ASSERT(blk_init(&f->blk, &cfg) == 0);
	blk_set_limits(&f->blk, &(struct rate_limits){.iops = s->play ? 0 : s->opt.max_iops});
	f->blk.history.volume.b[0] = 1;
	init_handover(h);
	if (standby) {
		f->terms = (struct handover_terms){.rank = standby->rank,
						   .silence_ms = standby->silence_ms,
						   .may_ask = standby->may_ask};
		f->wishes.only_watches = standby->only_watches;
	}
	front_reconnect(h);
}

bool front_can_park(struct host *h)
{
	struct front *f = h->front;

	for (const struct sim_channel *c = f->channel; c < f->channel + FRONT_CHANNELS; c++)
		if (c->ch.blk && has_requests(c))
			return false;
	return !h->dies && !h->nbd && !h->inflight && f->blk.holds_when_fenced && !is_pinned(h) &&
	       f->handover.role != HANDOVER_OPENING && !f->handover.device;
}

void front_adopt(struct host *h)
{
	struct front *f = h->front;
	struct handover old = f->handover;

	init_handover(h);
	f->terms.may_ask = true;
	for (struct sim_channel *c = f->channel; c < f->channel + FRONT_CHANNELS; c++)
		if (c->ch.blk && c->ch.wrote)
			blk_channel_adopt_writer(&c->ch, c->ch.writer ?: old.own);
	handover_free(&old);
}

void front_resize(struct host *h, uint64_t size)
{
	h->front->blk.cfg.size = size;
	for (struct sim_channel *c = h->front->channel; c < h->front->channel + FRONT_CHANNELS; c++)
		if (c->ch.blk)
			(void)blk_channel_resize(&c->ch);
}

void front_stop(struct host *h)
{
	if (!h->front)
		return;
	for (unsigned i = 0; i < FRONT_CHANNELS; i++) {
		free(h->front->channel[i].ch.writer);
		h->front->channel[i].ch.writer = NULL;
	}
	handover_free(&h->front->handover);
	blk_free(&h->front->blk);
}

bool front_keeps_space(const struct sim *s, const struct co_req *r)
{
	return r->kind == CO_ZERO && s->opt.allocate && (r->offset + r->len) / XBD_BLOCK_SIZE % 2;
}

void front_submit(struct host *h, struct co_req *r)
{
	struct front *f = h->front;
	struct sim *s = h->sim;
	struct front_request *q = f->request;
	uint8_t *data = r->buf ? r->buf + r->offset % XBD_BLOCK_SIZE : NULL;
	size_t first =
		data && prng_percent(&s->fronts, 30) ? prng_below(&s->fronts, r->len) : r->len;

	if (f->current && f->current->is_path && !s->liveness) {
		if (f->current->path.state != BLK_PATH_ACTIVE) {
			r->res = -XBD_EFENCED;
			r->done(r);
			return;
		}
	} else if (!f->current || f->current->is_path || f->current->ch.fenced ||
		   (s->faulty && s->opt.standby && prng_percent(&s->fronts, 2))) {
		front_reconnect(h);
	}
	while (q->r)
		q++;
	XBD_ASSERT(q < f->request + FRONT_REQUESTS);
	q->r = r;
	q->submitted_at = h->sim->now;
	q->iov[0] = (struct iovec){data, first};
	q->iov[1] = (struct iovec){r->kind <= CO_WRITE ? data + first : NULL, r->len - first};
	q->list = (struct blk_extent_list){.extents = q->extents, .max = XBD_OP_BLOCKS};
	q->req = (struct blk_request){.op = (enum blk_op)r->kind,
				      .flags = front_keeps_space(s, r) ? BLK_KEEP_SPACE : 0,
				      .offset = r->offset,
				      .len = r->len,
				      .iov = q->iov,
				      .list = &q->list};
	f->now_ns = host_now(h);
	blk_submit(&f->current->ch, &q->req);
}

enum handover_event front_run(struct host *h)
{
	struct front *f = h->front;
	enum handover_event event;

	f->now_ns = host_now(h);
	keep_paths_alive(f);
	blk_run(&f->blk);
	if (h->dies)
		return HANDOVER_NOTHING;
	do
		event = handover_step(&f->handover, h->co, &f->wishes);
	while (event == HANDOVER_ABANDONED && !h->dies);
	lines_follow_device(h, event);
	/* A host that was paused may finish opening an epoch that has ended: stores fence it. */
	for (unsigned i = HOST_CO0; event == HANDOVER_ACQUIRED && i < HOSTS_MAX; i++)
		if (i != h->id && h->sim->host[i].written_epoch <= h->co->shards[0].epoch)
			f->foreign_write_at =
				max_u64(f->foreign_write_at, h->sim->host[i].written_at);
	return event;
}

void front_check_status(struct host *h)
{
	struct front *f = h->front;
	struct sim *s = h->sim;

	/* An export that is stalled or does not serve is not healthy in any case. */
	if (h->paused_until > s->now || f->handover.role != HANDOVER_SERVING ||
	    !co_is_serving(h->co))
		f->unwell_at = s->now;
	if (s->now < f->unwell_at + 5000 * MS)
		return;
	for (struct front_request *q = f->request; q < f->request + FRONT_REQUESTS; q++) {
		if (!q->r || s->now < q->submitted_at + 5000 * MS ||
		    container_of(q->req.channel, struct sim_channel, ch)->left_at)
			continue;
		if (blk_oldest_ns(&f->blk, host_now(h)) < BLOCKED_MS * MS)
			sim_fail(s,
				 "a client of host %u has waited 5 s, and the status does not show "
				 "it",
				 h->id);
		f->unwell_at = s->now;
	}
}

bool front_is_idle(const struct host *h)
{
	const struct blk_pool *p = &h->front->blk.pool;

	for (unsigned i = 0; i < BLK_CLASSES; i++)
		if (p->class[i].nfree != p->class[i].limit)
			return false;
	return true;
}
