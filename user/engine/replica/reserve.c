/* SPDX-License-Identifier: BSD-2-Clause */
/* The space that a shard may use, and the part that copying must leave: proto/replication.md. */
#include "engine/replica/internal.h"

#define MARGIN_SHARE 32u /* of the store: for thin volumes and snapshots */
#define UPDATE_NS    NS_S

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
