/* SPDX-License-Identifier: BSD-2-Clause */
/* What history/ does for a shard in each tick. */
#ifndef XBD_CO_HISTORY_TICK_H
#define XBD_CO_HISTORY_TICK_H

#include "engine/coordinator/state/state.h"

void co_history_tick(struct co_shard *sh);
uint64_t co_history_deadline(const struct co_shard *sh);

#endif
