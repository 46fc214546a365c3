/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/replica/crash.h"

#include "engine/core/crash.h"
#include "engine/core/torn.h"

/* A store may be synced in an epoch, and acknowledge its writes, before it has its record. */
bool replica_was_open(const struct xbd_state *state)
{
	return state->synced > state->rec.bal || torn_find(state, state->synced).version ||
	       (crash_find_accepting_start(state) &&
		!(crash_get_notes(state->seen) & CRASH_RELEASED && XBD_RULE(W10_RELEASED)));
}

/* A RELEASE that ends a failed opening, or that arrives after the crash, proves nothing. */
void replica_note_release(const struct replica_shard *sh, struct xbd_state *state)
{
	if (sh->closed && state->rec.bal == state->prom && state->prom > sh->promised_before &&
	    crash_find_accepting_start(state))
		crash_set_notes(state->seen, crash_get_notes(state->seen) | CRASH_RELEASED);
}

bool replica_has_crashed(const struct replica *r, const struct replica_shard *sh)
{
	const struct xbd_state *state = sh && sh->was_open ? replica_get_state(r, sh->id) : NULL;

	return state && crash_find_accepting_start(state) < r->info.crash_boot && !r->cfg.witness;
}

/* The start counter keeps a replayed request from ending the wait after a later crash. */
void replica_stop_waiting(struct replica *r, const struct xbd_hdr *h)
{
	struct replica_shard *sh = replica_find_shard(r, h->shard);

	XBD_ASSERT(h->type == XBD_T_INFO && h->block == XBD_INFO_STOP_WAITING);
	if (sh && h->commit == r->info.boot)
		sh->was_open = false;
}
