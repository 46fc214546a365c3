/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/epoch.h"

#include "engine/coordinator/liveness/lease.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/read/trim.h"
#include "engine/coordinator/recovery/await.h"
#include "engine/coordinator/recovery/control.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/turn.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/acked.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/flow.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/core/epochs.h"

#define EPOCH_BURST 16u /* more than a change of members needs */

void co_epoch_forget_replica(struct co_shard *sh, uint8_t slot)
{
	struct co_replica *r = &sh->replica[slot];

	co_replica_start_over(r);
	r->identity = (struct co_identity){0};
	sh->recovery.accepted &= (uint8_t)~bit8(slot);
	sh->recovery.restarted &= (uint8_t)~bit8(slot);
	co_member_set_former(sh, slot, false);
	co_link_clear(&r->link);
	co_lease_forget(r);
	co_control_clear(sh, slot);
	co_scan_clear(r);
	co_dirty_clear(sh, slot);
	co_cuts_forget_replica(sh, slot);
	co_flow_clear(&r->flow);
	co_inflight_forget_repairs(r);
}

/* Whatever keeps opening the shard, it gets a burst of epochs at once and the others slowly. */
static void take_next_epoch(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;
	uint64_t now = sh->co->now, each_ns = epoch_least_ns(sh->seen_epoch);

	if (sh->seen_epoch == XBD_EPOCH_MAX) {
		sh->epoch = XBD_EPOCH_MAX;
		rc->not_before = UINT64_MAX;
		return;
	}
	sh->epoch = ++sh->seen_epoch;
	rc->paid_until = max_u64(rc->paid_until, now) + each_ns;
	rc->not_before = rc->paid_until - min_u64(rc->paid_until, EPOCH_BURST * each_ns);
}

void co_epoch_begin(struct co_shard *sh)
{
	struct co_recovery *rc = &sh->recovery;

	XBD_ASSERT(sh->seen_epoch >= sh->epoch && sh->seen_epoch <= XBD_EPOCH_MAX);
	co_acked_end_epoch(sh);
	co_cuts_end_epoch(sh);
	co_inflight_end_epoch(sh);
	co_read_end_epoch(sh);
	co_trim_end_epoch(sh);
	co_resync_end_epoch(sh);
	co_lease_end(sh);
	co_content_clear(sh);
	sh->lost = (struct co_lost){0};
	take_next_epoch(sh);
	sh->phase = CO_OPENING;
	co_turn_ask(sh);
	sh->request_number = 0;
	rc->seen_request = 0;
	rc->majority_at = rc->first_sync_at = rc->retry_at = 0;
	rc->progress_at = sh->co->now;
	co_forget_wanted_epoch(sh);
	co_wake(sh);
	FOR_SLOTS (sh, i)
		co_epoch_forget_replica(sh, i);
	sh->co->n.opens++;
	co_report(sh, CO_EVENT_OPENING, XBD_SLOT_NONE, sh->epoch);
}

void co_epoch_end_last(struct co_shard *sh)
{
	XBD_ASSERT(sh->co->fenced && list_is_empty(&sh->writes.list));
	sh->phase = CO_DEAD;
	co_resync_end_epoch(sh);
}

/* --- restarted nodes --- */

/* A store that is only to join has no voice: with it, a minority of the members could pass for a
 * majority. */
bool co_restart_has_majority(const struct co_shard *sh)
{
	const struct xbd_record *rec = sh->record.n ? &sh->record : &sh->catalogue;
	uint8_t voices = rec_slots(rec) | (rec_has_witness(rec) ? bit8(XBD_SLOT_WITNESS) : 0);
	unsigned n = 0;

	FOR_SLOTS (sh, i)
		n += (voices >> i & 1) &&
		     ((sh->recovery.restarted >> i & 1) || co_has_promised(&sh->replica[i]));
	return n >= rec->n / 2u + 1;
}

/*
 * An owner that has served must not pass over a number that another may have served with: it takes
 * the next one when a majority has promised this one to it.
 */
bool co_restart_needs_epoch(const struct co_shard *sh)
{
	bool any = false;

	FOR_SLOTS (sh, i)
		any |= sh->recovery.restarted >> i & 1;
	return any && (!sh->recovery.served || co_restart_has_majority(sh));
}

void co_restart_of_node(struct co_shard *sh, uint8_t slot)
{
	if (!(sh->recovery.restarted >> slot & 1))
		co_report(sh, CO_EVENT_RESTARTED, slot, 0);
	sh->recovery.restarted |= bit8(slot);
	co_await_note_restart(sh, slot);
	if (sh->phase != CO_OPENING || co_restart_needs_epoch(sh))
		co_epoch_begin(sh);
}
