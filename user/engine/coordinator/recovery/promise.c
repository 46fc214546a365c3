/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/promise.h"

#include <string.h>

#include "engine/coordinator/liveness/lease.h"
#include "engine/coordinator/recovery/epoch.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/resolve.h"
#include "engine/coordinator/recovery/starts.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"

#define REOPEN_PAUSE_NS (10 * NS_MS)

static bool is_vacant(const struct co_shard *sh, uint8_t slot)
{
	return sh->phase == CO_SERVING && sh->replica[slot].node == XBD_SLOT_NONE &&
	       uuid_zero(&sh->record.member[slot]) && uuid_zero(&sh->record.base[slot]);
}

/*
 * A member keeps its slot: a store that is another one by its own record answers at the address of
 * this one. Taken for it, the next record would name both in each other's place. Unless somebody
 * else or nobody has that other slot: then it is a former member whose record is old.
 */
static bool has_other_slot(const struct co_shard *sh, const struct xbd_state *st, uint8_t slot)
{
	if (slot != XBD_SLOT_WITNESS && uuid_equal(&st->rec.member[slot], &st->store))
		return false;
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (uuid_equal(&st->rec.member[i], &st->store))
			return !co_has_promised(&sh->replica[i]) && !is_vacant(sh, i);
	return slot != XBD_SLOT_WITNESS && uuid_equal(&st->rec.witness, &st->store);
}

/*
 * The node does not hold the shard, or says that its replica moved away. If the record still has a
 * store in that slot, the node comes back in the place of that one, and is filled.
 */
static void take_refusal(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	bool joins = sh->members.joining >> slot & 1 ||
		     (sh->phase != CO_OPENING && slot != XBD_SLOT_WITNESS &&
		      !uuid_zero(&sh->recovery.from.member[slot])) ||
		     (slot == XBD_SLOT_WITNESS &&
		      (status == XBD_S_MOVED || !rec_has_witness(&sh->recovery.from)));
	bool former = sh->members.former >> slot & 1;

	if (status == XBD_S_MOVED && sh->phase == CO_OPENING)
		return; /* which of them it is, the record tells */

	if (status == XBD_S_MOVED && !joins && !former) {
		/* the catalogue is older than the record it sent */
		co_member_set_former(sh, slot, true);
		co_report(sh, CO_EVENT_MOVED, slot, 0);
		return;
	}
	if ((status == XBD_S_NOSHARD || (status == XBD_S_MOVED && !former)) &&
	    sh->phase != CO_OPENING && co_replica_may(&sh->replica[slot], REPLICA_HAS_NO_SHARD)) {
		co_replica_advance(sh, slot, REPLICA_HAS_NO_SHARD);
		if (!joins) /* one that joins is expected to have nothing */
			co_report(sh, CO_EVENT_BLANK, slot, status);
	}
}

/* False = it makes no sense, or is for another slot or owner. */
static bool take_state(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct xbd_state *st = &sh->replica[slot].identity.promised;

	memcpy(st, m->body, sizeof(*st));
	if (!st->rec.n) /* lost with the shard page: it continues like a blank replica */
		st->rec = sh->catalogue;
	/* addresses are not signed: another owner's PROMISE may have been replayed from ours */
	if (!uuid_equal(&st->owner, &sh->co->cfg.owner) && XBD_RULE(A10_OWNER))
		return false;
	return st->nlin <= XBD_LINEAGE_MAX && st->nhist <= XBD_HISTORY_MAX &&
	       st->rec.n <= XBD_REPLICAS_MAX && !has_other_slot(sh, st, slot);
}

static void note_last_write(struct co *co, uint64_t age)
{
	if (age && age * NS_MS < co->now)
		co->standby.foreign_write_at =
			max_u64(co->standby.foreign_write_at, co->now - age * NS_MS);
}

/* A node of 0.1.6 does not report how its store was stopped. */
static bool has_crashed(const struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	return XBD_LEVEL_OF(m->h.ver2) ? m->h.ver2 & XBD_PROMISED_CRASHED
				       : co_starts_has_restarted(sh, slot);
}

/* An opening that waits repeats its PROMISE, and so learns of XBD_INFO_STOP_WAITING. */
static void note_end_of_wait(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_identity *id = &sh->replica[slot].identity;
	struct xbd_state st;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || has_crashed(sh, slot, m))
		return;
	memcpy(&st, m->body, sizeof(st));
	if (st.boot == id->promised.boot)
		id->has_crashed = false;
}

