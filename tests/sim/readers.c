/* SPDX-License-Identifier: BSD-2-Clause */
/* A host without any epoch reads snapshots with the real reader, one snapshot at a time. */
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "mishap.h"
#include "snapshots.h"

#define LAYERS_MAX (2 * VIEW_VOLUMES_MAX)

enum reader_step { READ_DATA, READ_MAP, READ_CHANGES, READ_END };

struct reader {
	struct sim *sim;
	struct view *view; /* NULL = idle */
	struct snapshot *snap;
	const struct snapshot *older;
	uint16_t older_index;
	uint64_t since;
	enum reader_step step;
	uint32_t next, pending; /* the next block to ask for; requests */
	bool has_failed, must_look_up;
	struct co_req *req; /* one for each chunk */
	uint8_t *data;
	struct co_run run[CO_RUNS];
};

struct plan {
	struct view_config cfg;
	struct view_shard shard[SHARDS_MAX];
	struct view_snapshot layer[LAYERS_MAX];
	uint64_t cut[LAYERS_MAX][SHARDS_MAX], upto[LAYERS_MAX][SHARDS_MAX];
};

void readers_init(struct sim *s)
{
	struct reader *r = s->history->reader = arena_zero(&s->arena, sizeof(*r));
	uint8_t *mem = arena_get(&s->arena, (s->opt.blocks + 1) * (size_t)XBD_BLOCK_SIZE);

	r->sim = s;
	r->data = mem + -(uintptr_t)mem % XBD_BLOCK_SIZE;
	r->req = arena_get(&s->arena, (s->opt.blocks / XBD_OP_BLOCKS + 2) * sizeof(*r->req));
}

/* What the catalogue says now. A node's number is that of its host. */
static struct view_volume look_up_volume(const struct sim *s, struct view_shard *shards)
{
	for (unsigned k = 0; k < s->opt.shards; k++) {
		shards[k].id = s->shard_id[k];
		for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
			shards[k].node[i] =
				(s->play ? i < s->opt.n : (s->members | s->joining) >> i & 1)
					? i
					: XBD_SLOT_NONE;
	}
	return (struct view_volume){s->rec.volume, XBD_RANGE_BLOCKS, s->opt.shards, shards};
}

static void plan_chain(struct plan *p, const struct snapshot *snap)
{
	for (; snap; snap = snap->base) {
		uint32_t i = p->cfg.nsnapshots++;

		XBD_ASSERT(i < LAYERS_MAX);
		p->layer[i] = (struct view_snapshot){
			.id = snap->id,
			.size = snap->size,
			.nshards = snap->nshards,
			.base = snap->base ? i + 1 : VIEW_NO_BASE,
			.cut = memcpy(p->cut[i], snap->cut, sizeof(snap->cut)),
			.upto = memcpy(p->upto[i], snap->upto, sizeof(snap->upto))};
	}
}

static void on_send(void *ctx, uint32_t node, const struct xbd_send *m)
{
	struct reader *r = ctx;

	network_send(r->sim, HOST_READER, 1ull << r->sim->at[node], m);
}

static void on_decrypt(void *ctx, uint64_t block, uint8_t *data)
{
	cohost_crypt(NULL, false, block, data, data);
}

static void on_look_up(void *ctx)
{
	((struct reader *)ctx)->must_look_up = true;
}

static bool is_zero(const struct reader *r, uint32_t block)
{
	static const uint32_t zeroes[CELLS_MAX];

	return !memcmp(r->snap->content->block[block].id, zeroes, sizeof(zeroes));
}

static bool has_same_version(const struct reader *r, uint32_t block)
{
	unsigned k = block >= r->sim->chk.boundary;
	const struct xbd_list_entry *a = cuts_find_entry(r->sim, k, r->snap->cut[k], block);
	const struct xbd_list_entry *b = cuts_find_entry(r->sim, k, r->older->cut[k], block);

	return a && b && a->ver == b->ver && !r->snap->base && !r->older->base;
}

