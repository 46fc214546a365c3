/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * No machine holds a majority of a shard's votes, unless the cluster has no other machine: see
 * "Placement" in proto/replication.md. `others` are the stores that have the shard's other votes.
 */
#ifndef XBD_PLACEMENT_MAJORITY_H
#define XBD_PLACEMENT_MAJORITY_H

#include "engine/placement/spread.h"

/* Would the machine of store `at` break the rule? `votes` may exceed n + 1 while more will come. */
bool place_has_majority(const struct place_store *stores, uint32_t at, const uint32_t *others,
			uint32_t n, uint32_t votes);
/*
 * Would it, if a vote went from store `from`, or PLACE_NONE, to store `to`? A shard that breaks the
 * rule already must still be healed, so a move that does not make it worse is accepted.
 */
bool place_gains_majority(const struct place_store *stores, uint32_t from, uint32_t to,
			  const uint32_t *others, uint32_t n);

#endif
