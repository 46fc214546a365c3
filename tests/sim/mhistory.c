/* SPDX-License-Identifier: BSD-2-Clause */
/* History in the model of a store: cuts, and the overwritten versions that they see. */
#include <errno.h>
#include <string.h>

#include "engine/core/rules.h"
#include "mstore.h"

#define WALK_NS	       (200 * MS)
#define CUT_F_VOLATILE 0x100u /* added below versions that were held, and not sealed since */

/* The index of the first cut that is not below `ver`. */
static uint32_t first_cut(const struct mshard *sh, uint64_t ver)
{
	uint32_t i = 0;

	while (i < sh->ncuts && sh->cut[i].ver < ver)
		i++;
	return i;
}

struct xbd_cut *mhistory_find_cut(const struct mshard *sh, uint64_t cut)
{
	uint32_t i = first_cut(sh, cut);

	return i < sh->ncuts && sh->cut[i].ver == cut ? &sh->cut[i] : NULL;
}

bool mhistory_sees(const struct mshard *sh, uint32_t block, uint64_t ver, uint64_t next)
{
	uint32_t i = first_cut(sh, ver);

	return ver && block < XBD_BOOK_AT && i < sh->ncuts && sh->cut[i].ver < next;
}

struct mblock *mhistory_view(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t cut)
{
	struct mblock *b = (struct mblock *)mdisk_block(d, shard, block);

	while (b && cut && block < XBD_BOOK_AT && b->ver > cut)
		b = b->older;
	return b;
}

static struct mblock *insert_older(struct mdisk *d, struct mshard *sh, struct mblock *newer)
{
	struct mblock *b = arena_zero(&d->sim->arena, sizeof(*b));

	b->older = newer->older;
	newer->older = b;
	sh->nkept++;
	return b;
}

static void remove_older(struct mdisk *d, struct mshard *sh, struct mblock *newer)
{
	mblock_free_data(d, newer->older);
	newer->older = newer->older->older;
	sh->nkept--;
}

static void remove_unseen(struct mdisk *d, struct mshard *sh, struct mblock *b)
{
	while (b->older)
		if (mhistory_sees(sh, 0, b->older->ver, b->ver))
			b = b->older;
		else
			remove_older(d, sh, b);
}

/* Version `ver`, which has `next` above it, is about to be removed. */
static void clear_whole(struct mshard *sh, uint64_t ver, uint64_t next)
{
	for (uint32_t i = first_cut(sh, ver); i < sh->ncuts && sh->cut[i].ver < next; i++)
		sh->cut[i].flags &= ~XBD_CUT_F_WHOLE;
}

/* The last of the versions above `ver`; the live one is among them. */
static struct mblock *find_above(struct mblock *b, uint64_t ver)
{
	while (b->older && b->older->ver > ver)
		b = b->older;
	return b;
}

static void lower(struct mdisk *d, struct mshard *sh, struct mblock *b, uint64_t ver)
{
	const struct mblock *below = find_above(b, ver)->older;

	/* Cuts from `ver` on get this version, which only some of them may have had. */
	clear_whole(sh, !ver || (below && below->ver == ver) ? find_above(b, ver)->ver : ver,
		    UINT64_MAX);
	while (b->older && b->older->ver >= ver)
		remove_older(d, sh, b);
}

void mhistory_put(struct mdisk *d, unsigned shard, const struct store_op *op, uint32_t i)
{
	struct mshard *sh = &d->shard[shard];
	uint32_t block = op->block + i;
	struct mblock *b = mdisk_block_make(d, shard, block);

	audit_touch(d->sim, shard, block);
	if (op->ver < b->ver && block < XBD_BOOK_AT) {
		lower(d, sh, b, op->ver);
	} else if (op->kind == STORE_REPAIR && op->ver > b->ver && block < XBD_BOOK_AT) {
		clear_whole(sh, op->ver, UINT64_MAX);
	}
	if (mhistory_sees(sh, block, b->ver, op->ver)) {
		struct mblock was = *b;

		*insert_older(d, sh, b) = was;
		b->data = NULL;
	}
	mblock_set(d, b, op, i);
	remove_unseen(d, sh, b);
}

void mhistory_put_late(struct mdisk *d, unsigned shard, const struct store_op *op, uint32_t i)
{
	struct mshard *sh = &d->shard[shard];
	uint32_t block = op->block + i;
	struct mblock *live = mdisk_block_make(d, shard, block), *above = find_above(live, op->ver);

	if (!XBD_RULE(K3_SIDES) || !mhistory_sees(sh, block, op->ver, above->ver) ||
	    (above->older && above->older->ver == op->ver))
		return;
	audit_touch(d->sim, shard, block);
	mblock_set(d, insert_older(d, sh, above), op, i);
	remove_unseen(d, sh, live);
}

