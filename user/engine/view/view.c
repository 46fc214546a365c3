/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdlib.h>

#include "base/uuid.h"
#include "engine/view/private.h"

#define CACHE_BYTES (16u << 20)

static bool has_valid_nodes(const struct view_volume *vol)
{
	for (uint32_t i = 0; i < vol->nshards; i++)
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			if (vol->shards[i].node[k] >= VIEW_NODES_MAX &&
			    vol->shards[i].node[k] != XBD_SLOT_NONE)
				return false;
	return true;
}

static bool copy_volume(struct view_volume *to, const struct view_volume *from)
{
	if (!from->nshards || !from->shard_blocks || from->shard_blocks % XBD_REGION_BLOCKS ||
	    !has_valid_nodes(from))
		return false;
	*to = *from;
	to->shards = malloc(from->nshards * sizeof(*to->shards));
	if (to->shards)
		memcpy(to->shards, from->shards, from->nshards * sizeof(*to->shards));
	return to->shards;
}

static bool copy_snapshot(struct view *v, struct view_layer *l, const struct view_snapshot *s)
{
	if (s->volume >= v->nvolumes || (s->base != VIEW_NO_BASE && s->base >= v->nlayers))
		return false;
	l->volume = &v->volume[s->volume];
	l->base = s->base == VIEW_NO_BASE ? NULL : &v->layer[s->base];
	l->blocks = s->size >> XBD_BLOCK_SHIFT;
	l->nshards = s->nshards;
	if (!s->nshards || s->nshards > l->volume->nshards ||
	    l->blocks > (uint64_t)s->nshards * l->volume->shard_blocks)
		return false;
	l->part = calloc(s->nshards, sizeof(*l->part));
	for (uint32_t i = 0; l->part && i < s->nshards; i++)
		l->part[i] = (struct view_part){.cut = s->cut[i], .upto = l->base ? s->upto[i] : 0};
	return l->part;
}

static bool copy_config(struct view *v, const struct view_config *cfg)
{
	if (cfg->nvolumes > VIEW_VOLUMES_MAX || !cfg->nsnapshots || cfg->nsnapshots >= VIEW_EMPTY)
		return false;
	for (; v->nvolumes < cfg->nvolumes; v->nvolumes++)
		if (!copy_volume(&v->volume[v->nvolumes], &cfg->volume[v->nvolumes]))
			return false;
	v->layer = calloc(cfg->nsnapshots, sizeof(*v->layer));
	if (!v->layer)
		return false;
	v->nlayers = cfg->nsnapshots;
	for (uint32_t i = 0; i < v->nlayers; i++)
		if (!copy_snapshot(v, &v->layer[i], &cfg->snapshot[i]))
			return false;
	for (uint32_t i = 0; i < v->nlayers; i++) {
		unsigned depth = 0;

		for (const struct view_layer *l = v->layer[i].base; l; l = l->base)
			if (++depth > XBD_BASES_READ)
				return false;
	}
	return true;
}

static bool init_paths(struct view *v, const struct view_config *cfg)
{
	read_paths_init(&v->paths, RTO_MIN_NS, &v->random, v->effects.wake, v->ctx);
	v->own_windows = calloc(VIEW_NODES_MAX + 1, sizeof(*v->own_windows));
	if (!v->own_windows)
		return false;
	window_bind(&v->paths.share, cfg->all_reads ?: &v->own_windows[VIEW_NODES_MAX]);
	for (uint32_t i = 0; i < VIEW_NODES_MAX; i++)
		view_set_window(v, i, NULL);
	return true;
}

struct view *view_new(const struct view_config *cfg, const struct view_effects *effects, void *ctx)
{
	struct view *v = calloc(1, sizeof(*v));

	if (!v)
		return NULL;
	v->effects = *effects;
	v->ctx = ctx;
	v->timeout_ns = cfg->timeout_ms * NS_MS;
	v->own_serial = v->random = cfg->seed;
	v->serial = cfg->serial ?: &v->own_serial;
	v->timer_at = UINT64_MAX;
	list_init(&v->queries);
	for (unsigned i = 0; i < VIEW_NODES_MAX; i++)
		v->node[i].rtt.rto_ns = 4 * RTO_MIN_NS;
	if (init_paths(v, cfg) && copy_config(v, cfg)) {
		v->ncached = (uint32_t)min_u64(cfg->cache_regions ? cfg->cache_regions
								  : CACHE_BYTES / sizeof(*v->cache),
					       v->layer[0].blocks / XBD_REGION_BLOCKS + 1);
		v->cache = calloc(v->ncached, sizeof(*v->cache));
		v->op = calloc(VIEW_OPS, sizeof(*v->op));
	}
	if (v->cache && v->op)
		return v;
	view_free(v);
	return NULL;
}

