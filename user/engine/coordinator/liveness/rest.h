/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume that nobody uses rests: its leases run out, and the stores are only asked now and then
 * whether they are there. That costs next to nothing, and lets another host open it at once. What
 * disturbs it ends the rest, and leases are asked for in the same tick: the first read waits for
 * them, and writes need none.
 */
#ifndef XBD_CO_REST_H
#define XBD_CO_REST_H

#include "engine/coordinator/state/state.h"

static inline bool co_rests(const struct co *co)
{
	return co->rest.since;
}

/* It rests, but has been disturbed. */
static inline bool co_rest_is_over(const struct co *co)
{
	return co_rests(co) && co->rest.busy_at >= co->rest.since;
}

/* The stores are to be asked before it is time. */
static inline bool co_rest_is_curious(const struct co *co)
{
	return co->rest.curious && !co->rest.asked;
}

/* Nothing is in flight, and no replica needs attention. */
bool co_is_quiet(const struct co *co);
void co_rest_end(struct co *co);
/* True once when all stores have answered, so that there is nothing to ask for a while. */
bool co_rest_goes_on(struct co *co);
/* It is time to ask the stores: may the volume rest, or must it not any more? */
void co_rest_choose(struct co *co);
/* What the stores are told in `ver2` of LEASE. */
uint64_t co_rest_tell(const struct co *co);
/* Tells the stores that have promised of a rest, without beginning one. */
void co_rest_announce(struct co_shard *sh);

#endif
