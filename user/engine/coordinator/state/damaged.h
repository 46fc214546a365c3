/* SPDX-License-Identifier: BSD-2-Clause */
/* Copies of blocks that are known to be damaged, until they are repaired. */
#ifndef XBD_CO_DAMAGED_H
#define XBD_CO_DAMAGED_H

#include "engine/coordinator/state/state.h"

/* Nothing is noted if the table is full: the next read of the block finds the damage again. */
void co_damaged_add(struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version);
/* Is the copy of this version damaged? version 0: of any version. */
bool co_damaged_has(const struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version);
void co_damaged_remove(struct co_shard *sh, uint8_t slot, uint32_t block);
/* Forget all damaged copies of the block, so that they are read once more: a disk may be able to
 * read now what it could not read before. */
void co_damaged_remove_all(struct co_shard *sh, uint32_t block);
/* The next damaged block, and the slot; UINT32_MAX = none. `cursor` is 0 at first. */
uint32_t co_damaged_next(const struct co_shard *sh, uint8_t *slot, uint32_t *cursor);

/* No reachable replica has a good copy of the block. */
void co_damaged_note_lost(struct co_shard *sh, uint32_t block);
/* A store's report with a lease. It repeats those of lost blocks forever, so most are ignored. */
void co_damaged_note_report(struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version);

#endif
