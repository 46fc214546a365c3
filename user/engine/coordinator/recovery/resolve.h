/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Decides what an opened shard is based on. Each promise brings a membership record: this file
 * chooses the valid one, and with it the voters, replicas that decide which version each block has.
 * All others are learners: they are given what the voters have decided.
 */
#ifndef XBD_CO_RESOLVE_H
#define XBD_CO_RESOLVE_H

#include "engine/coordinator/state/state.h"

/* Could the shard be resolved with the promises that are here? */
bool co_resolve_is_possible(const struct co_shard *sh);
/* The absent stores that may have the only copy of a complete write. */
uint8_t co_resolve_find_needed(const struct co_shard *sh);
/* Resolve the shard. True = voters and learners are named; false = wait for more promises. */
bool co_resolve(struct co_shard *sh);
/* Make a replica that does not vote a learner, unless it is no member any more. What it has in
 * common with the voters stays, and all else is compared. */
void co_resolve_learner(struct co_shard *sh, uint8_t slot);
/* Is the volume larger than the catalogue says? Then it is not resolved: a replica that lacks
 * blocks beyond the end would be called synced. */
bool co_resolve_finds_larger(const struct co_shard *sh);
/* Is the best record among the promises from before a declaration of lost disks? */
bool co_resolve_is_superseded(const struct co_shard *sh);

#endif
