/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shards are opened some at a time. Opening takes a few long messages for each replica: those of
 * thousands of shards together would overflow the buffers on their way, be sent again, and get lost
 * again. A shard that cannot be opened keeps the others waiting for a second at most.
 */
#ifndef XBD_CO_TURN_H
#define XBD_CO_TURN_H

#include "engine/coordinator/state/state.h"

/* The shard is to be opened: it begins now, or when its turn comes. */
void co_turn_ask(struct co_shard *sh);
/* The shard serves. */
void co_turn_end(struct co_shard *sh);
/* Let shards begin whose turn it is. */
void co_turn_tick(struct co *co);
uint64_t co_turn_deadline(const struct co *co);

/* Is it still to wait before it may send anything? */
static inline bool co_turn_is_awaited(const struct co_shard *sh)
{
	return list_is_linked(&sh->turn);
}

#endif
