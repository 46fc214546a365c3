/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/resolve.h"

#include <string.h>

#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/starts.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/acked.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/state/torn.h"

/* The records in the promises, newest first. */
static unsigned sort_records(const struct co_shard *sh, uint8_t here, struct xbd_record *out)
{
	unsigned n = 0;

	FOR_SLOTS (sh, i) {
		const struct co_identity *id = &sh->replica[i].identity;
		const struct xbd_record *rec = &id->promised.rec;
		unsigned at;

		if (!(here >> i & 1) || id->old_copy || rec->n == 0)
			continue;
		for (at = n++; at > 0 && rec_is_newer(rec, &out[at - 1]); at--)
			out[at] = out[at - 1];
		out[at] = *rec;
		co_member_strike_lost(sh, &out[at]);
	}
	return n;
}

static uint32_t synced_epoch(const struct co_shard *sh, uint8_t slot)
{
	return sh->replica[slot].identity.promised.synced;
}

/* Disks were declared lost after this record. Any store that is missing may have served since, also
 * one that the record does not name: a later declaration may have been the opposite one. */
static bool is_superseded(const struct co_shard *sh, const struct xbd_record *rec, uint8_t here)
{
	uint8_t members = rec_slots(rec) | (uint8_t)(rec_has_witness(rec) << XBD_SLOT_WITNESS);

	if (!rec_gen_is_older(rec->gen, sh->recovery.least_gen) || !XBD_RULE(A20_GENERATION))
		return false;
	for (uint8_t i = 0; i < XBD_SLOTS; i++) {
		bool listed = sh->replica[i].node != XBD_SLOT_NONE && !(sh->members.lost >> i & 1);

		if ((listed || members >> i & 1) && !(here >> i & 1))
			return true;
		if (members >> i & 1 && !co_is_member(sh, rec->member, &rec->witness, i))
			return true;
	}
	return false;
}

bool co_resolve_is_superseded(const struct co_shard *sh)
{
	struct xbd_record recs[XBD_SLOTS];
	uint8_t here = co_slots_promised(sh);

	return sort_records(sh, here, recs) && is_superseded(sh, &recs[0], here);
}

static void note_superseded(struct co_shard *sh)
{
	bool is = co_resolve_is_superseded(sh);

	if (is && !sh->recovery.superseded)
		co_report(sh, CO_EVENT_SUPERSEDED, XBD_SLOT_NONE, 0);
	sh->recovery.superseded = is;
}

/* The record to resolve from with these promises. False = wait for more. */
static bool choose_record(const struct co_shard *sh, uint8_t here, struct xbd_record *out)
{
	struct xbd_record recs[XBD_SLOTS];
	unsigned n = sort_records(sh, here, recs);

	for (unsigned k = 0; k < n; k++) {
		const struct xbd_record *q = &recs[k];
		unsigned in_d = 0;
		uint32_t newest = 0;

		if (!co_has_majority(sh, q, here) || !co_has_base_majority(sh, q, here) ||
		    is_superseded(sh, q, here))
			return false;
		for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
			if (!((q->d_mask & here) >> i & 1) ||
			    !co_is_member(sh, q->member, &q->witness, i))
				continue;
			in_d++;
			if (synced_epoch(sh, i) > newest)
				newest = synced_epoch(sh, i);
		}
		if (in_d + q->w < count_bits(q->d_mask) + 1 && XBD_RULE(A15_DATA))
			return false;
		if (newest < q->epoch && !sh->members.lost && XBD_RULE(A14_DEAD_RECORD))
			continue; /* never served: nothing was written under it */
		*out = *q;
		return true;
	}
	return false;
}

bool co_resolve_is_possible(const struct co_shard *sh)
{
	struct xbd_record rec;

	return choose_record(sh, co_slots_promised(sh), &rec) || co_member_find_last_copies(sh);
}

