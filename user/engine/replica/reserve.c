/* SPDX-License-Identifier: BSD-2-Clause */
/* The space that a shard may use, and the part that copying must leave: proto/replication.md. */
#include "engine/replica/internal.h"

#define MARGIN_SHARE 32u /* of the store: for thin volumes and snapshots */
#define UPDATE_NS    NS_S
#define AMPLE_BLOCKS (1u << 18) /* more than the shards write between two reports */
#define FREEING_NS   (5 * NS_S) /* until the space of a deleted cut begins to return */
#define WANTED_NS    (XBD_HEARD_REST_MS * NS_MS)
#define CUTS_AT_ONCE 64u

static struct store_room find_room(struct replica *r, uint32_t shard)
{
	if (r->now - r->reserve_updated_at >= UPDATE_NS) {
		r->reserve_updated_at = r->now;
		r->ops.update_reserve(r->store);
	}
	return r->ops.find_room(r->store, shard);
}

struct replica_space replica_find_space(struct replica *r, uint32_t shard)
{
	uint64_t free_blocks = store_free_space(r->store) / XBD_BLOCK_SIZE, leave;
	struct store_room room;

	if (!r->ops.find_room)
		return (struct replica_space){.blocks = free_blocks};
	room = find_room(r, shard);
	if (!XBD_RULE(O9_ROOM))
		room.blocks = free_blocks;
	if (room.blocks < XBD_OP_BLOCKS && free_blocks >= XBD_OP_BLOCKS)
		return (struct replica_space){room.blocks, XBD_LEASED_RESERVED};
	/* Copies stop when the store has this much free, whatever the shard's clients may use. */
	leave = room.reserved + r->info.slots / MARGIN_SHARE;
	leave = leave + room.blocks - min_u64(free_blocks, leave + room.blocks);
	return (struct replica_space){room.blocks,
				      (uint32_t)clamp_u64(leave, 1, XBD_LEASED_RESERVED - 1)};
}

uint64_t replica_count_reserve(struct replica *r)
{
	r->ops.update_reserve(r->store);
	return r->ops.find_room(r->store, XBD_SHARDS_MAX).reserved + r->info.slots / MARGIN_SHARE;
}

static bool has_kept_blocks(const struct replica *r, uint32_t shard)
{
	struct xbd_cut cuts[CUTS_AT_ONCE];
	uint64_t from = 0;

	for (size_t n; (n = store_list_cuts(r->store, shard, from, cuts, CUTS_AT_ONCE));) {
		for (size_t i = 0; i < n; i++)
			if (cuts[i].kept)
				return true;
		from = cuts[n - 1].ver + 1;
	}
	return false;
}

/* Within a shard's promise, the space of its cuts would only return to its own reserve. */
static bool has_expendable_space(struct replica *r, const struct replica_shard *sh)
{
	return !sh->keeps_cuts && has_kept_blocks(r, sh->id) &&
	       r->ops.find_room(r->store, sh->id).reserved ==
		       r->ops.find_room(r->store, XBD_SHARDS_MAX).reserved;
}

uint64_t replica_report_expendable(struct replica *r, uint64_t blocks)
{
	struct replica_expendable *e = &r->expendable;

	if (blocks >= AMPLE_BLOCKS || !r->ops.find_room)
		return 0;
	if (blocks < XBD_OP_BLOCKS && r->now >= e->wanted_until)
		e->search_at = 0; /* writes are about to fail */
	if (blocks < XBD_OP_BLOCKS)
		e->wanted_until = r->now + WANTED_NS;
	if (r->now >= e->search_at) {
		e->search_at = r->now + UPDATE_NS;
		for (uint32_t i = 0; i < r->nshards && e->until != r->now + FREEING_NS; i++)
			if (has_expendable_space(r, &r->shards[i]))
				e->until = r->now + FREEING_NS;
	}
	return r->now < e->until ? XBD_LEASED_EXPENDABLE : 0;
}

bool replica_holds_wanted_space(struct replica *r, const struct replica_shard *sh)
{
	return r->now < r->expendable.wanted_until && has_expendable_space(r, sh);
}

/* Deleting a snapshot changes the book, and a rollback also rewrites the first block. */
static bool may_lead_out(const struct replica_request *req)
{
	return (req->block >= XBD_BOOK_AT || (!req->block && req->count == 1)) &&
	       XBD_RULE(O9_EXEMPT);
}

enum store_urgency replica_find_urgency(const struct replica_shard *sh,
					const struct replica_request *req)
{
	if (may_lead_out(req) || !XBD_RULE(O9_REFUSE))
		return STORE_URGENT;
	if (req->type == XBD_T_WRITE)
		return req->retried && XBD_RULE(O9_RETRY) ? STORE_LATE : STORE_NEW;
	/* An owner sends no LEASE until the repairs of its opening have succeeded. */
	if (sh->lease_epoch != XBD_VER_EPOCH(req->ver) && XBD_RULE(O9_OPENING))
		return STORE_URGENT;
	return STORE_LATE;
}
