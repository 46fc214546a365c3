/* SPDX-License-Identifier: BSD-2-Clause */
/* Learns which cuts each replica has, and adds, seals and drops them as the table says. */
#ifndef XBD_CO_CUT_SYNC_H
#define XBD_CO_CUT_SYNC_H

#include "engine/coordinator/state/state.h"

void co_cut_sync_tick(struct co_shard *sh);
uint64_t co_cut_sync_deadline(const struct co_shard *sh);
bool co_cut_sync_is_busy(const struct co_shard *sh);
/* CUT_R or CUTS_R. */
void co_cut_sync_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

#endif