void view_free(struct view *v)
{
	if (!v)
		return;
	for (uint32_t i = 0; i < v->nvolumes; i++)
		free(v->volume[i].shards);
	for (uint32_t i = 0; i < v->nlayers; i++)
		free(v->layer[i].part);
	read_paths_unbind(&v->paths);
	free(v->own_windows);
	free(v->layer);
	free(v->cache);
	free(v->op);
	free(v);
}

static void finish(struct view *v, struct co_req *req, int err)
{
	req->res = err;
	v->counters.failures += err != 0;
	if (!err && req->kind == CO_READ) {
		v->counters.reads++;
		v->counters.read_bytes += req->len;
	}
	QUEUE_PUSH(&v->finished, req);
}

/* One query for each snapshot that has some of the blocks. Without `places`, the first has all. */
static void start_reading(struct view *v, struct view_op *op, const struct view_places *places)
{
	struct co_req *req = op->req;
	uint64_t first = req->offset >> XBD_BLOCK_SHIFT;
	uint32_t todo[VIEW_LANES] = {0};

	for (uint32_t i = 0; i < req->count; i++) {
		unsigned at = (first + i) % XBD_REGION_BLOCKS;

		if (places ? places->zero >> at & 1 : first + i >= v->layer[0].blocks) {
			memset(req->buf + (size_t)i * XBD_BLOCK_SIZE, 0, XBD_BLOCK_SIZE);
			req->seq |= bit64(i);
		} else {
			todo[places ? places->depth[at] : 0] |= 1u << i;
		}
	}
	op->phase = OP_READS;
	for (unsigned depth = 0; depth < VIEW_LANES; depth++)
		if (todo[depth])
			query_start(v, op, &op->lane[depth].query, view_descend(v->layer, depth),
				    XBD_T_PEEK, first, todo[depth]);
}

/* READ and MAP. True = the request is complete. */
static bool continue_blocks(struct view *v, struct view_op *op)
{
	struct co_req *req = op->req;
	uint64_t first = req->offset >> XBD_BLOCK_SHIFT;
	uint32_t region = (uint32_t)(first / XBD_REGION_BLOCKS);
	const struct view_places *places = NULL;

	if (op->phase == OP_READS)
		return true;
	if (op->phase == OP_NEW) {
		places = locate_cached(v, region);
		if (!places && (req->kind == CO_MAP || v->layer[0].base)) {
			op->phase = OP_LOCATES;
			locate_begin(v, op->lane, region, NULL);
		}
	}
	if (op->phase == OP_LOCATES) {
		if (!locate_continue(v, op, op->lane))
			return false;
		places = &op->lane[0].newer.places;
	}
	if (req->kind == CO_READ)
		start_reading(v, op, places);
	for (uint32_t i = 0; req->kind == CO_MAP && places && i < req->count; i++)
		req->buf[i] = locate_state(places, (first + i) % XBD_REGION_BLOCKS);
	return !op->pending;
}

static void continue_op(struct view *v, struct view_op *op)
{
	int err = op->err ? op->err : v->error;

	if (!err &&
	    !(op->req->kind == CO_EXTENTS ? extents_continue(v, op) : continue_blocks(v, op)))
		return;
	op->req->seq |= (uint64_t)op->lost << 32;
	finish(v, op->req, !err && op->lost ? -EIO : err);
	op->req = NULL;
	op->next = v->free_ops;
	v->free_ops = op;
	v->ops_used--;
}

static void start_waiting(struct view *v)
{
	while (v->waiting.first && v->ops_used < VIEW_OPS) {
		struct view_op *op = v->free_ops ? v->free_ops : &v->op[v->ops_touched++];

		v->free_ops = v->free_ops ? op->next : NULL;
		v->ops_used++;
		op->req = QUEUE_POP(&v->waiting);
		op->phase = OP_NEW;
		op->err = 0;
		op->lost = 0;
		continue_op(v, op);
	}
}

static bool is_comparable(const struct view_layer *newer, const struct view_layer *older)
{
	const struct view_layer *origin = newer;

	if (older->volume == newer->volume)
		return older->part[0].cut <= newer->part[0].cut;
	while (origin && origin->volume == newer->volume)
		origin = origin->base;
	return origin == older;
}

