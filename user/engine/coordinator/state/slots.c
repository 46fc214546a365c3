/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/slots.h"

uint8_t co_slots_promised(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS (sh, i)
		if (co_has_promised(&sh->replica[i]))
			mask |= bit8(i);
	return mask;
}

uint8_t co_slots_voting(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS (sh, i)
		if (co_is_voter(&sh->replica[i]))
			mask |= bit8(i);
	return mask;
}

uint8_t co_slots_synced(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS (sh, i)
		if (co_is_synced(&sh->replica[i]))
			mask |= bit8(i);
	return mask;
}

uint8_t co_slots_usable(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS_UNROLLED (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (i != XBD_SLOT_WITNESS && r->state >= REPLICA_VOTER && r->link.alive &&
		    !r->link.failed_at)
			mask |= bit8(i);
	}
	return mask;
}

uint8_t co_slots_counting(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS_UNROLLED (sh, i)
		if (co_is_counting(sh, i))
			mask |= bit8(i);
	return mask;
}

uint8_t co_slots_of_members(const struct co_shard *sh)
{
	uint8_t mask = 0;

	FOR_SLOTS_UNROLLED (sh, i)
		if (i != XBD_SLOT_WITNESS && !(sh->members.former >> i & 1))
			mask |= bit8(i);
	return mask;
}

bool co_is_member(const struct co_shard *sh, const struct xbd_uuid *members,
		  const struct xbd_uuid *witness, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	if (r->node == XBD_SLOT_NONE || !co_has_promised(r) || r->identity.old_copy)
		return false;
	if (slot == XBD_SLOT_WITNESS)
		return uuid_equal(witness, &r->identity.promised.store);
	return uuid_equal(&members[slot], &r->identity.promised.store) || !XBD_RULE(A12_UUID);
}

static bool has_majority(const struct co_shard *sh, const struct xbd_uuid *members,
			 const struct xbd_uuid *witness, uint8_t slots)
{
	uint8_t used = rec_used(members);
	unsigned all = count_bits(used), here = 0;

	if (!uuid_zero(witness)) {
		used |= bit8(XBD_SLOT_WITNESS);
		all++;
	}
	FOR_BITS (i, used & slots)
		here += co_is_member(sh, members, witness, i);
	return here >= all / 2 + 1;
}

bool co_has_majority(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots)
{
	return has_majority(sh, rec->member, &rec->witness, slots);
}

bool co_has_base_majority(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots)
{
	const struct xbd_uuid *witness =
		uuid_zero(&rec->base_witness) ? &rec->witness : &rec->base_witness;

	return has_majority(sh, rec->base, witness, slots) || !XBD_RULE(A13_JOINT);
}

bool co_has_enough_members(const struct co_shard *sh, const struct xbd_record *rec, uint8_t slots)
{
	unsigned n = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		n += (slots >> i & 1) && co_is_member(sh, rec->member, &rec->witness, i);
	return n >= (rec_in_sync(rec) ? rec_min_copies(rec) : rec->n / 2u + 1);
}

bool co_has_lease(const struct co_shard *sh, uint64_t since)
{
	uint8_t valid = 0;

	FOR_SLOTS_UNROLLED (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (r->leased_at && r->leased_at + r->grant_ns > since)
			valid |= bit8(i);
	}
	return co_has_majority(sh, &sh->record, valid) || !XBD_RULE(A9_CHECK);
}

bool co_is_heard(const struct co *co, const struct co_replica *r)
{
	return r->leased_at && r->leased_at + co->lease_ns > co->now;
}

uint8_t co_slots_heard(const struct co_shard *sh)
{
	uint8_t heard = 0;

	FOR_SLOTS (sh, i)
		if (co_is_heard(sh->co, &sh->replica[i]))
			heard |= bit8(i);
	return heard;
}

bool co_is_majority_heard(const struct co_shard *sh)
{
	return co_has_majority(sh, &sh->record, co_slots_heard(sh));
}

bool co_is_accepted(const struct co_shard *sh)
{
	uint8_t slots = sh->recovery.accepted;

	return co_has_majority(sh, &sh->record, slots) &&
	       co_has_base_majority(sh, &sh->record, slots);
}

bool co_is_newcomer(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];
	const struct xbd_state *promised = &r->identity.promised;
	const struct xbd_record *from = &sh->recovery.from;

	return slot < XBD_REPLICAS_MAX && co_has_promised(r) && r->identity.foreign &&
	       promised->synced == sh->recovery.newest && promised->rec.gen == from->gen &&
	       uuid_equal(&promised->rec.volume, &from->volume);
}

bool co_is_witness_spare(const struct co_shard *sh, const struct xbd_record *rec)
{
	return count_bits(rec_slots(rec)) >= 3 &&
	       (sh->members.sheds_witness || sh->replica[XBD_SLOT_WITNESS].node == XBD_SLOT_NONE);
}

bool co_has_new_witness(const struct co_shard *sh, const struct xbd_record *rec)
{
	const struct co_replica *r = &sh->replica[XBD_SLOT_WITNESS];

	return r->node != XBD_SLOT_NONE && co_has_promised(r) &&
	       !uuid_equal(&r->identity.promised.store, &rec->witness) &&
	       !co_is_witness_spare(sh, rec);
}

bool co_is_serving(const struct co *co)
{
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (co->shards[i].phase != CO_SERVING)
			return false;
	return true;
}

bool co_has_quorum(const struct co *co)
{
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (co->shards[i].phase != CO_SERVING || co->shards[i].leases.suspended)
			return false;
	return true;
}

uint8_t co_slots_comparable(const struct co_shard *sh)
{
	uint8_t mask = co_slots_usable(sh);

	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (sh->members.former >> i & 1 && sh->phase == CO_SERVING && co_has_promised(r) &&
		    r->link.alive && !r->link.failed_at)
			mask |= bit8(i);
	}
	return mask;
}
