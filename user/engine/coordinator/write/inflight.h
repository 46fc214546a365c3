/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The list of writes in flight. A write stays in it until every replica that it was sent to has
 * acknowledged it, or is left out: then the region is dirty there, and repaired later.
 */
#ifndef XBD_CO_INFLIGHT_H
#define XBD_CO_INFLIGHT_H

#include "engine/coordinator/state/state.h"

/* Slots that were sent the write, and have neither acknowledged it nor been left out. */
static inline uint8_t co_inflight_missing(const struct co_op *op)
{
	return op->write.sent & (uint8_t)~(op->write.acked | op->write.lagged);
}

/* The write gets the next version, and is the newest in flight. */
void co_inflight_add(struct co_op *op);
/* End a complete write, and give up its buffer. */
void co_inflight_retire(struct co_op *op);
/* The same, but only if no acknowledgement is missing. True = the operation has ended. */
bool co_inflight_try_retire(struct co_op *op);
/* The write waits for this replica no longer. Its region is marked as dirty there, and repaired
 * later. */
void co_inflight_leave_out(struct co_op *op, uint8_t slot);

/* The write has enough acknowledgements, but waits for an older write to the same blocks. */
void co_inflight_hold(struct co_op *op);
/* It does not wait any more. */
void co_inflight_release(struct co_op *op);

/* A block is not repaired on these slots, because the write of this version replaces it. Until they
 * have acknowledged that write, they do not hold everything. */
void co_inflight_repairs(struct co_shard *sh, uint8_t slots, uint64_t version);
void co_inflight_forget_repairs(struct co_replica *r);
/* Is such an acknowledgement still missing? */
bool co_inflight_owes_repair(const struct co_shard *sh, uint8_t slot);
/* Invariant 12: all writes up to it are complete, and this replica acknowledged each of them. */
uint64_t co_inflight_commit_point(const struct co_shard *sh, uint8_t slot);

/* A write of an epoch that is over starts again, before all that are blocked. */
void co_inflight_start_over(struct co_op *op);
/* The epoch ends: forget what is complete, start over what is not. */
void co_inflight_end_epoch(struct co_shard *sh);

#endif
