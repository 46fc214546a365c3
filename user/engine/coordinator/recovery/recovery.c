/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/recovery.h"

#include "engine/coordinator/liveness/lease.h"
#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/recovery/await.h"
#include "engine/coordinator/recovery/control.h"
#include "engine/coordinator/recovery/epoch.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/record.h"
#include "engine/coordinator/recovery/resolve.h"
#include "engine/coordinator/recovery/starts.h"
#include "engine/coordinator/recovery/turn.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/state/acked.h"
#include "engine/coordinator/state/admission.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/torn.h"
#include "engine/coordinator/write/write.h"

/*
 * A record with new members needs a majority of the old ones, too, to open: once it is in force,
 * one more epoch frees the volume from stores that are gone for good. A store that was filled after
 * the record was made is named by the next one. So is the mode, if the witness was shed meanwhile.
 */
static void plan_next_record(struct co_shard *sh)
{
	FOR_SLOTS (sh, i)
		if (co_member_can_be_named(sh, i))
			co_admission_add(sh, bit8(i));
	if (co_record_changes_members(&sh->record) || sh->record.mode != sh->catalogue.mode ||
	    (rec_has_witness(&sh->record) && co_is_witness_spare(sh, &sh->record)))
		co_want_new_epoch(sh);
}

static uint32_t find_last_written(const struct co_shard *sh)
{
	const struct co_standby_config *own = &sh->co->standby.cfg;
	const struct co_recovery *rc = &sh->recovery;
	/* the lineage begins with this epoch and the newest before it */
	uint32_t epoch = rc->newest_written || rc->nlineage < 3 ? rc->newest : rc->lineage[2];

	if (sh->index < own->nepochs && !rc->others_wrote)
		return (uint32_t)min_u64(epoch, own->epochs[sh->index]);
	return epoch;
}

/* Once no quorum can need it. It holds no data, so freeing its shard is left to the manager. */
static void release_witness(struct co_shard *sh)
{
	if (sh->replica[XBD_SLOT_WITNESS].node == XBD_SLOT_NONE || rec_has_witness(&sh->record) ||
	    rec_changes_witness(&sh->record) || !co_is_witness_spare(sh, &sh->record))
		return;
	co_epoch_forget_replica(sh, XBD_SLOT_WITNESS);
	co_member_free_slot(sh, XBD_SLOT_WITNESS);
}

static void begin_to_serve(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;

	XBD_ASSERT(sh->phase == CO_ACCEPTING && sh->record.epoch == sh->epoch);
	sh->phase = CO_SERVING;
	co_turn_end(sh);
	rc->gather_ns = GATHER_NS;
	rc->stuck_ns = STUCK_NS;
	rc->stuck_with = 0;
	if (!rc->served) {
		rc->last_written = find_last_written(sh);
		sh->co->owned_at = sh->co->now;
	}
	rc->served = true;
	rc->served_epoch = sh->epoch;
	rc->least_gen = sh->record.gen;
	/* Old and new members have agreed: from the next epoch on the new ones are enough. */
	rc->agreed = sh->record.bal;
	co_member_note_served(sh);
	release_witness(sh);
	co_acked_note_served(sh);
	co_lease_begin(sh);
	co_write_begin_epoch(sh);
	co_repairs_look_at(sh, sh->co->now);
	co_op_unblock(sh->co);
	co_forget_wanted_epoch(sh);
	co_await_note_served(sh);
	plan_next_record(sh);
	co_report(sh, CO_EVENT_SERVING, XBD_SLOT_NONE, sh->epoch);
	co_member_report_moved(sh);
}

static void note_progress(struct co_shard *sh)
{
	sh->recovery.progress_at = sh->co->now;
}

static uint64_t last_progress_at(const struct co_shard *sh)
{
	return max_u64(sh->recovery.progress_at, sh->resync.progress_at);
}

static void step_opening(struct co_shard *sh)
{
	if (co_awaits_promises(sh) || !co_resolve(sh))
		return;
	if (!sh->recovery.first_after)
		sh->recovery.first_after = co_record_last_used(sh);
	co_use_read_promises(sh, co_record_last_used(sh));
	co_report(sh, CO_EVENT_OWNED, XBD_SLOT_NONE, co_record_last_used(sh));
	sh->phase = CO_RESOLVING;
	co_await_tick(sh);
	note_progress(sh);
	co_repairs_look_at(sh, sh->co->now);
}

static bool has_enough_synced(const struct co_shard *sh)
{
	uint8_t d = sh->record.d_mask, n = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((d >> i & 1) && co_is_synced(&sh->replica[i]) &&
		    !sh->replica[i].identity.foreign)
			n++;
	return n >= sh->record.w && count_bits(d) >= rec_min_copies(&sh->record);
}

