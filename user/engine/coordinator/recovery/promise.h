/* SPDX-License-Identifier: BSD-2-Clause */
/* Answers to PROMISE: what a replica holds, and whether this host is still the owner. */
#ifndef XBD_CO_PROMISE_H
#define XBD_CO_PROMISE_H

#include "engine/coordinator/state/state.h"

void co_promise_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* STATE_R: the record that a replica has now, long after its promise. */
void co_promise_receive_state(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* PROMISED or LEASED from the address of `slot`, but as another replica. */
void co_promise_receive_misnamed(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* The replica has promised this epoch or a newer one to another host. True = that host owns the
 * volume now. */
bool co_promise_receive_stale(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/*
 * The epoch in which a later owner synced this store; 0 = none did. STALE normally reports such an
 * owner first, but the promises of a clone let this one pass over its epoch.
 */
uint32_t co_promise_find_successor(const struct co_shard *sh, uint8_t slot);

#endif