uint8_t co_resolve_find_needed(const struct co_shard *sh)
{
	const uint8_t here = co_slots_promised(sh);
	struct xbd_record rec;

	return choose_record(sh, here, &rec) ? co_torn_find_awaited(sh, &rec, here) : 0;
}

static uint32_t find_newest_epoch(const struct co_shard *sh, const struct xbd_record *rec,
				  uint8_t here)
{
	uint32_t newest = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((here >> i & 1) && co_is_member(sh, rec->member, &rec->witness, i) &&
		    synced_epoch(sh, i) > newest)
			newest = synced_epoch(sh, i);
	return newest;
}

/*
 * Epochs between the newest record's and the voters' were opened and never served: their record
 * would be here. They are left out, so that a row of failed openings does not push out the last
 * served epoch: a store that must roll back behind that one takes its copy of acknowledged writes
 * out of the quorum. A dead record counts here, because it may have replaced one that was served.
 */
static void set_lineage(struct co_shard *sh, const struct xbd_state *st)
{
	struct co_recovery *rc = &sh->recovery;
	uint32_t recorded = rc->from.epoch;

	XBD_ASSERT(st->nlin <= XBD_LINEAGE_MAX);
	FOR_SLOTS (sh, i)
		if (co_has_promised(&sh->replica[i]))
			recorded = (uint32_t)max_u64(recorded,
						     sh->replica[i].identity.promised.rec.epoch);
	rc->nlineage = 1;
	rc->lineage[0] = sh->epoch;
	for (unsigned i = 0; i < st->nlin && rc->nlineage < XBD_LINEAGE_MAX; i++)
		if (st->lin[i] == st->synced || st->lin[i] <= recorded)
			rc->lineage[rc->nlineage++] = st->lin[i];
}

static bool is_in_lineage(const struct co_shard *sh, uint32_t epoch)
{
	for (uint32_t i = 0; i < sh->recovery.nlineage; i++)
		if (sh->recovery.lineage[i] == epoch)
			return true;
	return false;
}

static struct xbd_uuid make_random_uuid(struct co *co)
{
	uint64_t half[2] = {co_random(co) | 1, co_random(co)};
	struct xbd_uuid u;

	memcpy(&u, half, sizeof(u));
	return u;
}

/* The last epoch that the replica has in common with the voters, and its commit point then. */
static uint64_t find_ancestor(const struct co_shard *sh, uint8_t slot, uint32_t *epoch)
{
	const struct co_identity *id = &sh->replica[slot].identity;
	const struct xbd_state *st = &id->promised;

	*epoch = 0;
	if (id->old_copy)
		return 0;
	if (!XBD_RULE(A5_LINEAGE) || co_is_newcomer(sh, slot) ||
	    (!id->foreign && st->synced && is_in_lineage(sh, st->synced))) {
		*epoch = st->synced;
		return st->comp;
	}
	for (unsigned i = 0; i < st->nhist && !id->foreign; i++)
		if (is_in_lineage(sh, st->hist[i].epoch)) {
			*epoch = st->hist[i].epoch;
			return st->hist[i].comp;
		}
	return 0;
}

/*
 * What an epoch has adopted without serving can still be dropped, on some of its stores only. So
 * they are compared from the last commit point of an epoch that has a record or complete writes.
 */
static uint64_t find_settled_point(const struct co_shard *sh, uint64_t point)
{
	uint32_t epoch = XBD_VER_EPOCH(point), recorded = sh->recovery.from.epoch;
	uint64_t settled = recorded <= epoch ? XBD_VER(recorded, 0) : 0;

	if (XBD_VER_SEQ(point) || !XBD_RULE(C20_UNSERVED))
		return point;
	FOR_BITS (i, co_slots_promised(sh)) {
		const struct xbd_state *st = &sh->replica[i].identity.promised;

		if (st->rec.epoch == epoch)
			return point;
		for (unsigned k = 0; k <= st->nhist; k++) {
			uint64_t comp = k < st->nhist ? st->hist[k].comp : st->comp;

			if (XBD_VER_SEQ(comp) && XBD_VER_EPOCH(comp) <= epoch)
				settled = max_u64(settled, comp);
		}
	}
	return min_u64(settled, point);
}

