/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shards that are awake: something is under way in them, or may be due. The others only renew their
 * leases, and cost nothing else. Whoever gives a shard something to do, or to do earlier, wakes it;
 * co_tick() looks at it then, and again at its next deadline, and lets it sleep if it has none.
 */
#ifndef XBD_CO_AWAKE_H
#define XBD_CO_AWAKE_H

#include "engine/coordinator/state/state.h"

/* The volume is in use, or a store has come or gone: it does not rest. */
static inline void co_disturb(struct co *co)
{
	co->rest.busy_at = co->now;
}

static inline void co_wake(struct co_shard *sh)
{
	co_disturb(sh->co);
	sh->due_at = 0;
	if (!list_is_linked(&sh->awake))
		list_append(&sh->co->awake, &sh->awake);
}

#endif
