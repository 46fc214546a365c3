/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Inherited blocks. A replica's answer shows by their versions which blocks are inherited, and
 * these are then fetched from the base. What was learned is kept for the epoch, so that later reads
 * go straight to the base.
 */
#ifndef XBD_CO_FETCH_H
#define XBD_CO_FETCH_H

#include "coordinator/state/state.h"

/* NULL = no memory. */
struct co_fetches *co_fetches_new(const struct co_base *base);
void co_fetches_free(struct co_fetches *fs);

static inline bool co_has_base(const struct co_op *op)
{
	return op->sh->co->base.fetches && !op->req->in_book;
}

/* The lowest inherited version. */
uint64_t co_fetch_lowest(const struct co_shard *sh);
/* An EXTENTS for which regions count as holes if all their versions are lower. */
static inline bool co_fetch_wants_changes(const struct co_op *op)
{
	return op->req->step == REQ_FLATTENS && co_has_base(op) && co_fetch_lowest(op->sh);
}

/* Block `idx` of the operation has this version, which is current. True: it is inherited, and was
 * added to op->read.inherited. */
bool co_fetch_note_version(struct co_op *op, uint32_t idx, uint64_t version);
/* Those of the operation's `blocks` that are known to be inherited. */
uint32_t co_fetch_find_known(const struct co_op *op, uint32_t blocks);
/* False = it is no answer to a question of this part. */
bool co_fetch_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

/*
 * Asks the base for op->read.inherited, or where it has data in the range of an EXTENTS, TRIM or
 * ZERO. Nothing happens if a request is in flight for the operation, or none is free.
 */
void co_fetch_start(struct co_op *op);
/* The next operation that has got an answer, or the error *res; NULL = none. */
struct co_op *co_fetch_take_done(struct co *co, int *res);
/* Reads that wait for the base ask it again with the next tick. */
void co_fetch_wake_reads(struct co *co);

#endif
