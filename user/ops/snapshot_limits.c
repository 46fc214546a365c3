/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot_limits.h"

#include "base/guard.h"
#include "control/query/ancestry.h"
#include "control/query/mirrors.h"
#include "engine/placement/placement.h"
#include "engine/view/view.h"

#define LIMITS "see \"Limits of snapshots\" in xbd(7)"

static uint64_t get_shard_size(const struct meta_volume *v)
{
	return (uint64_t)v->shard_blocks * XBD_BLOCK_SIZE;
}

uint64_t limits_max_size(const struct meta_volume *v)
{
	return XBD_BOOK_SHARDS * get_shard_size(v);
}

int limits_check_shards(struct cluster *cl, const struct meta_volume *v)
{
	if (!GUARD(SNAPSHOT_SHARDS, v->nshards > XBD_BOOK_SHARDS))
		return 0;
	return cluster_fail(cl, -E2BIG, "volume %s has %u shards, and snapshots allow %u: " LIMITS,
			    v->name, v->nshards, XBD_BOOK_SHARDS);
}

int limits_check_new(struct cluster *cl, const struct meta_volume *v)
{
	if (!GUARD(NEW_VOLUME_SHARDS, v->size > limits_max_size(v)))
		return 0;
	return cluster_fail(
		cl, -EFBIG,
		"a clone or a volume with snapshots has at most %u shards, which is %s "
		"with shards of %s: %s",
		XBD_BOOK_SHARDS, SIZE_TEXT(limits_max_size(v)), SIZE_TEXT(get_shard_size(v)),
		v->size > XBD_BOOK_SHARDS * PLACE_SHARD_MAX ? "choose a smaller size"
							    : "choose a larger --shard-size");
}

/* *use: what needs snapshots now, or NULL. */
static int find_use(struct op *op, const char **use)
{
	AUTO(book_blocks) book = {0};
	struct xbd_book_mirror m = {0};
	int res = book_read_snapshots(op->cl, &op->nodes, &op->v, &book)
			  ?: mirror_read(op->cl, &op->v, &m);

	*use = NULL;
	if (m.magic)
		*use = "it has a mirror";
	else if (op->v.schedules.n)
		*use = "it has a snapshot schedule";
	else if (meta_is_clone(&op->v))
		*use = "it is a clone";
	else if (book.n)
		*use = "it has snapshots";
	return res > 0 ? -ENOTCONN : res;
}

/* A volume that has no snapshot now may still get one for each backup. */
int limits_check_growth(struct op *op, uint64_t size, bool ends_snapshots)
{
	const struct meta_volume *v = &op->v;
	const char *use;
	int err;

	if (!v->has_book || size <= limits_max_size(v) || v->nshards > XBD_BOOK_SHARDS)
		return 0;
	err = find_use(op, &use);
	if (err)
		return err;
	if (GUARD(GROWTH_KEEPS_SNAPSHOTS, use != NULL))
		return cluster_fail(op->cl, -EFBIG,
				    "volume %s cannot grow beyond %s: %s, and a larger size "
				    "exceeds the limit of "
				    "%u shards for snapshots; to get more space, " LIMITS,
				    v->name, SIZE_TEXT(limits_max_size(v)), use, XBD_BOOK_SHARDS);
	if (!use && GUARD(GROWTH_NEEDS_CONSENT, !ends_snapshots))
		return cluster_fail(
			op->cl, -EFBIG,
			"beyond %s, volume %s exceeds the limit of %u shards, and could never have "
			"snapshots again: add --end-snapshots to \"xbd volume resize\", or " LIMITS,
			SIZE_TEXT(limits_max_size(v)), v->name, XBD_BOOK_SHARDS);
	return 0;
}

int limits_check_nodes(struct op *op)
{
	AUTO(meta_volumes) all = {0};
	unsigned used = 0;
	size_t chain;
	int err = op->nodes.n > VIEW_NODES_MAX ? cluster_list_volumes(op->cl, &all) : 0;

	if (err)
		return err;
	chain = ancestry_sort_first(all.at, all.n, &op->v.uuid);
	for (size_t i = 0; i < op->nodes.n; i++)
		used += !op->nodes.node[i].witness &&
			node_count_shards(op->nodes.node[i].name, all.at, chain);
	if (!GUARD(SNAPSHOT_NODES, used > VIEW_NODES_MAX))
		return 0;
	return cluster_fail(op->cl, -E2BIG,
			    "volume %s and its bases are on %u nodes, and a snapshot can be read "
			    "from at most %u: first run \"xbd volume flatten %s\"",
			    op->v.name, used, VIEW_NODES_MAX, op->v.name);
}

void limits_note_size(struct cluster *cl, const struct meta_volume *v)
{
	if (v->nshards > XBD_BOOK_SHARDS)
		cluster_note(cl,
			     "volume %s can have no snapshots, clones or mirror, because it is "
			     "larger than %s (%u shards): " LIMITS,
			     v->name, SIZE_TEXT(limits_max_size(v)), XBD_BOOK_SHARDS);
}

uint32_t limits_count_retained(const struct meta_schedules *all)
{
	uint32_t sum = 0;

	FOR_EACH (s, *all)
		sum += s->retain;
	return sum;
}

int limits_check_retention(struct cluster *cl, const char *volume, uint32_t by_schedules,
			   uint32_t by_mirror)
{
	if (!GUARD(RETENTION_FITS, by_schedules + by_mirror >= XBD_SNAPSHOTS_MAX))
		return 0;
	return cluster_fail(
		cl, -E2BIG,
		"the schedules%s of volume %s would retain %u snapshots, and no more "
		"could be taken: lower --retain, so that they retain at most %u together",
		by_mirror ? " and the mirror" : "", volume, by_schedules + by_mirror,
		XBD_SNAPSHOTS_MAX - 1);
}
