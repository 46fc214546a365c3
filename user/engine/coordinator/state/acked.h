/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Start numbers do not reveal a copy that was taken from a running store: it looks like the store
 * after a crash. If no other replica is there to compare it with, only the owner knows what is
 * missing. It keeps two acknowledged writes across epochs, and each opening checks that the voters
 * hold them: the highest version, which a copy lacks if any write began after it was taken, and the
 * write that completed last, for those that were in flight at that moment.
 */
#ifndef XBD_CO_ACKED_H
#define XBD_CO_ACKED_H

#include "engine/coordinator/state/state.h"

void co_acked_note_complete(const struct co_op *op);
/* Could voters that were last synced in `epoch` hold all that this owner has served? */
bool co_acked_check_epoch(struct co_shard *sh, uint32_t epoch);
/* Make the voters list the remembered writes that their commit point does not cover. */
void co_acked_mark_regions(struct co_shard *sh, uint8_t voters);
/* Is `version`, which the voters hold, at least the one that was acknowledged for the block? */
bool co_acked_check_block(struct co_shard *sh, uint32_t block, uint64_t version);
/* The shard serves again, so its stores have passed the checks. */
/* Before the writes in flight and the dirty regions are forgotten. */
void co_acked_end_epoch(struct co_shard *sh);
/* May this owner have acknowledged the version? */
bool co_acked_covers(const struct co_shard *sh, uint64_t version);
void co_acked_note_served(struct co_shard *sh);
/* The highest one that a member has reported for an earlier epoch; 0 = none remembers it. */
uint64_t co_acked_find_commit_point(const struct co_shard *sh, uint32_t epoch);
uint64_t co_acked_find_commit_point_among(const struct co_shard *sh, uint8_t slots, uint32_t epoch);

#endif
