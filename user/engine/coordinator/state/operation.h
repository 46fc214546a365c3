/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Operations in flight, and the table that finds those on the same blocks. An operation of up to 32
 * blocks touches at most two regions and is found by a hash of these; TRIM and ZERO of many regions
 * are in a list that every look-up walks (there are few).
 */
#ifndef XBD_CO_OPERATION_H
#define XBD_CO_OPERATION_H

#include "engine/coordinator/state/state.h"

/* A new operation for a request whose blocks are known. It is blocked until it is started. NULL =
 * too many are in use. */
struct co_op *co_op_get(struct co_shard *sh, struct co_req *req);
void co_op_put(struct co *co, struct co_op *op);
/* Enter a phase. The table in operation.c must have this step. */
void co_op_enter(struct co_op *op, enum co_op_phase phase);

void co_op_link(struct co_op *op);
void co_op_unlink(struct co_op *op);
static inline bool co_op_is_linked(const struct co_op *op)
{
	return op->nregions || list_is_linked(&op->wide_link);
}

/* The operation waits until another one ends. Those that wait already come first. */
void co_op_block(struct co_op *op);
/* The same, but this one comes before all others. */
void co_op_block_first(struct co_op *op);
/* Another operation takes the blocks from `at` on, and their place in the order. False = none is
 * free. The request ends with the last of its operations. */
bool co_op_split(struct co_op *op, uint32_t at);
/* An operation has ended: the next tick tries to start the blocked ones. */
static inline void co_op_unblock(struct co *co)
{
	co->operations.unblock = true;
}

/* Can it be that a blocked operation may start now? */
static inline bool co_op_has_unblocked(const struct co *co)
{
	return co->operations.unblock && !list_is_empty(&co->operations.blocked);
}

/* Takes all blocked operations, in their order; none if no operation has ended since the last call.
 */
void co_op_take_unblocked(struct co *co, struct list *out);

/* What stands in the way of reading or writing [block, block + count). */
struct co_overlap {
	bool writing;	   /* a write that is not complete */
	bool merging;	   /* a read-modify-write in its read phase */
	bool older;	   /* a write before `self` that is not complete */
	uint8_t holders;   /* slots that acknowledged every complete write there */
	uint8_t receivers; /* slots that the newest write in flight there was sent to */
	uint64_t newest;   /* its version; 0 = none is in flight */
};
struct co_overlap co_op_overlap(struct co_shard *sh, uint32_t block, uint32_t count,
				const struct co_op *self);

/* A bit for each block of a read or a write of data. */
static inline uint32_t co_op_all_blocks(const struct co_op *op)
{
	return op->count >= 32 ? UINT32_MAX : (1u << op->count) - 1;
}

/* Bytes of data a write has on its way to each store. */
static inline uint32_t co_op_bytes(const struct co_op *op)
{
	return op->kind == CO_WRITE ? op->count * XBD_BLOCK_SIZE : 0;
}

#endif
