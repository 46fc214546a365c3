/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/rest.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/memory.h"
#include "engine/coordinator/state/slots.h"

#define LATE_MS	 2000u		/* a store that does not answer is asked ten times a second */
#define GONE_NS	 (5000 * NS_MS) /* a host that says nothing for that long is not there */
#define FRESH_NS (500 * NS_MS)	/* so long an answer tells how the stores are now */

/* A store that is down, or whose disk has failed, has nothing to do until it is back. */
static bool is_replica_quiet(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];
	const struct co_host *h = &sh->co->host[r->node];

	/* But why it is down has to be known: nobody asks while the volume rests. */
	if (!r->link.alive)
		return !h->late_since || sh->co->now - h->late_since >= GONE_NS;
	if (r->link.asked_at)
		return false;
	return r->link.failed_at || slot == XBD_SLOT_WITNESS ||
	       (co_is_synced(r) && !r->dirty.count);
}

static bool is_shard_quiet(const struct co_shard *sh)
{
	if (sh->phase != CO_SERVING || sh->leases.suspended || sh->leases.record_change_at ||
	    sh->new_epoch_wanted || sh->admission.wanted || sh->writes.count || sh->resync.njobs)
		return false;
	FOR_SLOTS (sh, i)
		if (!is_replica_quiet(sh, i))
			return false;
	return true;
}

bool co_is_quiet(const struct co *co)
{
	if (co->operations.used || co->waiting.first || co->base.held.first || co->cfg.yields)
		return false;
	if (co->confirmed != CO_CONFIRMED && XBD_RULE(A21_AWAKE))
		return false; /* that needs leases, which an idle volume never gets */
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (!is_shard_quiet(&co->shards[i]))
			return false;
	return true;
}

bool co_is_resting(const struct co *co)
{
	return co_rests(co) && !co->fenced;
}

static bool has_heard_all(const struct co_shard *sh)
{
	/* A node that returns causes a new epoch, which is no outage if it opens promptly. */
	if (sh->phase != CO_SERVING)
		return !sh->recovery.served || sh->co->now - sh->recovery.progress_at >= FRESH_NS;
	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (r->link.alive && co_has_promised(r) && !co_is_heard(sh->co, r))
			return false;
	}
	return true;
}

bool co_has_heard_stores(struct co *co, uint64_t now_ns)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co_is_resting(co)) {
		co->rest.curious = co->now - co->rest.heard_at >= FRESH_NS;
		return !co->rest.curious;
	}
	for (uint32_t i = 0; i < co->cfg.nshards && !co->fenced; i++)
		if (!has_heard_all(&co->shards[i]))
			return false;
	return true;
}

void co_rest_end(struct co *co)
{
	co->rest = (struct co_rest){.busy_at = co->rest.busy_at};
}

bool co_rest_goes_on(struct co *co)
{
	if (!co->rest.asked || co_rest_is_over(co) || !co_is_quiet(co))
		return false;
	co->rest.asked = co->rest.curious = false;
	co->rest.heard_at = co->now;
	return true;
}

void co_rest_choose(struct co *co)
{
	struct co_rest *r = &co->rest;

	if (co->now - r->busy_at < co->rest_after_ns)
		return;
	if (!co_is_quiet(co))
		co_disturb(co); /* look again when it may have ended */
	else if (!r->since)
		r->since = co->now;
	else if (co->now - r->since >=
		 co->rest_every_ns) /* not between a guest's periodic writes */
		co_memory_release(co);
	r->asked = co_rests(co);
}

uint64_t co_rest_tell(const struct co *co)
{
	return co_rests(co) ? co->rest_every_ns / NS_MS + LATE_MS : 0;
}

void co_rest_announce(struct co_shard *sh)
{
	FOR_SLOTS (sh, i)
		if (co_has_promised(&sh->replica[i]))
			co_send_to(sh, bit8(i),
				   &(struct xbd_send){
					   .type = XBD_T_LEASE,
					   .sender = XBD_SLOT_NONE,
					   .shard = sh->id,
					   .block = sh->co->spare.keeps_cuts ? XBD_LEASE_KEEPS_CUTS
									     : 0,
					   .ver = co_new_request_number(sh),
					   .ver2 = sh->co->rest_every_ns / NS_MS + LATE_MS});
}
