/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests to the base, for the blocks that are inherited. */
#ifndef XBD_CO_FETCH_H
#define XBD_CO_FETCH_H

#include "engine/coordinator/read/inherited.h"

#define CO_GAP_BLOCKS (8 * XBD_REGION_BLOCKS) /* without data: a trim skips so many */

/* NULL = no memory. */
struct co_fetches *co_fetches_new(const struct co *co, const struct co_base *base);
void co_fetches_free(struct co_fetches *fs);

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
