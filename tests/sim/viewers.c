/* SPDX-License-Identifier: BSD-2-Clause */
/* The real reader on a host: for a snapshot that is read, or for an owner's base. */
#include <string.h>

#include "base/assert.h"
#include "lanes.h"
#include "mishap.h"
#include "snapshots.h"
#include "engine/core/run.h"

#define LAYERS_MAX (2 * VIEW_VOLUMES_MAX)

struct plan {
	struct view_config cfg;
	struct view_shard shard[2][SHARDS_MAX];
	struct view_snapshot layer[LAYERS_MAX];
	uint64_t cut[LAYERS_MAX][SHARDS_MAX], upto[LAYERS_MAX][SHARDS_MAX];
};

/* What the catalogue says now. A node's number is that of its host. */
static struct view_volume look_up_volume(const struct sim *s, bool is_parent,
					 struct view_shard *shards)
{
	unsigned nodes = s->play ? (1u << s->opt.n) - 1 : s->members | s->joining;

	if (is_parent)
		nodes = s->history->parent_nodes;
	for (unsigned k = 0; k < s->opt.shards; k++) {
		shards[k].id = s->shard_id[is_parent ? SHARDS_MAX + k : k];
		for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
			shards[k].node[i] = nodes >> i & 1 ? i : XBD_SLOT_NONE;
	}
	return (struct view_volume){is_parent ? s->history->base.volume : s->rec.volume,
				    XBD_RANGE_BLOCKS, s->opt.shards, shards};
}

static void plan_chain(struct plan *p, const struct snapshot *snap)
{
	for (; snap; snap = snap->base) {
		uint32_t i = p->cfg.nsnapshots++;

		XBD_ASSERT(i < LAYERS_MAX && snap->exists_at);
		p->layer[i] = (struct view_snapshot){
			.id = snap->id,
			.size = snap->size,
			.volume = snap->is_of_parent,
			.nshards = snap->nshards,
			.base = snap->base ? i + 1 : VIEW_NO_BASE,
			.cut = memcpy(p->cut[i], snap->cut, sizeof(snap->cut)),
			.upto = memcpy(p->upto[i], snap->upto, sizeof(snap->upto))};
	}
}

static void on_send(void *ctx, uint32_t node, const struct xbd_send *m)
{
	struct host *h = ctx;

	if (h->id == HOST_READER || !host_dies(h))
		network_send(h->sim, h->id, 1ull << h->sim->at[node], m);
}

static void on_decrypt(void *ctx, uint64_t block, uint8_t *data)
{
	cohost_crypt(ctx, false, block, data, data);
}

static void on_look_up(void *ctx)
{
	((struct host *)ctx)->must_look_up = true;
}

uint16_t viewers_open(struct host *h, const struct snapshot *snap, const struct snapshot *older)
{
	struct sim *s = h->sim;
	struct view_effects effects = {.send = on_send, .look_up = on_look_up, .wake = lanes_wake};
	struct co_lane *lane = s->lanes && h->id != HOST_READER ? lanes_find(h) : NULL;
	struct plan p = {.cfg.seed = prng_next(&s->history->prng)};
	uint16_t index;

	if (s->opt.encrypt && h->id == HOST_READER)
		effects.decrypt = on_decrypt;
	p.cfg.snapshot = p.layer;
	p.cfg.all_reads = lane ? co_lane_all_reads(lane) : NULL;
	p.cfg.cache_regions = 1 + (uint32_t)(p.cfg.seed % 4);
	p.cfg.nvolumes = 1 + s->history->is_clone;
	for (unsigned i = 0; i < p.cfg.nvolumes; i++)
		p.cfg.volume[i] = look_up_volume(s, i, p.shard[i]);
	plan_chain(&p, snap);
	index = (uint16_t)p.cfg.nsnapshots;
	plan_chain(&p, older);
	XBD_ASSERT(!h->view);
	h->view = view_new(&p.cfg, &effects, h);
	XBD_ASSERT(h->view);
	for (uint32_t node = 0; node < HOST_WITNESS; node++) {
		view_set_local(h->view, node, s->opt.local >> node & 1);
		if (lane)
			view_set_window(h->view, node, co_lane_reads(lane, lanes_peer(h, node)));
	}
	return index;
}

void viewers_close(struct host *h)
{
	view_free(h->view);
	h->view = NULL;
	h->must_look_up = false;
}

bool viewers_receive(struct host *h, uint8_t from, const struct xbd_msg *m)
{
	if (!h->sim->history || !view_is_reply(&m->h))
		return h->id == HOST_READER;
	for (uint32_t i = 0; h->view && i <= m->more; i++) {
		struct xbd_msg one = run_fragment(m, i);

		view_receive(h->view, host_now(h), cohost_node_number(h, from), &one);
	}
	return true;
}

void viewers_turn(struct host *h)
{
	if (!h->view)
		return;
	if (h->must_look_up) {
		struct view_shard shards[SHARDS_MAX];
		struct view_volume volume = look_up_volume(h->sim, false, shards);

		h->must_look_up = false;
		view_move(h->view, &volume);
	}
	view_tick(h->view, host_now(h));
}

uint64_t viewers_deadline(const struct host *h)
{
	if (!h->view)
		return UINT64_MAX;
	return h->must_look_up ? 0 : view_deadline(h->view);
}