static int check_request(const struct view *v, const struct co_req *req)
{
	bool is_aligned = (req->offset | req->len) % XBD_BLOCK_SIZE == 0;

	if (req->kind == CO_WRITE || req->kind == CO_TRIM || req->kind == CO_ZERO)
		return -EROFS;
	if (req->kind == CO_FLUSH)
		return v->error;
	if (!req->len || req->in_book || (req->kind != CO_READ && !is_aligned))
		return -EINVAL;
	if (req->kind != CO_EXTENTS)
		return req->offset % CO_CHUNK + req->len > CO_CHUNK ? -EINVAL : 0;
	if (req->older && req->older != VIEW_EMPTY &&
	    (req->older >= v->nlayers || !is_comparable(v->layer, &v->layer[req->older])))
		return -EINVAL;
	return 0;
}

void view_submit(struct view *v, uint64_t now_ns, struct co_req *req)
{
	int err = check_request(v, req);

	req->refs++;
	v->now = max_u64(v->now, now_ns);
	req->start_ns = now_ns;
	req->seq = 0;
	req->count = (uint32_t)((req->offset % XBD_BLOCK_SIZE + req->len + XBD_BLOCK_SIZE - 1) >>
				XBD_BLOCK_SHIFT);
	if (err || req->kind == CO_FLUSH)
		finish(v, req, err);
	else
		QUEUE_PUSH(&v->waiting, req);
}

void view_receive(struct view *v, uint64_t now_ns, uint32_t node, const struct xbd_msg *m)
{
	v->now = max_u64(v->now, now_ns);
	if (node < VIEW_NODES_MAX)
		reply_take(v, node, m);
}

static bool has_work(const struct view *v)
{
	return v->ready.first || v->finished.first || (v->waiting.first && v->ops_used < VIEW_OPS);
}

void view_tick(struct view *v, uint64_t now_ns)
{
	struct view_op *op;

	v->now = max_u64(v->now, now_ns);
	do {
		while ((op = QUEUE_POP(&v->ready)))
			continue_op(v, op);
		start_waiting(v);
		query_run(v);
	} while (v->ready.first);
	for (struct co_req *req = QUEUE_TAKE_ALL(&v->finished), *next; req; req = next) {
		next = req->next;
		req->done(req);
		co_req_put(req);
	}
}

uint64_t view_deadline(const struct view *v)
{
	return has_work(v) ? 0 : min_u64(v->timer_at, v->paths.user.look_at);
}

/* The slots of this shard are other stores from now on. */
static void move_shard(struct view *v, struct view_volume *vol, uint32_t index,
		       const struct view_shard *to)
{
	if (vol->shards[index].id == to->id &&
	    !memcmp(vol->shards[index].node, to->node, sizeof(to->node)))
		return;
	vol->shards[index] = *to;
	for (struct view_layer *l = v->layer; l < v->layer + v->nlayers; l++)
		if (l->volume == vol && index < l->nshards)
			l->part[index] =
				(struct view_part){l->part[index].cut, l->part[index].upto};
	LIST_FOR_EACH (struct view_query, q, &v->queries, link)
		if (query_shard(q) == &vol->shards[index]) {
			memset(q->bad, 0, sizeof(q->bad));
			query_again(v, q);
		}
}

void view_set_local(struct view *v, uint32_t node, bool is_local)
{
	read_paths_set_local(&v->paths, node, is_local);
}

void view_set_window(struct view *v, uint32_t node, struct window *reads)
{
	read_paths_bind(&v->paths, node, reads ?: &v->own_windows[node]);
}

void view_move(struct view *v, const struct view_volume *volume)
{
	for (struct view_volume *vol = v->volume; vol < v->volume + v->nvolumes; vol++)
		if (uuid_equal(&vol->uuid, &volume->uuid) && has_valid_nodes(volume))
			for (uint32_t i = 0; i < vol->nshards && i < volume->nshards; i++)
				move_shard(v, vol, i, &volume->shards[i]);
}

void view_doubt_places(struct view *v, bool are_doubtful)
{
	v->has_doubtful_places = are_doubtful;
}

void view_fail(struct view *v, int err)
{
	v->error = err;
	v->timer_at = 0;
}

bool view_is_idle(const struct view *v)
{
	return !v->ops_used && !v->waiting.first && !v->finished.first;
}

struct view_status view_status(const struct view *v, uint64_t now_ns)
{
	struct view_status s = {.counters = v->counters, .error = v->error};

	if (!s.error && v->is_nowhere)
		s.error = -ENODATA;
	for (unsigned i = 0; i < VIEW_NODES_MAX; i++)
		s.silent_nodes |= v->node[i].is_down || v->node[i].is_stalled ? bit64(i) : 0;
	for (const struct view_op *op = v->op; op < v->op + v->ops_touched; op++)
		if (op->req && now_ns > op->req->start_ns)
			s.oldest_ms = max_u64(s.oldest_ms, (now_ns - op->req->start_ns) / NS_MS);
	return s;
}
