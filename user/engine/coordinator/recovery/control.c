/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/control.h"

#include <string.h>

#include "engine/coordinator/recovery/salvage.h"
#include "engine/coordinator/liveness/rest.h"
#include "engine/coordinator/recovery/await.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"

void co_control_clear(struct co_shard *sh, uint8_t slot)
{
	sh->replica[slot].control = (struct co_control){.at = sh->co->now};
}

/*
 * No member any more. While the record still counts it among the old members it has to agree like
 * them; when it has left, it gets the record that says so, and then it may drop its data.
 */
static uint8_t choose_for_former(const struct co_shard *sh, uint8_t slot)
{
	bool left = co_member_has_left(sh, slot);

	if (sh->phase == CO_RESOLVING || (!left && uuid_zero(&sh->record.base[slot])))
		return 0;
	if (!(sh->recovery.accepted >> slot & 1))
		return XBD_T_ACCEPT;
	return co_salvage_is_done(sh, slot) ? XBD_T_RETIRE : 0;
}

/* Does it hold everything, so that it may count? */
static bool is_ready_to_sync(const struct co_shard *sh, uint8_t slot)
{
	uint8_t voters = co_slots_voting(sh);

	if (!co_scan_is_done(sh, slot) || sh->replica[slot].dirty.count ||
	    co_resync_works_on(sh, slot) || co_inflight_owes_repair(sh, slot))
		return false;
	if ((voters >> slot & 1) && sh->phase == CO_RESOLVING)
		FOR_SLOTS (sh, i)
			if ((voters >> i & 1) && !co_scan_is_done(sh, i))
				return false;
	/* a majority must know this start before its acknowledgements count */
	return sh->phase != CO_SERVING || co_is_accepted(sh);
}

/* Which control message this replica needs next; 0 = none. */
static uint8_t choose_message(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];
	bool accepted = sh->recovery.accepted >> slot & 1;

	if (!co_has_promised(r))
		return r->state == REPLICA_BLANK || r->state == REPLICA_OTHER_VOLUME
			       ? XBD_T_CREATE
			       : XBD_T_PROMISE;
	if (sh->phase == CO_OPENING && !sh->recovery.majority_at)
		return XBD_T_STATE;
	/* A standby would take an unresponsive owner for dead, and serve the clone that this one
	 * refuses, or restart the wait for a member. */
	if (sh->phase == CO_OPENING)
		return sh->acked.missing || co_awaits_promises(sh) ? XBD_T_PROMISE : 0;
	if (sh->phase == CO_DEAD)
		return 0;
	if ((slot == XBD_SLOT_WITNESS || co_is_synced(r)) && co_awaits_syncs(sh) &&
	    XBD_RULE(W5_PRESENT))
		return XBD_T_PROMISE; /* for standbys too */
	if (slot == XBD_SLOT_WITNESS)
		return sh->phase != CO_RESOLVING && !accepted ? XBD_T_ACCEPT : 0;
	if (sh->members.former >> slot & 1)
		return choose_for_former(sh, slot);
	if (r->state == REPLICA_LEARNER)
		return XBD_T_JOIN;
	if (sh->phase == CO_SERVING && !accepted)
		return XBD_T_ACCEPT;
	if (!co_is_synced(r))
		return is_ready_to_sync(sh, slot) || !XBD_RULE(A3_COPY) ? XBD_T_SYNC : 0;
	return sh->phase != CO_RESOLVING && !accepted ? XBD_T_ACCEPT : 0;
}

static void send_message(struct co_shard *sh, uint8_t slot, uint8_t type)
{
	const struct co_identity *id = &sh->replica[slot].identity;
	const struct co_recovery *rc = &sh->recovery;
	struct xbd_promise promise = {.owner = sh->co->cfg.owner, .slot = slot};
	struct xbd_join join = {
		.rec = rc->from, .anc = id->ancestor, .nlin = rc->nlineage, .alias = id->alias};
	struct xbd_sync sync = {.nlin = rc->nlineage, .store = id->promised.store};
	struct xbd_accept accept = {.rec = sh->record};
	struct xbd_send s = {
		.type = type,
		.sender = XBD_SLOT_NONE,
		.shard = sh->id,
		.ver = co_new_request_number(sh),
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	memcpy(join.lin, rc->lineage, rc->nlineage * sizeof(rc->lineage[0]));
	memcpy(sync.lin, rc->lineage, rc->nlineage * sizeof(rc->lineage[0]));
	memcpy(accept.seen, rc->seen, sizeof(accept.seen));
	if (type == XBD_T_PROMISE) {
		s.ver2 = rec_volume_tag(&sh->catalogue.volume);
		s.commit = XBD_LEVEL << XBD_LEVEL_SHIFT | (sh->co->cfg.books ? XBD_KNOWS_BOOKS : 0);
		s.body = &promise;
		s.body_len = sizeof(promise);
	} else if (type == XBD_T_CREATE) {
		s.body = &sh->catalogue;
		s.body_len = sizeof(sh->catalogue);
	} else if (type == XBD_T_JOIN) {
		s.body = &join;
		s.body_len = sizeof(join);
	} else if (type == XBD_T_SYNC) {
		s.ver2 = id->promised.boot;
		s.body = &sync;
		s.body_len = sizeof(sync);
	} else if (type == XBD_T_ACCEPT) {
		s.ver2 = sh == sh->co->shards ? co_use_word(sh->co, USE_OPEN) : 0;
		s.body = &accept;
		s.body_len = sizeof(accept);
	}
	co_send_to(sh, bit8(slot), &s);
}

/* While the volume rests, a store that is down is asked as seldom as the others. */
static uint64_t longest_pause_ns(const struct co *co)
{
	return co_rests(co) && co->rest_every_ns > CTL_MAX_NS ? co->rest_every_ns : CTL_MAX_NS;
}

static uint64_t find_due_time(const struct co *co, const struct co_control *c)
{
	if (c->type == XBD_T_STATE)
		return c->at + max_u64(longest_pause_ns(co), UNRESOLVED_NS);
	return c->at + min_u64(c->backoff_ns, longest_pause_ns(co));
}

void co_control_tick(struct co_shard *sh, uint8_t slot)
{
	struct co_control *c = &sh->replica[slot].control;
	uint8_t type = choose_message(sh, slot);

	if (type != c->type)
		*c = (struct co_control){.type = type, .at = sh->co->now};
	if (!type || sh->co->now < find_due_time(sh->co, c))
		return;
	c->backoff_ns = backoff_next(c->backoff_ns, CTL_FIRST_NS, longest_pause_ns(sh->co));
	c->at = sh->co->now;
	if (type == XBD_T_SYNC)
		sh->recovery.sync_epoch = sh->epoch;
	send_message(sh, slot, type);
}

uint64_t co_control_deadline(const struct co_shard *sh, uint8_t slot)
{
	const struct co_control *c = &sh->replica[slot].control;
	uint8_t type = choose_message(sh, slot);

	if (!type)
		return UINT64_MAX;
	return type == c->type ? find_due_time(sh->co, c) : 0;
}
