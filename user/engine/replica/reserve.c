/* SPDX-License-Identifier: BSD-2-Clause */
/* The free space that background copying must leave to clients: proto/replication.md. */
#include "engine/replica/internal.h"

#define MARGIN_SHARE	    32u /* of the store: for thin volumes and snapshots */
#define OVERCOMMITTED_SHARE 4u
#define COUNT_NS	    NS_S
#define TIGHT_COUNT_NS	    (100 * NS_MS)
#define RECOUNT_BLOCKS	    (1u << 24) /* in one pass, so that requests do not wait for it */
#define RECOUNT_SHARDS	    64u

/* The size of a shard that is not thin. The target of a move has promised nothing yet. */
static uint32_t find_promised(const struct replica *r, const struct replica_shard *sh)
{
	const struct xbd_state *s = store_state(r->store, sh->id);

	if (!s || s->retired || s->rec.marks & XBD_MARK_THIN || !replica_is_member(r, s, &s->rec))
		return 0;
	return s->rec.used;
}

static void count_shards(struct replica *r)
{
	struct replica_reserve *all = &r->reserve;
	uint64_t first = all->next, recounted = 0;

	*all = (struct replica_reserve){.counted_at = r->now};
	for (uint32_t i = 0; i < r->nshards; i++) {
		struct replica_shard *sh = &r->shards[(first + i) % r->nshards];
		struct replica_reserve *own = &sh->reserve;
		uint32_t promised = find_promised(r, sh);
		bool may_differ = promised && own->counted_at < sh->heard_at + COUNT_NS;

		if (promised != own->promised || (may_differ && recounted < RECOUNT_BLOCKS)) {
			own->promised = promised;
			own->unwritten =
				promised - min_u64(promised, r->ops.count_data(r->store, sh->id));
			own->counted_at = r->now;
			recounted += max_u64(promised, RECOUNT_BLOCKS / RECOUNT_SHARDS);
			all->next = (uint32_t)(sh - r->shards) + 1;
		}
		all->promised += own->promised;
		all->unwritten += own->unwritten;
	}
}

/* An overcommitted store cannot keep its promises, and must still be healed. */
static uint64_t sum_up(const struct replica *r, uint64_t own_promised, uint64_t own_unwritten)
{
	uint64_t blocks = r->reserve.unwritten - own_unwritten;

	if (r->reserve.promised - own_promised > r->info.slots)
		blocks = min_u64(blocks, r->info.slots / OVERCOMMITTED_SHARE);
	return blocks + r->info.slots / MARGIN_SHARE;
}

/* Without snapshots, a copy into the shard can only fill the space that is promised to it. */
uint32_t replica_get_shard_reserve(struct replica *r, const struct replica_shard *sh)
{
	bool is_tight = store_free_space(r->store) / XBD_BLOCK_SIZE < 2 * r->reserve.unwritten;
	struct xbd_cut cut;
	bool has_cuts = store_list_cuts(r->store, sh->id, 0, &cut, 1);

	if (r->now - r->reserve.counted_at >= (is_tight ? TIGHT_COUNT_NS : COUNT_NS))
		count_shards(r);
	return (uint32_t)min_u64(
		sum_up(r, sh->reserve.promised, has_cuts ? 0 : sh->reserve.unwritten), UINT32_MAX);
}

uint64_t replica_count_reserve(struct replica *r)
{
	count_shards(r);
	return sum_up(r, 0, 0);
}