static void step_resolving(struct co_shard *sh)
{
	if ((!co_slots_synced(sh) && XBD_RULE(A16_SYNC_FIRST)) || co_awaits_syncs(sh))
		return;
	co_record_make(sh);
	if (!has_enough_synced(sh) && XBD_RULE(A16_SYNC_FIRST))
		return;
	sh->phase = CO_ACCEPTING;
	note_progress(sh);
}

static void step_phase(struct co_shard *sh)
{
	co_await_tick(sh);
	if (sh->phase == CO_OPENING && sh->recovery.majority_at)
		step_opening(sh);
	if (sh->phase == CO_RESOLVING)
		step_resolving(sh);
	if (sh->phase == CO_ACCEPTING && co_is_accepted(sh) &&
	    (has_enough_synced(sh) || !XBD_RULE(A16_SYNC_FIRST)))
		begin_to_serve(sh);
}

/* Has a store answered that could have voted, had it been earlier? */
static bool has_late_voter(const struct co_shard *sh)
{
	const struct co_recovery *rc = &sh->recovery;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (!co_is_voter(&sh->replica[i]) &&
		    sh->replica[i].identity.promised.synced >= rc->newest &&
		    co_is_member(sh, rc->from.member, &rc->from.witness, i))
			return true;
	return false;
}

static bool has_failed_store(const struct co_shard *sh)
{
	FOR_BITS (i, co_slots_promised(sh))
		if (sh->replica[i].link.failed_at)
			return true;
	return false;
}

/* The patience that slow stores have earned is not for one that has gone away since it promised.
 * That needs no timer: it is looked at whenever a question to that store is repeated. */
static bool has_waited_enough(const struct co_shard *sh)
{
	uint64_t waited_ns = sh->co->now - last_progress_at(sh);

	FOR_SLOTS (sh, i)
		if (co_has_promised(&sh->replica[i]) && co_silence_is_absent(sh, i, STUCK_NS))
			return waited_ns >= STUCK_NS;
	return waited_ns >= sh->recovery.stuck_ns;
}

/* If the same stores were there the last time, none has gone away: they are slow. */
static void start_over(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;
	uint8_t here = co_slots_promised(sh);

	rc->stuck_ns = here == rc->stuck_with ? min_u64(rc->stuck_ns * 2, STUCK_MAX_NS) : STUCK_NS;
	rc->stuck_with = here;
	co_epoch_begin(sh);
}

/* Opening came to a halt though a majority was there: some store went away in the middle. */
static void check_progress(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;
	bool stuck;

	if (sh->phase == CO_OPENING && rc->majority_at && !sh->admission.needed &&
	    sh->co->now - rc->majority_at >= UNRESOLVED_NS) {
		co_member_report_damaged(sh);
		co_epoch_begin(sh); /* those that promised may have been replaced since */
	}
	if (sh->phase != CO_RESOLVING && sh->phase != CO_ACCEPTING)
		return;
	stuck = co_resync_is_stuck(sh);
	if (stuck && (has_late_voter(sh) || sh->new_epoch_wanted)) {
		/* A late store may hold the missing copy, so have more patience. A new epoch also
		 * fences the repairs and the SYNC of a version that is to be replaced. */
		rc->gather_ns = min_u64(rc->gather_ns * 2, GATHER_MAX_NS);
		co_epoch_begin(sh);
	} else if (stuck && has_failed_store(sh)) {
		if (sh->co->now - rc->progress_at >= rc->stuck_ns)
			start_over(sh); /* only a new promise tells whether its disk works again */
	} else if (stuck && !co_slots_synced(sh)) {
		note_progress(sh); /* waits for a store to come, not for an answer */
	} else if (has_waited_enough(sh) && !co_awaits_syncs(sh)) {
		start_over(sh);
	}
}

bool co_recovery_is_idle(const struct co_shard *sh)
{
	if (sh->phase != CO_SERVING || sh->recovery.retry_at ||
	    sh->co->now < sh->recovery.not_before)
		return false;
	FOR_SLOTS_UNROLLED (sh, i)
		if (!co_control_is_done(sh, i))
			return false;
	return true;
}

void co_recovery_tick(struct co_shard *sh)
{
	if (co_turn_is_awaited(sh) || sh->co->now < sh->recovery.not_before)
		return;
	if (sh->recovery.retry_at) {
		if (sh->co->now < sh->recovery.retry_at)
			return;
		co_epoch_begin(sh);
	}
	step_phase(sh);
	check_progress(sh);
	if (sh->co->now < sh->recovery.not_before) /* another epoch has just begun */
		return;
	FOR_SLOTS (sh, i)
		if (!co_control_is_done(sh, i))
			co_control_tick(sh, i);
}

