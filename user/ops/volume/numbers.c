/* SPDX-License-Identifier: BSD-2-Clause */
/* The numbers of new shards. */
#include "ops/volume/shards.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "engine/core/epochs.h"

/*
 * Shards with reused numbers start above every epoch that any store has retired, so that nothing
 * sent to the old ones fits them.
 */
static int find_first_epoch(struct cluster *cl, uint32_t *epoch)
{
	AUTO(nodes) now = {0};
	int err = nodes_query(cl, &now);

	*epoch = 2;
	for (size_t i = 0; !err && i < now.n; i++) {
		const struct node_live *live = &now.live[i];

		*epoch = (uint32_t)max_u64(*epoch, live->info.ended + 1);
		if (!(live->info.flags & XBD_INFO_REUSES))
			err = cluster_fail(
				cl, -ENOTCONN,
				"all shard numbers are allocated; reusing those of deleted "
				"volumes requires all nodes, but node %s (%s) %s",
				now.node[i].name, now.node[i].addr,
				live->answers ? "is out of service after a disk error" : live->why);
		else if (*epoch >= EPOCH_READ_ONLY)
			err = cluster_fail(
				cl, -ENOSPC,
				"node %s (%s) held a shard that has exhausted its epochs",
				now.node[i].name, now.node[i].addr);
	}
	return err;
}

/* All numbers were given out: use those of deleted volumes again. */
static int reuse_numbers(struct cluster *cl, struct meta_volume *v, uint32_t first)
{
	uint32_t *ids;
	int err;

	XBD_ASSERT(v->nshards > first);
	ids = calloc(v->nshards - first, sizeof(*ids));
	if (!ids)
		return cluster_fail_memory(cl);
	err = find_first_epoch(cl, &v->since);
	err = err ?: cluster_result(cl, meta_shard_ids_again(cl->meta, v->nshards - first, ids));
	for (uint32_t i = first; !err && i < v->nshards; i++)
		v->shards[i].id = ids[i - first];
	free(ids);
	return err;
}

/* Old records would give out numbers again that volumes have got since. */
static int skip_numbers_in_use(struct cluster *cl, const struct nodes *nodes)
{
	uint32_t highest = 0;
	int err;

	for (size_t i = 0; nodes->live && i < nodes->n; i++)
		highest = max_u64(nodes->live[i].highest, highest);
	err = highest ? meta_shard_ids_skip(cl->meta, highest) : 0;
	return err == -XBD_ENOTFOUND ? 0 : err;
}

int plan_numbers(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		 uint32_t first)
{
	uint32_t id = 0;
	int err = GUARD(FRESH_SHARD_NUMBERS, skip_numbers_in_use(cl, nodes));

	err = err ?: meta_shard_ids(cl->meta, v->nshards - first, &id);
	if (err == -ENOSPC)
		return reuse_numbers(cl, v, first);
	if (err)
		return cluster_result(cl, err);
	for (uint32_t i = first; i < v->nshards; i++)
		v->shards[i].id = id++;
	return 0;
}
