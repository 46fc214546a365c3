/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Gives a synced replica the views that it lacks, or repairs them, from one that is whole. Only
 * regions that were written after the target's last good cut can differ.
 */
#ifndef XBD_CO_FILL_H
#define XBD_CO_FILL_H

#include "engine/coordinator/state/state.h"

void co_fill_tick(struct co_shard *sh);
uint64_t co_fill_deadline(const struct co_shard *sh);
/* False = the message is not for a fill. */
bool co_fill_receive(struct co_shard *sh, const struct xbd_msg *m);

#endif
