/* SPDX-License-Identifier: BSD-2-Clause */
/* History in the real store. Its shadow has only the cuts: the views are listed for cuts.c. */
#include "base/assert.h"
#include "rstore.h"
#include "snapshots.h"

#define CUTS_MAX 256u

struct listing {
	struct store_op op;
	struct store *st;
	unsigned shard;
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
};

static bool is_whole_now(const struct store *st, uint32_t id, uint64_t ver)
{
	struct xbd_cut cut;

	return store_list_cuts(st, id, ver, &cut, 1) && cut.ver == ver &&
	       cut.flags & XBD_CUT_F_WHOLE;
}

static void compare_listing(struct store_op *op)
{
	struct listing *l = (struct listing *)op;

	if (op->res || !is_whole_now(l->st, op->shard, op->cut))
		return;
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
		cuts_note_view(l->st->disk, l->shard, op->cut, op->block + i, &l->list[i]);
}

static void list_view(struct store *st, unsigned shard, uint64_t cut)
{
	struct sim *s = st->sim;
	uint32_t first = shard ? 0 : s->first_block / XBD_REGION_BLOCKS;

	for (uint32_t r = first; r < st->disk->shard[shard].nregions; r++) {
		struct listing *l = arena_get(&s->arena, sizeof(*l));

		l->st = st;
		l->shard = shard;
		l->op = (struct store_op){.kind = STORE_LIST,
					  .count = XBD_REGION_BLOCKS,
					  .shard = s->shard_id[shard],
					  .block = r * XBD_REGION_BLOCKS,
					  .cut = cut,
					  .list = l->list,
					  .done = compare_listing};
		real_store_submit(st->real, &l->op);
	}
	host_touch(st->host);
}

void rstore_learn_cuts(struct store *st, unsigned shard)
{
	struct mshard *sh = &st->disk->shard[shard];
	struct xbd_cut now[CUTS_MAX];
	bool is_new[CUTS_MAX];
	size_t n;

	if (!st->sim->history)
		return;
	n = store_list_cuts(st, st->sim->shard_id[shard], 0, now, CUTS_MAX);
	XBD_ASSERT(n < CUTS_MAX);
	for (size_t i = 0; i < n; i++) {
		const struct xbd_cut *was = mhistory_find_cut(sh, now[i].ver);

		is_new[i] = now[i].flags & ~(was ? was->flags : 0) & XBD_CUT_F_WHOLE;
	}
	if (!sh->cut) {
		sh->cuts_max = CUTS_MAX;
		sh->cut = arena_get(&st->sim->arena, sizeof(now));
	}
	sh->ncuts = (uint32_t)n;
	for (size_t i = 0; i < n; i++)
		sh->cut[i] = now[i];
	cuts_note_list(st->disk, shard);
	for (size_t i = 0; i < n; i++)
		if (is_new[i])
			list_view(st, shard, now[i].ver);
}

void rstore_check_views(struct sim *s)
{
	for (struct host *h = s->host; h < s->host + NODES_MAX; h++)
		for (unsigned k = 0; h->rep && h->store->real && k < s->opt.shards; k++) {
			h->disk->shard[k].ncuts = 0;
			rstore_learn_cuts(h->store, k);
		}
}
