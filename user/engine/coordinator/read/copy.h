/* SPDX-License-Identifier: BSD-2-Clause */
/* The coordinator's own writes (flatten.h), once they have read their blocks. */
#ifndef XBD_CO_COPY_H
#define XBD_CO_COPY_H

#include "engine/coordinator/state/state.h"

/*
 * The write shrinks to the first run of blocks that need data, or zeroes, and is sent. The
 * request's `count` then says how many blocks are settled, and `cookie` the bytes of data written.
 * It settles none if blocks have to be compared first: see `similar` in struct co_copy.
 */
void co_copy_blocks(struct co_op *op);

#endif
