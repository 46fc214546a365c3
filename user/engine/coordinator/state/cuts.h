/* SPDX-License-Identifier: BSD-2-Clause */
/* The table of the cuts that a shard should have, and which replicas are whole for them. */
#ifndef XBD_CO_CUTS_H
#define XBD_CO_CUTS_H

#include "engine/coordinator/state/state.h"

#define FOR_CUTS(sh, c)                                                                            \
	for (struct co_cut *c = (sh)->history.cut;                                                 \
	     c && c < (sh)->history.cut + (sh)->history.ncuts; c++)

static inline bool co_has_history(const struct co_shard *sh)
{
	return sh->history.cut && co_has_book(sh);
}

/* Is it the cut of a take that has not ended? The book cannot name that one yet. */
static inline bool co_cuts_is_pending(const struct co_shard *sh, uint64_t version)
{
	return sh->index < sh->co->taking.nshards && version == sh->history.taken;
}

/* Does the table have all cuts of the book? */
bool co_cuts_are_known(const struct co *co);
/* The index of the first cut that is not below `version`. */
uint32_t co_cuts_rank(const struct co_shard *sh, uint64_t version);
/* NULL = the table has no such cut. */
struct co_cut *co_cuts_find(const struct co_shard *sh, uint64_t version);
/* Adds the cut unless it is there. NULL = the table is full. */
struct co_cut *co_cuts_insert(struct co_shard *sh, uint64_t version);
/* The replicas drop it when they list it next. */
void co_cuts_remove(struct co_shard *sh, struct co_cut *c);
/* The replica is asked again for its cuts from `version` on. */
void co_cuts_relist(struct co_shard *sh, uint8_t slot, uint64_t version);
void co_cuts_note_damage(struct co_shard *sh, uint8_t slot);
/* Its next report counts at once: the pauses are for damage that cannot be repaired. */
void co_cuts_note_repair(struct co_shard *sh, uint8_t slot);
/* A replica is back, and may have the good copies: all reports of damage count at once. */
void co_cuts_note_return(struct co_shard *sh);
/* These slots are due a CUT that adds the cut, or seals it. */
void co_cuts_order(struct co_shard *sh, uint8_t *due, uint8_t slots);

/* Slots that are whole for all cuts but the lost ones. */
uint8_t co_cuts_complete_slots(const struct co_shard *sh);
/* The same, including those that need nothing but their seal for a new cut. */
uint8_t co_cuts_healthy_slots(const struct co_shard *sh);
/* No store is whole for it, and none is away. */
bool co_cuts_is_lost(const struct co_shard *sh, const struct co_cut *c);
uint32_t co_cuts_count_lost(const struct co_shard *sh);
/* While the shard opens: the slots whose stores were complete when it served last. */
uint8_t co_cuts_filled_slots(const struct co_shard *sh);

void co_cuts_forget_replica(struct co_shard *sh, uint8_t slot);
void co_cuts_end_epoch(struct co_shard *sh);
/* Seals the cuts of last copies as they are, unless a member is whole for them. */
void co_cuts_reseal(struct co_shard *sh);

#endif