void co_resolve_learner(struct co_shard *sh, uint8_t slot)
{
	struct co_identity *id = &sh->replica[slot].identity;
	const struct xbd_uuid *member = &sh->recovery.from.member[slot];
	bool former = uuid_zero(member) && !(sh->members.joining >> slot & 1);

	XBD_ASSERT(slot != XBD_SLOT_WITNESS);
	id->ancestor = 0;
	co_member_set_former(sh, slot, former);
	if (former)
		return;
	co_replica_advance(sh, slot, REPLICA_IS_TO_LEARN);
	id->foreign = id->old_copy || !uuid_equal(&id->promised.store, member);
	if (id->old_copy)
		id->alias = make_random_uuid(sh->co);
	co_scan_learner(sh, slot, find_settled_point(sh, find_ancestor(sh, slot, &id->ancestor)));
}

/*
 * Members that were synced last, but were away since and lack many writes, or a snapshot: a voter
 * is repaired before it can get the cut. That is no reason if a store that seems current has
 * restarted, because it may have lost a write that the other has.
 */
static uint8_t find_left_behind(const struct co_shard *sh, const struct xbd_record *rec,
				uint32_t newest)
{
	uint64_t most = 0;
	uint8_t members = 0, mask = 0, before_cut = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		if (!co_is_member(sh, rec->member, &rec->witness, i))
			continue;
		members |= bit8(i);
		most = max_u64(most, sh->replica[i].identity.promised.comp);
	}
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((members >> i & 1) && synced_epoch(sh, i) == newest &&
		    (most - sh->replica[i].identity.promised.comp) % CUT_JUMP > sh->co->cfg.behind)
			mask |= bit8(i);
	FOR_BITS (i, XBD_RULE(K22_CUTS_FIRST) ? members : 0) {
		if (most - sh->replica[i].identity.promised.comp >= CUT_JUMP)
			before_cut |= synced_epoch(sh, (uint8_t)i) == newest ? bit8(i) : 0;
		else if (co_starts_has_restarted(sh, (uint8_t)i))
			return mask;
	}
	return mask | before_cut;
}

/* It has promised, so only its reads hang. */
static bool has_hung_disk(const struct co_shard *sh, uint8_t slot)
{
	return slot != XBD_SLOT_WITNESS && co_has_promised(&sh->replica[slot]) &&
	       sh->co->node[sh->replica[slot].node].disk.hung;
}

static uint8_t drop_if_spare(const struct co_shard *sh, uint8_t here, uint8_t slots,
			     uint32_t newest)
{
	uint8_t rest = here & (uint8_t)~slots;
	struct xbd_record rec;

	return slots && choose_record(sh, rest, &rec) &&
			       find_newest_epoch(sh, &rec, rest) == newest &&
			       !co_torn_find_needed(sh, &rec, rest) &&
			       !co_torn_find_awaited(sh, &rec, rest)
		       ? rest
		       : here;
}

/*
 * Whom to decide with. All that one voter lacks is compared before the volume serves: if the others
 * are enough, one that is far behind or has a hung disk is taken for one that answered too late,
 * and learns. Unless a copy was missing the last time, which it may have.
 */
static uint8_t choose_promises(const struct co_shard *sh)
{
	uint8_t here = co_slots_promised(sh), hung = 0;
	struct xbd_record rec;
	uint32_t newest;

	if (!choose_record(sh, here, &rec) || sh->recovery.gather_ns > GATHER_NS)
		return here;
	newest = find_newest_epoch(sh, &rec, here);
	FOR_SLOTS (sh, i)
		if (has_hung_disk(sh, i))
			hung |= bit8(i);
	here = drop_if_spare(sh, here, hung, newest);
	return drop_if_spare(sh, here, find_left_behind(sh, &rec, newest), newest);
}