static void check_state(struct reader *r, uint32_t block, uint32_t state)
{
	bool is_changed = state & CO_MAP_CHANGED;

	if (state & CO_MAP_ZERO && !is_zero(r, block))
		sim_fail(r->sim, "snapshot %s: block %u has data, and is called zero",
			 r->snap->name, block);
	if (r->step != READ_CHANGES)
		return;
	if (!is_changed && checker_snapshots_differ(r->snap->content, r->older->content, block))
		sim_fail(r->sim, "block %u is missing in the changes from snapshot %s to %s", block,
			 r->older->name, r->snap->name);
	if (is_changed && has_same_version(r, block))
		sim_fail(r->sim, "block %u has not changed from snapshot %s to %s, and is listed",
			 block, r->older->name, r->snap->name);
}

static void check_runs(struct reader *r)
{
	for (const struct co_run *run = r->run; run < r->run + CO_RUNS && run->blocks; run++)
		for (uint32_t i = 0; i < run->blocks && r->next < r->sim->opt.blocks; i++)
			check_state(r, r->next++, run->state);
}

/* Damage may be all that a reader finds while the stores with a good copy are away. */
static void check_error(struct reader *r, int res)
{
	struct sim *s = r->sim;
	bool is_damaged = s->total.corruptions || s->total.losses || s->opt.fail_ms || s->opt.eio;

	r->has_failed = true;
	if (r->snap->doomed_at || (r->older && r->older->doomed_at))
		return;
	if (s->history->stage ||
	    !(res == -EIO ? is_damaged : res == -ENODATA && s->scenario != SC_calm))
		sim_fail(s, "a read of snapshot %s failed with %d", r->snap->name, res);
}

static void on_done(struct co_req *req)
{
	struct reader *r = req->owner;
	struct sim *s = r->sim;
	uint32_t block = (uint32_t)(req->offset / XBD_BLOCK_SIZE) - s->first_block;

	TRACE(s, "reader of %s: step %u, block %u: %d", r->snap->name, r->step, block, req->res);
	r->pending--;
	if (req->res)
		check_error(r, req->res);
	else if (req->kind == CO_EXTENTS)
		check_runs(r);
	for (uint32_t i = 0; !req->res && req->kind != CO_EXTENTS && i < req->len / XBD_BLOCK_SIZE;
	     i++)
		if (req->kind == CO_MAP)
			check_state(r, block + i, req->buf[i]);
		else
			checker_snapshot_read(&s->chk, r->snap->content, block + i,
					      req->buf + (size_t)i * XBD_BLOCK_SIZE);
	co_req_put(req);
}

static void on_release(struct co_req *req)
{
}

static void submit(struct reader *r, struct co_req *req, uint8_t kind, uint32_t count)
{
	*req = (struct co_req){.kind = kind,
			       .refs = 1,
			       .older = r->step == READ_CHANGES ? r->older_index : 0,
			       .offset = (uint64_t)(r->sim->first_block + r->next) * XBD_BLOCK_SIZE,
			       .len = count * XBD_BLOCK_SIZE,
			       .buf = kind == CO_EXTENTS
					      ? (uint8_t *)r->run
					      : r->data + (size_t)r->next * XBD_BLOCK_SIZE,
			       .done = on_done,
			       .release = on_release,
			       .owner = r};
	r->pending++;
	view_submit(r->view, host_now(&r->sim->host[HOST_READER]), req);
}

static void ask_for_rest(struct reader *r)
{
	struct sim *s = r->sim;
	struct co_req *req = r->req;

	if (r->step == READ_CHANGES || (r->step == READ_MAP && (r->next || r->since % 2))) {
		submit(r, req, CO_EXTENTS, s->opt.blocks - r->next);
		return;
	}
	for (uint32_t n; r->next < s->opt.blocks; r->next += n) {
		n = (uint32_t)min_u64(XBD_OP_BLOCKS - (s->first_block + r->next) % XBD_OP_BLOCKS,
				      s->opt.blocks - r->next);
		submit(r, req++, r->step == READ_DATA ? CO_READ : CO_MAP, n);
	}
}

