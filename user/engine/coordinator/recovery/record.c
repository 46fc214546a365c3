/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/record.h"

#include <string.h>

#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/starts.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"

static const struct xbd_uuid *store_in(const struct co_shard *sh, unsigned slot)
{
	return &sh->replica[slot].identity.promised.store;
}

/* A store that was filled takes the place of the one that its slot had, a place that is vacant or,
 * in a move, that of a store that shall leave. */
static void change_members(struct co_shard *sh, struct xbd_record *rec, uint8_t synced)
{
	uint8_t here = rec_slots(rec) & synced;
	uint8_t in = sh->members.joining & synced & (uint8_t)~rec_slots(rec);
	uint8_t out = co_member_leaving_slots(sh, rec);
	uint8_t back = in & co_member_vacant_slots(sh, rec);
	uint8_t drop = sh->members.dropping & rec_slots(rec);
	uint8_t filled = co_cuts_filled_slots(sh);

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (here >> i & 1)
			rec->member[i] = *store_in(sh, i);
	if (drop && co_member_can_be_dropped(rec, drop, here & filled))
		rec->member[__builtin_ctz(drop)] = (struct xbd_uuid){{0}};
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (back >> i & 1)
			rec->member[i] = *store_in(sh, i);
	in &= filled & (uint8_t)~back;
	while (in && out) {
		unsigned to = (unsigned)__builtin_ctz(in), from = (unsigned)__builtin_ctz(out);

		rec->member[to] = *store_in(sh, to);
		rec->member[from] = (struct xbd_uuid){{0}};
		in &= (uint8_t)(in - 1);
		out &= (uint8_t)(out - 1);
	}
}

/* Without the old witness, it takes all members to accept a new one. */
static void change_witness(struct co_shard *sh, struct xbd_record *rec, uint8_t synced)
{
	if (co_is_witness_spare(sh, rec))
		rec->witness = (struct xbd_uuid){{0}};
	if (!co_has_new_witness(sh, rec) || rec_slots(rec) & ~synced)
		return;
	/* Else two first witnesses could each form a majority with another half of a pair. */
	if (!rec_has_witness(rec) && count_bits(rec_used(rec->base)) % 2 == 0 &&
	    XBD_RULE(A13_JOINT))
		rec->base_witness = REC_NO_WITNESS;
	rec->witness = *store_in(sh, XBD_SLOT_WITNESS);
}

/* Members that are synced: the very stores that the record names. */
static uint8_t find_synced_members(const struct co_shard *sh, const struct xbd_record *rec)
{
	uint8_t mask = co_slots_synced(sh);

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (!co_is_member(sh, rec->member, &rec->witness, i))
			mask &= (uint8_t)~bit8(i);
	return mask;
}

static void set_quorum(struct xbd_record *rec, uint8_t synced)
{
	uint8_t all = rec_slots(rec);

	rec->n = (uint8_t)count_bits(all);
	rec->d_mask = all;
	rec->w = (uint8_t)(rec->n / 2 + 1);
	if (!rec_in_sync(rec))
		return;
	rec->d_mask = all & synced;
	rec->w = (uint8_t)count_bits(rec->d_mask);
	XBD_ASSERT(rec->w <= rec->n);
}

/* The stores keep the volume's extent, so that it is known without a catalogue. */
static void set_extent(const struct co_shard *sh, struct xbd_record *rec)
{
	rec->marks = sh->catalogue.marks;
	rec->place = sh->catalogue.place;
	rec->used = sh->catalogue.used;
	rec->used_epoch = rec->used ? rec->epoch : 0;
}

/* An epoch that has served has left its record with a majority, unless that was declared lost. */
static uint32_t find_last_served(const struct co_shard *sh)
{
	const struct co_recovery *rc = &sh->recovery;

	FOR_BITS (i, co_slots_promised(sh)) {
		const struct co_identity *id = &sh->replica[i].identity;

		if (id->promised.rec.epoch > rc->from.epoch || id->old_copy)
			return rc->newest;
	}
	return sh->members.lost ? rc->newest : rc->from.epoch;
}

uint32_t co_record_last_used(const struct co_shard *sh)
{
	const struct xbd_record *from = &sh->recovery.from;
	uint32_t served = find_last_served(sh);

	/* An older version copies `idle_epoch` into records of its own, whose epoch is another. */
	return from->idle_epoch == from->epoch && from->epoch == served ? from->idle_since : served;
}

bool co_record_changes_members(const struct xbd_record *rec)
{
	return memcmp(rec->member, rec->base, sizeof(rec->member)) || rec_changes_witness(rec);
}

/* A change of members that was begun and maybe not agreed to comes first: the same members, the
 * same base, and nobody new. */
void co_record_make(struct co_shard *sh)
{
	const struct xbd_record *from = &sh->recovery.from;
	bool settled = !co_record_changes_members(from) || from->bal == sh->recovery.agreed;
	bool is_idle =
		(sh->co->cfg.yields || sh->co->cfg.only_checks) && !sh->co->base.rollback_after;
	struct xbd_record rec = *from;

	XBD_ASSERT(sh->phase == CO_RESOLVING);
	rec.bal = rec.epoch = sh->epoch;
	if (rec_gen_is_older(rec.gen, sh->catalogue.gen))
		rec.gen = sh->catalogue.gen;
	rec.table_no = sh->catalogue.table_no;
	rec.mode = sh->catalogue.mode;
	rec.min_copies = sh->catalogue.min_copies;
	set_extent(sh, &rec);
	rec.idle_epoch = is_idle ? sh->epoch : 0;
	rec.idle_since = is_idle ? co_record_last_used(sh) : 0;
	co_use_note_record(sh, is_idle);
	if (settled) {
		memcpy(rec.base, from->member, sizeof(rec.base));
		rec.base_witness = from->witness;
		change_members(sh, &rec, co_slots_synced(sh));
		change_witness(sh, &rec, co_slots_synced(sh));
	}
	set_quorum(&rec, find_synced_members(sh, &rec));
	sh->record = rec;
	FOR_SLOTS (sh, i) {
		struct co_identity *id = &sh->replica[i].identity;

		id->foreign = i != XBD_SLOT_WITNESS && co_has_promised(&sh->replica[i]) &&
			      (id->old_copy || !uuid_equal(&id->promised.store, &rec.member[i]));
	}
	co_starts_update(sh);
}
