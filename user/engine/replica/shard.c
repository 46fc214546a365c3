/* SPDX-License-Identifier: BSD-2-Clause */
/* The shards of the store: which there are, their durable state, who owns them. */
#include "engine/replica/internal.h"

struct replica_shard *replica_find_shard(struct replica *r, uint32_t id)
{
	XBD_ASSERT(id < XBD_SHARDS_MAX && r->index[id] <= r->nshards);
	return r->index[id] ? &r->shards[r->index[id] - 1] : NULL;
}

const struct xbd_state *replica_get_state(const struct replica *r, uint32_t shard)
{
	return store_state(r->store, shard);
}

uint8_t replica_get_slot(const struct replica *r, uint32_t shard)
{
	const struct xbd_state *state = replica_get_state(r, shard);

	return state ? state->slot : XBD_SLOT_NONE;
}

struct xbd_uuid replica_get_name(const struct replica *r, const struct xbd_state *state)
{
	return uuid_xor(&r->info.uuid, &state->alias);
}

bool replica_is_member(const struct replica *r, const struct xbd_state *state,
		       const struct xbd_record *rec)
{
	struct xbd_uuid name = replica_get_name(r, state);

	if (r->cfg.witness)
		return uuid_equal(&rec->witness, &name);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		if (uuid_equal(&rec->member[i], &name))
			return true;
	return false;
}

/*
 * Was the shard retired because its volume was deleted? Then its record still names this store. A
 * shard that its owner moved to another store is kept: the volume lives on, and older records of it
 * may count this store.
 */
static bool is_deleted(const struct replica *r, const struct replica_shard *sh)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);

	if (!state || !state->retired || sh->state_busy || sh->writing || sh->promise.phase)
		return false;
	return replica_is_member(r, state, &state->rec);
}

/* The shard to forget for a new one: the lowest number, since numbers are given out upwards. */
static struct replica_shard *find_oldest_deleted(struct replica *r)
{
	struct replica_shard *best = NULL;

	for (uint32_t i = 0; i < r->nshards; i++) {
		struct replica_shard *sh = &r->shards[i];

		if ((!best || sh->id < best->id) && is_deleted(r, sh))
			best = sh;
	}
	return best;
}

struct replica_shard *replica_add_shard(struct replica *r, uint32_t id)
{
	struct replica_shard *sh = replica_find_shard(r, id);
	uint32_t replaces = 0;

	if (sh)
		return sh;
	XBD_ASSERT(r->nshards <= r->shards_max);
	if (r->nshards < r->shards_max) {
		sh = &r->shards[r->nshards++];
	} else {
		sh = find_oldest_deleted(r);
		if (!sh)
			return NULL;
		replaces = sh->id + 1;
		r->index[sh->id] = 0;
	}
	*sh = (struct replica_shard){.id = id, .owner_peer = NO_PEER, .replaces = replaces};
	r->index[id] = (uint16_t)(sh - r->shards + 1);
	return sh;
}

bool replica_is_in_use(const struct replica *r, const struct replica_shard *sh)
{
	/* After a start, `lease_until` only says that there may have been an owner before. */
	return sh->heard_at && (r->now < sh->lease_until || r->now < sh->rests_until);
}

uint32_t replica_get_owner_peer(const struct replica_shard *sh, const struct xbd_msg *m)
{
	return sh->owner_peer != NO_PEER ? sh->owner_peer : m->from;
}

bool replica_set_owner_peer(struct replica_shard *sh, uint64_t ver, uint32_t peer)
{
	if (ver <= sh->owner_ver && XBD_RULE(A10_OWNER)) /* one owner, whose numbers rise */
		return false;
	sh->owner_ver = ver;
	sh->owner_peer = peer;
	return true;
}

bool replica_was_released_since(const struct replica_shard *sh, uint64_t ver)
{
	return sh->closed && ver <= sh->owner_ver;
}

void replica_extend_lease(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	uint64_t rest_ms = m->h.ver2 < XBD_REST_MAX_MS ? m->h.ver2 : XBD_REST_MAX_MS;

	XBD_ASSERT(m->h.type == XBD_T_LEASE);
	if (!rest_ms && sh->lease_until < r->now + r->grace_ns) /* the wait after a start stays */
		sh->lease_until = r->now + r->grace_ns;
	sh->rests_until = r->now + rest_ms * NS_MS;
	sh->leased_at = sh->heard_at = r->now;
	sh->closed = false;
	sh->lease_epoch = XBD_VER_EPOCH(m->h.ver);
}