/* Returns their slots. */
static uint8_t name_voters(struct co_shard *sh, uint8_t here, uint32_t newest)
{
	struct co_recovery *rc = &sh->recovery;
	uint8_t voters = 0;

	rc->newest = newest;
	rc->commit_point = UINT64_MAX;
	rc->newest_written = rc->others_wrote = false;
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct xbd_state *promised = &sh->replica[i].identity.promised;

		if (!(here >> i & 1) || !co_is_member(sh, rc->from.member, &rc->from.witness, i) ||
		    (promised->synced != newest && XBD_RULE(A1_SYNCED)))
			continue;
		co_replica_advance(sh, i, REPLICA_IS_TO_VOTE);
		voters |= bit8(i);
		rc->commit_point = min_u64(rc->commit_point, promised->comp);
		rc->newest_written |= promised->comp != XBD_VER(newest, 0);
		if (promised->synced == newest)
			set_lineage(sh, promised);
	}
	return voters;
}

bool co_resolve_finds_larger(const struct co_shard *sh)
{
	const struct xbd_record *from = &sh->recovery.from;

	return XBD_RULE(R1_LONGER) && rec_knows_extent(from) &&
	       (from->used > sh->blocks || from->marks & ~sh->catalogue.marks & XBD_MARK_MORE);
}

/* The metadata may not know that the volume has a book. */
static void adopt_marks(struct co_shard *sh)
{
	sh->catalogue.marks |= sh->recovery.from.marks & XBD_MARKS_FOR_GOOD;
	FOR_BITS (i, co_slots_promised(sh))
		sh->catalogue.marks |= sh->replica[i].identity.promised.rec.marks & XBD_MARK_BOOK;
}

static bool resolve(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;
	uint8_t here = choose_promises(sh), voters;
	uint32_t newest;

	note_superseded(sh);
	if (!choose_record(sh, here, &rc->from) || co_resolve_finds_larger(sh))
		return false;
	adopt_marks(sh);
	newest = find_newest_epoch(sh, &rc->from, here);
	if ((newest < rc->from.epoch && !sh->members.lost) ||
	    newest == 0) /* invariant 14: wait, never guess */
		return false;
	if (!co_acked_check_epoch(sh, newest))
		return false;
	if (sh->members.lost)
		co_member_report_lost(sh);
	voters = name_voters(sh, here, newest);
	XBD_ASSERT(voters);
	co_acked_mark_regions(sh, voters);
	co_torn_note_resolved(sh, here);
	co_member_note_resolved(sh);
	FOR_SLOTS (sh, i) {
		if (!co_has_promised(&sh->replica[i]) || i == XBD_SLOT_WITNESS)
			continue;
		if (voters >> i & 1)
			co_scan_voter(sh, i, voters, find_settled_point(sh, rc->commit_point));
		else
			co_resolve_learner(sh, i);
		if (!(here >> i & 1) && has_hung_disk(sh, i) &&
		    co_has_enough_members(sh, &rc->from, here))
			co_link_fail(sh, i, FAILURE_HUNG);
	}
	return true;
}

/*
 * Last copies without a synced epoch vote with the current one. No other store shares that, so all
 * are compared in full, and hosts that cache the volume's data see that it has changed.
 */
bool co_resolve(struct co_shard *sh)
{
	uint8_t last = co_member_find_last_copies(sh);
	struct co_identity before[XBD_SLOTS];
	bool has_synced = false;

	FOR_BITS (i, last)
		has_synced |= synced_epoch(sh, i) != 0;
	FOR_BITS (i, last) {
		struct co_identity *id = &sh->replica[i].identity;

		before[i] = *id;
		id->salvaged = true;
		id->old_copy = false;
		if (!has_synced)
			id->promised.synced = sh->epoch;
	}
	if (resolve(sh))
		return true;
	FOR_BITS (i, last) /* an intact replica may still promise */
		sh->replica[i].identity = before[i];
	return false;
}
