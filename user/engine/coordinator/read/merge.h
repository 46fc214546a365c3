/* SPDX-License-Identifier: BSD-2-Clause */
/* Completes a write that covers its first or last block in part. */
#ifndef XBD_CO_MERGE_H
#define XBD_CO_MERGE_H

#include "engine/coordinator/state/state.h"

/* The old content of these blocks is here: merges it, and sends the write. */
void co_merge_write(struct co_op *op);

#endif