static void continue_reading(struct reader *r)
{
	if (r->next == r->sim->opt.blocks) {
		r->next = 0;
		r->step++;
		r->step += r->step == READ_CHANGES && !r->older;
	}
	if (r->step != READ_END && !r->has_failed) {
		ask_for_rest(r);
		return;
	}
	if (!r->has_failed) {
		r->snap->read_at = r->since;
		r->sim->total.views++;
	}
	readers_stop(r->sim);
}

void readers_begin(struct sim *s, struct snapshot *snap, const struct snapshot *older)
{
	const struct view_effects effects = {on_send, s->opt.encrypt ? on_decrypt : NULL,
					     on_look_up};
	struct host *h = &s->host[HOST_READER];
	struct reader *r = s->history->reader;
	struct plan p = {.cfg = {.nvolumes = 1, .seed = prng_next(&s->history->prng)}};

	readers_stop(s);
	TRACE(s, "reader of %s starts, older: %s", snap->name, older ? older->name : "none");
	r->snap = snap;
	r->older = older && older->cut[0] < snap->cut[0] ? older : NULL;
	r->since = s->now;
	r->step = READ_DATA;
	r->next = r->pending = 0;
	r->has_failed = r->must_look_up = false;
	p.cfg.snapshot = p.layer;
	p.cfg.cache_regions = 1 + (uint32_t)(p.cfg.seed % 4);
	p.cfg.volume[0] = look_up_volume(s, p.shard);
	plan_chain(&p, snap);
	r->older_index = (uint16_t)p.cfg.nsnapshots;
	plan_chain(&p, r->older);
	r->view = view_new(&p.cfg, &effects, r);
	XBD_ASSERT(r->view);
	h->alive = true;
	host_touch(h);
}

static bool is_unread(const struct snapshot *snap)
{
	return snapshot_is_live(snap) && !snap->read_at;
}

static bool was_read(const struct snapshot *snap)
{
	return snapshot_is_live(snap) && snap->read_at;
}

void readers_begin_any(struct sim *s)
{
	struct reader *r = s->history->reader;
	struct snapshot *snap = snapshots_pick(s, is_unread);

	if (r->view && !(r->snap->deleted_at && prng_percent(&s->history->prng, 50)))
		return;
	if (!snap && prng_percent(&s->history->prng, 25))
		snap = snapshots_pick(s, was_read);
	if (snap)
		readers_begin(s, snap, snapshots_pick(s, was_read));
}

void readers_stop(struct sim *s)
{
	struct reader *r = s->history ? s->history->reader : NULL;

	if (!r || !r->view)
		return;
	view_free(r->view);
	r->view = NULL;
	host_stop(&s->host[HOST_READER]);
}

bool readers_are_idle(const struct sim *s)
{
	return !s->history->reader->view;
}

void readers_packet(struct host *h, uint8_t from, const struct xbd_msg *m)
{
	if (view_is_reply(&m->h))
		view_receive(h->sim->history->reader->view, host_now(h),
			     cohost_node_number(h, from), m);
}

void readers_turn(struct host *h)
{
	struct reader *r = h->sim->history->reader;

	if (r->must_look_up) {
		struct view_shard shards[SHARDS_MAX];
		struct view_volume volume = look_up_volume(h->sim, shards);

		r->must_look_up = false;
		view_move(r->view, &volume);
	}
	view_tick(r->view, host_now(h));
	if (!r->pending)
		continue_reading(r);
}

uint64_t readers_deadline(const struct host *h)
{
	const struct reader *r = h->sim->history->reader;

	return r->must_look_up ? 0 : view_deadline(r->view);
}
