/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store that has missed a snapshot gets its cut before resync overwrites the versions that the
 * cut sees: they may be the only good copies.
 */
#ifndef XBD_CO_PREPARE_H
#define XBD_CO_PREPARE_H

#include "engine/coordinator/state/state.h"

/* Orders the missing cuts. has_lists: a synced store has reported its own. */
void co_prepare_look(struct co_shard *sh, bool has_lists);
/* The outcome of a CUT that adds one. */
void co_prepare_note_outcome(struct co_shard *sh, uint8_t slot, bool is_added);
/* The slots that resync leaves alone for now. */
uint8_t co_prepare_held(const struct co_shard *sh);

static inline bool co_is_preparing(const struct co_shard *sh, uint8_t slot)
{
	return sh->co->now < sh->history.sync[slot].held_until && XBD_RULE(K22_CUTS_FIRST);
}

#endif
