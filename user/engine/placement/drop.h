/* SPDX-License-Identifier: BSD-2-Clause */
/* For the planner: which copy leaves a shard that has more than it wants. */
#ifndef XBD_PLACEMENT_DROP_H
#define XBD_PLACEMENT_DROP_H

#include "engine/placement/moves.h"

/* freed: by store, the blocks that are about to leave it. */
uint32_t place_choose_drop(const struct place_store *stores, const uint64_t *freed,
			   const struct place_shard *s);
/* False: any `wanted` of the copies give a machine a majority, and none has one now. */
bool place_can_reduce(const struct place_store *stores, const struct place_shard *s);
/* It can only come about by replacing two disks with one. */
bool place_copy_shares_disk(const struct place_store *stores, const struct place_shard *s,
			    uint32_t copy);

#endif
