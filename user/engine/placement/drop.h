/* SPDX-License-Identifier: BSD-2-Clause */
/* For the planner: which copy leaves a shard that has more than it wants. */
#ifndef XBD_PLACEMENT_DROP_H
#define XBD_PLACEMENT_DROP_H

#include "engine/placement/moves.h"

/*
 * freed: by store, the blocks that are about to leave it. With looks_ahead, a copy stays even if it
 * is down, if a machine would otherwise have a majority between two drops.
 */
uint32_t place_choose_drop(const struct place_store *stores, const uint64_t *freed,
			   const struct place_shard *s, bool looks_ahead);
/* Nobody waits for that copy's store to return. */
bool place_is_gone(const struct place_store *stores, const struct place_shard *s, uint32_t copy);
/* No machine has a majority now, and one has it without that copy. */
bool place_drop_gives_majority(const struct place_store *stores, const struct place_shard *s,
			       uint32_t copy);
/* False: any `wanted` of the copies give a machine a majority, and none has one now. */
bool place_can_reduce(const struct place_store *stores, const struct place_shard *s);
/* It can only come about by replacing two disks with one. */
bool place_copy_shares_disk(const struct place_store *stores, const struct place_shard *s,
			    uint32_t copy);

#endif