uint64_t co_recovery_deadline(const struct co_shard *sh)
{
	const struct co_recovery *rc = &sh->recovery;
	uint64_t at = UINT64_MAX;

	if (sh->phase == CO_DEAD || co_turn_is_awaited(sh))
		return at;
	if (sh->co->now < rc->not_before)
		return rc->not_before;
	if (rc->retry_at)
		return rc->retry_at;
	if (sh->phase == CO_OPENING && rc->majority_at && !sh->admission.needed)
		at = rc->majority_at + UNRESOLVED_NS;
	if ((sh->phase == CO_RESOLVING && !co_awaits_syncs(sh)) || sh->phase == CO_ACCEPTING)
		at = last_progress_at(sh) + rc->stuck_ns;
	at = min_u64(at, co_await_deadline(sh));
	FOR_SLOTS (sh, i)
		if (!co_control_is_done(sh, i))
			at = min_u64(at, co_control_deadline(sh, i));
	return at;
}

static void take_created(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	const struct co_replica *r = &sh->replica[slot];

	if (status == XBD_S_EXISTS && sh->phase == CO_SERVING) {
		/* it has left in this epoch: only a newer one brings it back */
		co_want_new_epoch(sh);
		return;
	}
	if ((status == XBD_S_OK || status == XBD_S_EXISTS) &&
	    co_replica_may(r, REPLICA_HAS_CREATED))
		co_replica_advance(sh, slot, REPLICA_HAS_CREATED);
	if (status == XBD_S_CONFLICT && co_replica_may(r, REPLICA_HAS_OTHER_VOLUME)) {
		co_replica_advance(sh, slot, REPLICA_HAS_OTHER_VOLUME);
		co_report(sh, CO_EVENT_BLANK, slot, status);
	}
}

static void take_joined(struct co_shard *sh, uint8_t slot)
{
	co_replica_advance(sh, slot, REPLICA_HAS_JOINED);
	co_starts_end_old_copy(sh, slot);
	co_repairs_look_at(sh, sh->co->now);
	note_progress(sh);
}

static void take_synced(struct co_shard *sh, uint8_t slot)
{
	co_replica_advance(sh, slot, REPLICA_HAS_SYNCED);
	co_torn_note_synced(sh, slot);
	note_progress(sh);
	if (!sh->recovery.first_sync_at)
		sh->recovery.first_sync_at = sh->co->now;
	co_report(sh, CO_EVENT_SYNCED, slot, sh->epoch);
	if (sh->phase != CO_SERVING)
		return;
	co_write_use_replica(sh, slot);
	if (co_member_can_be_named(sh, slot))
		co_admission_add(sh, bit8(slot)); /* a new member counts from the next epoch on */
}

static void take_accepted(struct co_shard *sh, uint8_t slot)
{
	sh->recovery.accepted |= bit8(slot);
	if (sh->members.former >> slot & 1 && co_member_has_left(sh, slot))
		co_scan_former(sh, slot);
	if (slot == XBD_SLOT_WITNESS)
		co_starts_end_old_copy(sh, slot);
}

void co_recovery_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	const struct co_replica *r = &sh->replica[slot];
	uint8_t type = m->h.type, status = XBD_STATUS(m->h.stamp);

	if (!co_has_promised(r)) {
		if (type == XBD_T_CREATED)
			take_created(sh, slot, status);
		return;
	}
	if ((type == XBD_T_SYNCED && status == XBD_S_CONFLICT) ||
	    (type == XBD_T_JOINED && status == XBD_S_INVALID)) {
		/* It is not what it said when it promised: metadata was lost, and with it maybe
		 * what it was given since. In a new epoch it says again what it has. */
		co_report(sh, CO_EVENT_BLANK, slot, status);
		co_epoch_begin(sh);
		return;
	}
	if (status != XBD_S_OK)
		return;
	if (type == XBD_T_JOINED && co_replica_may(r, REPLICA_HAS_JOINED))
		take_joined(sh, slot);
	else if (type == XBD_T_SYNCED && co_replica_may(r, REPLICA_HAS_SYNCED))
		take_synced(sh, slot);
	else if (type == XBD_T_ACCEPTED && XBD_VER_SEQ(m->h.ver) > sh->recovery.seen_request)
		take_accepted(sh, slot);
	else if (type == XBD_T_RETIRED && (sh->members.former >> slot & 1))
		co_member_free_slot(sh, slot);
}
