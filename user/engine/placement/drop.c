/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/drop.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/placement/capacity.h"
#include "engine/placement/majority.h"
#include "engine/placement/target.h"

bool place_copy_shares_disk(const struct place_store *stores, const struct place_shard *s,
			    uint32_t copy)
{
	for (uint32_t k = 0; k < s->copies; k++)
		if (k != copy && place_shares_disk(&stores[s->store[k]], &stores[s->store[copy]]))
			return true;
	return false;
}

bool place_is_gone(const struct place_store *stores, const struct place_shard *s, uint32_t copy)
{
	const struct place_store *at = &stores[s->store[copy]];

	return at->state == PLACE_OUT || (at->closed && at->state != PLACE_UP);
}

/* How many of `wanted` copies fit on the shard's stores, without that of `copy`. */
static uint32_t count_fitting(const struct place_store *stores, const struct place_shard *s,
			      uint32_t copy, uint32_t wanted)
{
	struct place_store own[XBD_REPLICAS_MAX];
	bool stays[XBD_REPLICAS_MAX];

	for (uint32_t k = 0; k < s->copies; k++) {
		own[k] = stores[s->store[k]];
		own[k].disk =
			0; /* a working copy on a shared disk is better than one that is gone */
		stays[k] =
			k != copy && !(wanted == 2 && s->has_witness &&
				       place_has_majority(stores, s->store[k], &s->witness, 1, 3));
	}
	return place_count_fitting(own, s->copies, stays, wanted);
}

static bool is_spread(const struct place_store *stores, const struct place_shard *s)
{
	return count_fitting(stores, s, PLACE_NONE, s->copies) == s->copies;
}

/* Can the other copies be reduced one by one, with no majority on a machine at any count? */
static bool has_safe_order(const struct place_store *stores, const struct place_shard *s,
			   uint32_t copy)
{
	for (uint32_t n = s->wanted; n < s->copies; n++)
		if (count_fitting(stores, s, copy, n) < n)
			return false;
	return is_spread(stores, s);
}

/* More is a better reason to drop this copy. First the last drop's result, later this one's. */
static uint64_t rate_drop(const struct place_store *stores, const uint64_t *freed,
			  const struct place_shard *s, uint32_t copy, bool looks_ahead)
{
	const struct place_store *at = &stores[s->store[copy]];
	uint32_t others[XBD_REPLICAS_MAX], n = place_list_others(s, copy, others);
	uint64_t filled = at->filled - min_u64(at->filled, freed[s->store[copy]]);

	return (uint64_t)count_fitting(stores, s, copy, s->wanted) << 53 |
	       (uint64_t)(looks_ahead && has_safe_order(stores, s, copy)) << 52 |
	       (uint64_t)at->state << 50 | (uint64_t)(s->lacking >> copy & 1) << 49 |
	       (uint64_t)count_fitting(stores, s, copy, n) << 45 | (uint64_t)at->closed << 44 |
	       (uint64_t)!place_is_of_class(at, s) << 43 |
	       (uint64_t)place_copy_shares_disk(stores, s, copy) << 42 |
	       (uint64_t)place_distance(stores, others, n) << 40 |
	       filled * 100 / (at->weight + 1) << 32 |
	       min_u64(at->used * 1000 / (at->weight + 1), UINT32_MAX);
}

uint32_t place_choose_drop(const struct place_store *stores, const uint64_t *freed,
			   const struct place_shard *s, bool looks_ahead)
{
	uint32_t worst = 0;

	XBD_ASSERT(s->wanted && s->wanted < s->copies);
	for (uint32_t k = 1; k < s->copies; k++)
		if (rate_drop(stores, freed, s, k, looks_ahead) >
		    rate_drop(stores, freed, s, worst, looks_ahead))
			worst = k;
	return worst;
}

bool place_drop_gives_majority(const struct place_store *stores, const struct place_shard *s,
			       uint32_t copy)
{
	return is_spread(stores, s) &&
	       count_fitting(stores, s, copy, s->copies - 1) < s->copies - 1;
}

bool place_can_reduce(const struct place_store *stores, const struct place_shard *s)
{
	XBD_ASSERT(s->wanted && s->wanted < s->copies);
	return count_fitting(stores, s, PLACE_NONE, s->wanted) == s->wanted ||
	       !is_spread(stores, s);
}