void co_promise_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_replica *r = &sh->replica[slot];
	uint8_t status = XBD_STATUS(m->h.stamp);

	if (co_has_promised(r)) {
		note_end_of_wait(sh, slot, m);
		return;
	}
	r->identity.has_replied = true;
	r->identity.lacks_shard = status == XBD_S_MOVED || status == XBD_S_NOSHARD;
	if (co_member_has_left(sh, slot) && r->identity.lacks_shard) {
		co_member_free_slot(sh, slot);
		return;
	}
	if (status != XBD_S_OK) {
		take_refusal(sh, slot, status);
		return;
	}
	r->identity.too_old = ~m->h.ver2 & XBD_PROMISED_FEATURES;
	if (r->identity.too_old || !take_state(sh, slot, m))
		return;
	co_replica_advance(sh, slot, REPLICA_HAS_PROMISED);
	r->identity.has_crashed = has_crashed(sh, slot, m);
	co_lease_set_grant(sh->co, r, m->h.commit);
	if (!sh->recovery.served)
		note_last_write(sh->co, m->h.ver2 >> XBD_PROMISED_AGE_SHIFT);
	co_link_set_alive(&r->link, true); /* all are compared: co_data_path_changed() is about
					    * what comes then */
	co_starts_find_old_copies(sh);
	if (sh->phase == CO_OPENING) {
		if (co_restart_needs_epoch(sh))
			co_epoch_begin(sh);
		else if (!sh->recovery.majority_at &&
			 (co_restart_has_majority(sh) || co_resolve_is_possible(sh)))
			sh->recovery.majority_at = sh->co->now;
		return;
	}
	if (slot != XBD_SLOT_WITNESS)
		co_resolve_learner(sh, slot);
	if (sh->phase != CO_RESOLVING && XBD_RULE(A17_KNOWN))
		co_starts_update(sh); /* the others learn of this start before it counts */
}

uint32_t co_promise_find_successor(const struct co_shard *sh, uint8_t slot)
{
	const struct co_recovery *rc = &sh->recovery;
	const struct xbd_state *st = &sh->replica[slot].identity.promised;

	return rc->served_epoch && co_has_promised(&sh->replica[slot]) &&
			       st->synced > rc->sync_epoch && XBD_RULE(A17_SUCCESSOR)
		       ? st->synced
		       : 0;
}

/*
 * Another owner may have changed the members since the store promised, and the stores for which the
 * opening waits may be gone for good. If those that have promised are a majority now, the store is
 * asked for its promise again, and refuses. Else it is left alone: a higher epoch would take the
 * volume from an owner that reaches a majority.
 */
void co_promise_receive_state(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	const struct xbd_state *then = &sh->replica[slot].identity.promised;
	struct xbd_state now;

	if (sh->phase != CO_OPENING || !co_has_promised(&sh->replica[slot]) ||
	    XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.block != sh->id)
		return;
	co_member_report_damaged(sh);
	memcpy(&now, m->body, sizeof(now));
	if (uuid_equal(&now.store, &then->store) && now.prom > sh->epoch &&
	    co_has_majority(sh, &now.rec, co_slots_promised(sh)))
		co_epoch_forget_replica(sh, slot);
}

/*
 * Somebody has sent the answer of another store in this one's name, which means nothing; or has
 * sent this one the PROMISE for another, so that it takes itself for that: the next epoch's puts it
 * right.
 */
void co_promise_receive_misnamed(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	const struct co_replica *as = &sh->replica[m->h.sender % XBD_SLOTS];
	uint8_t status = XBD_STATUS(m->h.stamp);
	struct xbd_state st;

	if (co_has_promised(&sh->replica[slot]))
		return;
	if (m->h.type == XBD_T_LEASED) {
		/* it promised this epoch in another's name, and has started since */
		if (status == XBD_S_INVALID)
			co_restart_of_node(sh, slot);
		return;
	}
	if (status != XBD_S_OK || m->h.sender >= XBD_SLOTS)
		return;
	memcpy(&st, m->body, sizeof(st));
	if (co_has_promised(as) && uuid_equal(&as->identity.promised.store, &st.store))
		return;
	if (sh->phase == CO_SERVING)
		co_want_new_epoch(sh);
	else if (!sh->recovery.retry_at)
		sh->recovery.retry_at = sh->co->now + REOPEN_PAUSE_NS;
}

bool co_promise_receive_stale(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_recovery *rc = &sh->recovery;
	uint32_t promised = XBD_VER_EPOCH(m->h.ver);
	struct co *co = sh->co;

	if (XBD_VER_EPOCH(m->h.ver2) != sh->epoch || promised < sh->epoch)
		return false; /* about an epoch of ours that is over */
	co_link_note_answer(&sh->replica[slot].link);
	sh->seen_epoch = max_u64(sh->seen_epoch, promised);
	if (co->cfg.yields || (co->cfg.yields_at_first && !rc->served))
		return true;
	if (rc->served && (promised > sh->epoch || sh->phase != CO_SERVING)) {
		/* Opening again, and our number is another's: it may have served in between and
		 * dropped what we had in flight. A higher number would bring that back. */
		return true;
	}
	if (sh->phase == CO_SERVING) {
		/* it promised our number to another host, which did not get a majority: take a
		 * higher one some day */
		co_want_new_epoch(sh);
	} else if (!rc->retry_at) {
		rc->retry_at = co->now + REOPEN_PAUSE_NS + co_random(co) % (4 * REOPEN_PAUSE_NS);
	}
	return false;
}
