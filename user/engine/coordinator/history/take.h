/* SPDX-License-Identifier: BSD-2-Clause */
/* Takes a cut of all shards: announce, jump, seal (proto/snapshots.md). */
#ifndef XBD_CO_TAKE_H
#define XBD_CO_TAKE_H

#include "engine/coordinator/state/state.h"

/* Orders the seal for replicas that have reached the newest cut; also after the take has ended. */
void co_take_seal(struct co_shard *sh);
void co_take_tick(struct co *co);
uint64_t co_take_deadline(const struct co *co);

#endif
