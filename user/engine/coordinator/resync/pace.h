/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Moves leave room for clients: the regions of new stores are copied one after another, as far
 * apart as the limit says. Other repairs are never held up, since they give back lost safety.
 */
#ifndef XBD_CO_PACE_H
#define XBD_CO_PACE_H

#include "engine/coordinator/state/state.h"

/* Slots of new stores that have to wait for their next region. */
uint8_t co_pace_held(const struct co_shard *sh);
/*
 * Which replicas are repaired first. Clients wait while a volume opens: then the voters, and
 * learners only when no voter is left that is not synced, for they may be needed.
 */
uint8_t co_pace_first_in_line(const struct co_shard *sh);
/* A job begins. If it fills a new store, the time for a whole region is reserved ... */
void co_pace_begin(struct co_shard *sh, struct co_job *j);
/* ... and what was not needed is given back. */
void co_pace_end(struct co *co, const struct co_job *j);
/* One more block was repaired with data. */
void co_pace_count(struct co_shard *sh, struct co_job *j, uint8_t target);
/* One block of a snapshot is copied to the target. */
void co_pace_note_block(struct co_shard *sh, uint8_t target);

#endif
