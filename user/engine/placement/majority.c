/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/majority.h"

#include "base/guard.h"

static uint32_t count_votes(const struct place_store *stores, uint32_t at, const uint32_t *others,
			    uint32_t n)
{
	uint32_t held = 1;

	for (uint32_t i = 0; i < n; i++)
		held += stores[others[i]].host == stores[at].host;
	return held;
}

bool place_has_majority(const struct place_store *stores, uint32_t at, const uint32_t *others,
			uint32_t n, uint32_t votes)
{
	uint32_t held = count_votes(stores, at, others, n);

	return GUARD(MACHINE_MAJORITY, !stores[at].is_only_machine && held > 1 && held > votes / 2);
}

bool place_gains_majority(const struct place_store *stores, uint32_t from, uint32_t to,
			  const uint32_t *others, uint32_t n)
{
	return place_has_majority(stores, to, others, n, n + 1) &&
	       (from == PLACE_NONE ||
		count_votes(stores, to, others, n) > count_votes(stores, from, others, n));
}