int mhistory_keep(struct mdisk *d, unsigned shard, const struct store_op *op)
{
	struct mshard *sh = &d->shard[shard];
	struct mblock *live = mdisk_block_make(d, shard, op->block), *b = live;

	if (!live || op->block >= XBD_BOOK_AT || op->ver > op->cut)
		return -EINVAL;
	if (live->ver <= op->cut && live->ver != op->ver)
		return -ESTALE;
	audit_touch(d->sim, shard, op->block);
	if (live->ver != op->ver) {
		struct mblock *above = find_above(live, XBD_RULE(K9_BETWEEN) ? op->cut : op->ver);

		for (uint64_t next = above->ver; above->older && above->older->ver > op->ver;) {
			clear_whole(sh, above->older->ver, next);
			next = above->older->ver;
			remove_older(d, sh, above);
		}
		b = above->older;
		if (op->ver && (!b || b->ver != op->ver))
			b = insert_older(d, sh, above);
	}
	if (op->ver && (b->ver != op->ver || !(op->flags & STORE_F_BAD)))
		mblock_set(d, b, op, 0);
	remove_unseen(d, sh, live);
	return 0;
}

static bool holds_above(const struct mshard *sh, uint64_t cut)
{
	for (uint32_t r = 0; r < sh->nregions; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
			if (sh->region[r]->b[i].ver > cut)
				return true;
	return false;
}

static int add_cut(struct mdisk *d, struct mshard *sh, uint64_t cut)
{
	uint32_t at = first_cut(sh, cut);

	if (sh->ncuts == XBD_SHARD_CUTS_MAX)
		return -ENOSPC;
	if (sh->ncuts == sh->cuts_max) {
		struct xbd_cut *more;

		sh->cuts_max = 2 * sh->cuts_max + 16;
		more = arena_get(&d->sim->arena, sh->cuts_max * sizeof(*more));
		if (sh->ncuts)
			memcpy(more, sh->cut, sh->ncuts * sizeof(*more));
		sh->cut = more;
	}
	memmove(&sh->cut[at + 1], &sh->cut[at], (sh->ncuts++ - at) * sizeof(*sh->cut));
	sh->cut[at] =
		(struct xbd_cut){.ver = cut, .flags = holds_above(sh, cut) ? CUT_F_VOLATILE : 0};
	return 0;
}

/* As in the real store, its versions go later: a cut that is added meanwhile may see them. */
static void drop_cut(struct mdisk *d, struct mshard *sh, struct xbd_cut *cut)
{
	memmove(cut, cut + 1, (size_t)(&sh->cut[--sh->ncuts] - cut) * sizeof(*cut));
	if (sh->nkept)
		sh->walk_at =
			d->sim->now + 1 + prng_exp(&d->sim->fault, d->sim->liveness ? MS : WALK_NS);
}

void mhistory_tick(struct mdisk *d)
{
	for (struct mshard *sh = d->shard; sh < d->shard + SHARDS_HELD; sh++) {
		if (!sh->walk_at || d->sim->now < sh->walk_at)
			continue;
		sh->walk_at = 0;
		for (uint32_t r = 0; r < sh->nregions; r++)
			for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
				remove_unseen(d, sh, &sh->region[r]->b[i]);
	}
}

int mhistory_cut(struct mdisk *d, unsigned shard, const struct store_op *op)
{
	struct mshard *sh = &d->shard[shard];
	struct xbd_cut *cut = mhistory_find_cut(sh, op->cut);

	if (op->flags & STORE_F_DROP) {
		if (cut)
			drop_cut(d, sh, cut);
		return 0;
	}
	if (!(op->flags & STORE_F_SEAL))
		return cut ? 0 : add_cut(d, sh, op->cut);
	if (!cut)
		return -ENODATA;
	cut->flags = XBD_CUT_F_WHOLE;
	audit_touch_all(d->sim, shard);
	return 0;
}

void mhistory_crash(struct mdisk *d)
{
	for (struct mshard *sh = d->shard; sh < d->shard + SHARDS_HELD; sh++)
		for (uint32_t i = sh->ncuts; i--;)
			if (sh->cut[i].flags & CUT_F_VOLATILE && prng_percent(&d->sim->fault, 50))
				drop_cut(d, sh, &sh->cut[i]);
}

/* Adds the older versions of one block to the n cuts in `out`, which begin with sh->cut[first]. */
static void count_block(const struct mshard *sh, const struct mblock *b, uint32_t first,
			struct xbd_cut *out, size_t n)
{
	for (; b->older; b = b->older) {
		uint32_t end = first_cut(sh, b->ver);

		if (b->older->crc && end > first && end - first <= n)
			out[end - first - 1].kept++;
		for (size_t i = 0; b->older->bad && i < n; i++)
			if (out[i].ver >= b->older->ver && out[i].ver < b->ver)
				out[i].flags |= XBD_CUT_F_DAMAGED;
	}
}

size_t mhistory_list_cuts(const struct mshard *sh, uint64_t from, struct xbd_cut *out, size_t max)
{
	uint32_t first = first_cut(sh, from);
	size_t n = 0;

	for (; n < max && first + n < sh->ncuts; n++)
		out[n] = (struct xbd_cut){.ver = sh->cut[first + n].ver,
					  .flags = sh->cut[first + n].flags & XBD_CUT_F_WHOLE};
	for (uint32_t r = 0; sh->nkept && r < sh->nregions; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
			count_block(sh, &sh->region[r]->b[i], first, out, n);
	return n;
}

bool mhistory_is_damaged(const struct mshard *sh)
{
	for (uint32_t r = 0; sh->nkept && r < sh->nregions; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
			for (const struct mblock *b = sh->region[r]->b[i].older; b; b = b->older)
				if (b->bad)
					return true;
	return false;
}
