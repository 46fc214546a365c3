/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Leases of many shards leave in one message for each node: LEASES. So an idle volume costs packets
 * by its nodes, not by its shards.
 *
 * A node says in each LEASED whether it takes lists. Older ones do not, and drop a list without a
 * word; and a node may come back as an older version. So when a list was not answered, one lease of
 * the next goes alone: its answer tells which of the two the node is now.
 */
#ifndef XBD_CO_BATCH_H
#define XBD_CO_BATCH_H

#include "engine/coordinator/state/state.h"

/* The lease leaves with co_batch_send() at the latest. */
void co_batch_add(struct co_shard *sh, uint8_t slot, const struct xbd_send *lease);
/* Send what was added since the last call. */
void co_batch_send(struct co *co);
/* The node has answered by this LEASED or LEASES_R. */
void co_batch_note_answer(struct co *co, uint32_t node, const struct xbd_hdr *answer);

#endif
