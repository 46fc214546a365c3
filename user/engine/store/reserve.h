/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A shard that is not thin is promised as many slots as it has blocks. Its data and the versions
 * that its cuts keep count against that, and the rest is reserved. So a trim or rewrite never moves
 * space from one shard to another. Nothing of this is stored: it follows from states and tables.
 *
 * Above the spare slots, from the top:
 *
 *   shared      reported as free to all shards
 *   kept back   half for writes in flight, a quarter for STORE_LATE, a quarter for metadata
 *   reserved    each shard's own part
 */
#ifndef XBD_STORE_RESERVE_H
#define XBD_STORE_RESERVE_H

#include "engine/store/internal.h"

/* So many free slots, besides the spare ones, are not reported as free space: when a host learns
 * that there is none left, its writes are on their way already. */
#define SLOTS_KEPT_BACK 16384u

static inline uint64_t reserve_count_kept_back(const struct store *st)
{
	return min_u64(fmt_slots(st->super) / 16, SLOTS_KEPT_BACK);
}

/* A quick test for the path of every write. False: reserve_is_reached() is false too. */
static inline bool reserve_is_near(const struct store *st, uint64_t slots)
{
	const struct store_reserve *r = &st->shards.reserve;

	return !r->is_counted ||
	       st->slots.nfree < slots + st->super->spare + SLOTS_KEPT_BACK + 2 * r->slots;
}

/* Would the operation take reserved slots of other shards if it kept `slots` more for good? */
bool reserve_is_reached(struct store *st, const struct shard *sh, const struct store_op *op,
			uint64_t slots);
/* Slots that are reserved for a shard with cuts. Operations in flight are not subtracted. */
uint32_t reserve_count_own(const struct shard *sh);

#endif
