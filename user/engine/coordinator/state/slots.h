/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Sets of slots by what their replicas can do, and whether a set is a quorum. Pure functions.
 * Quorums are counted by the UUID of the store, never by slot.
 */
#ifndef XBD_CO_SLOTS_H
#define XBD_CO_SLOTS_H

#include "engine/coordinator/state/state.h"

/* They have promised this epoch. */
uint8_t co_slots_promised(const struct co_shard *sh);
/* They decide what the volume holds. */
uint8_t co_slots_voting(const struct co_shard *sh);
/* They hold every acknowledged write. */
uint8_t co_slots_synced(const struct co_shard *sh);
/* They answer and have joined: so they are sent writes, and can be read from and repaired. */
uint8_t co_slots_usable(const struct co_shard *sh);
/* Those, and stores that have left but can still be read. */
uint8_t co_slots_comparable(const struct co_shard *sh);
/* Their acknowledgements count: they are in the record's set D (d_mask), synced, and the very
 * stores that the record names. */
uint8_t co_slots_counting(const struct co_shard *sh);
/* They hold data, or will: all but the witness and former members. */
uint8_t co_slots_of_members(const struct co_shard *sh);

/* Is the store in this slot the one that `members` or `witness` names? */
bool co_is_member(const struct co_shard *sh, const struct xbd_uuid *members,
		  const struct xbd_uuid *witness, uint8_t slot);
/* Do `slots` hold a majority of the record's members and witness? */
bool co_has_majority(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots);
/* ... and a majority of those who were members before? */
bool co_has_base_majority(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots);
/* Are `slots` enough members to acknowledge a write, in this or the next epoch? */
bool co_has_enough_members(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots);
/* Did the leases of a majority last beyond `since`? Then no other owner had written by then, and a
 * request that began then may be answered. */
bool co_has_lease(const struct co_shard *sh, uint64_t since);
/* Has the replica, or a majority, answered a request for a lease within lease_ms? */
bool co_is_heard(const struct co *co, const struct co_replica *r);
uint8_t co_slots_heard(const struct co_shard *sh);
bool co_is_majority_heard(const struct co_shard *sh);
/* Does a majority, of the old members too, have the record and the last starts as they are now? */
bool co_is_accepted(const struct co_shard *sh);
/* Is the store no member yet, but was filled and synced in the epoch that this one is resolved
 * from? Then this epoch's record can name it. */
bool co_is_newcomer(const struct co_shard *sh, uint8_t slot);
/* Should a record with these members name no witness? */
bool co_is_witness_spare(const struct co_shard *sh, const struct xbd_record *rec);
/* Has a witness promised that the record should name, but does not? */
bool co_has_new_witness(const struct co_shard *sh, const struct xbd_record *rec);

static inline bool co_has_promised(const struct co_replica *r)
{
	return r->state >= REPLICA_PROMISED;
}

static inline bool co_is_voter(const struct co_replica *r)
{
	return r->state == REPLICA_VOTER || r->state == REPLICA_SYNCED_VOTER;
}

static inline bool co_is_synced(const struct co_replica *r)
{
	return r->state >= REPLICA_SYNCED_VOTER;
}

/* Is the slot one of co_slots_counting()? */
static inline bool co_is_counting(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	return r->node != XBD_SLOT_NONE && slot != XBD_SLOT_WITNESS &&
	       (sh->record.d_mask >> slot & 1) &&
	       (co_is_synced(r) || (co_has_promised(r) && !XBD_RULE(A7_VOTERS))) &&
	       (uuid_equal(&r->identity.promised.store, &sh->record.member[slot]) ||
		!XBD_RULE(ACK_UUID));
}

/* The versions of blocks are still being decided. */
static inline bool co_is_resolving(const struct co_shard *sh)
{
	return sh->phase != CO_SERVING;
}

#endif
