/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Leases of many shards leave in one message for each node: LEASES. So an idle volume costs packets
 * by its nodes, not by its shards.
 */
#ifndef XBD_CO_BATCH_H
#define XBD_CO_BATCH_H

#include "engine/coordinator/state/state.h"

/* The lease leaves with co_batch_send() at the latest. */
void co_batch_add(struct co_shard *sh, uint8_t slot, const struct xbd_send *lease);
/* Send what was added since the last call. */
void co_batch_send(struct co *co);

#endif
