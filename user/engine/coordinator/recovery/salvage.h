/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store that has left may hold the only good copy of a block. Resync searches it for the live
 * blocks (co_scan_former), and then fills search it for those of the cuts.
 */
#ifndef XBD_CO_SALVAGE_H
#define XBD_CO_SALVAGE_H

#include "engine/coordinator/state/state.h"

/* Keeps co_history.formers up to date. */
void co_salvage_tick(struct co_shard *sh);
/* May this store, which has left and knows it, be retired? Nothing that it has is needed then. */
bool co_salvage_is_done(const struct co_shard *sh, uint8_t slot);

#endif
