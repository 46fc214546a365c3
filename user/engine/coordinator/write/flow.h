/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What of a write is still to be sent to each replica, and what is on its way. Three bounds apply:
 * export.window, the store's free memory (stated in every ACK), and the node's congestion window.
 *
 * A write waits in one queue for all its replicas, so that it can leave in one copy. For a replica
 * that falls behind, or has lost blocks, it waits in that node's backlog. schedule.c serves both.
 */
#ifndef XBD_CO_FLOW_H
#define XBD_CO_FLOW_H

#include "engine/coordinator/state/state.h"

void co_flow_clear(struct co_flow *f);
/* The write is to be sent to these slots: together, or to each alone. */
void co_flow_add(struct co_op *op, uint8_t slots, bool together);
/* These slots get the rest of it from their backlogs. */
void co_flow_split(struct co_op *op, uint8_t slots);
/* Puts it into the backlog of each usable slot that it waits for alone. */
void co_flow_resume(struct co_op *op);
/* The write is not under way to this slot any more: it was acknowledged, or is left out there. */
void co_flow_remove(struct co_op *op, uint8_t slot);

/* Does the store have memory for it, and does export.window allow it? */
bool co_flow_has_room(const struct co_op *op, uint8_t slot);
/* These blocks have left for the slot. */
void co_flow_note_sent(struct co_op *op, uint8_t slot, uint32_t blocks);
/* The store has answered: the blocks before `end` have left the network. */
void co_flow_note_arrived(struct co_op *op, uint8_t slot, uint32_t end);
/* These blocks are to be sent again; `bytes` of them were lost. */
void co_flow_note_missing(struct co_op *op, uint8_t slot, uint32_t blocks, uint32_t bytes);
/* The store has memory for `bytes` more than it is holding. */
void co_flow_set_room(struct co_shard *sh, uint8_t slot, uint64_t bytes);

/* Do writes wait for this slot, or will they soon? Then each acknowledgment must be known at once.
 */
bool co_flow_is_tight(const struct co_shard *sh, uint8_t slot);
/* Replicas whose disk or path is much slower than those of a quorum. A stall does not count. */
uint8_t co_flow_slow_slots(const struct co_shard *sh);
/*
 * An acknowledgment is late. Unless something newer was answered, the write may only be in a queue,
 * which repetitions would lengthen: then one write at a time probes the node. Returns when to look
 * again; 0 = repeat it now.
 */
uint64_t co_flow_defer_repetition(struct co_op *op, uint8_t slot);

static inline struct co_path *co_flow_path(const struct co_op *op, uint8_t slot)
{
	return &op->sh->co->path[op->write.to[slot].node];
}

static inline struct congestion *co_flow_congestion(const struct co_op *op, uint8_t slot)
{
	return window_congestion(&co_flow_path(op, slot)->writes);
}

#endif
