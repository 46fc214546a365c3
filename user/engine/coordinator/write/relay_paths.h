/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which paths between nodes deliver. A path carries writes once it has delivered one, and is set
 * aside as soon as a write has to be retransmitted and no later one has arrived. Until it is proven
 * again, single writes try it, with exponential backoff. All is judged from the targets' ACKs, so
 * targets of any version will do.
 */
#ifndef XBD_CO_RELAY_PATHS_H
#define XBD_CO_RELAY_PATHS_H

#include "engine/coordinator/state/state.h"

/* The path between the nodes of two slots. */
struct co_relay_path *co_relay_paths_find(const struct co_shard *sh, uint8_t head, uint8_t target);
/* Those of the targets to which the path from the head is proven. */
uint8_t co_relay_paths_proven(const struct co_shard *sh, uint8_t head, uint8_t targets);
/* One of the targets (its bit) whose trial is due, and which this write makes; 0 = none. */
uint8_t co_relay_paths_begin_trial(struct co_op *op, uint8_t head, uint8_t targets);

/* A relayed write is retransmitted to these slots. */
void co_relay_paths_note_resent(struct co_op *op, uint8_t slots);
/* An ACK has arrived, which may be PARTIAL: its stamp tells which packet came last. */
void co_relay_paths_note_answer(struct co_op *op, uint8_t slot, const struct xbd_msg *m);
/* The replica has the write. */
void co_relay_paths_note_ack(struct co_op *op, uint8_t slot);

#endif
