/* SPDX-License-Identifier: BSD-2-Clause */
/* What a read holds while it is in flight: a request number, a timer, and a scratch buffer. */
#ifndef XBD_CO_PENDING_H
#define XBD_CO_PENDING_H

#include "engine/coordinator/state/state.h"

/* Starts a request to the replica op->read.from. */
void co_pending_number_request(struct co_op *op);
/* The read that waits for this reply of the slot; NULL = none. */
struct co_op *co_pending_find(struct co_shard *sh, uint8_t slot, uint64_t request_number);
/* Replies to the request in flight, if there is one, are ignored from now on. */
void co_pending_forget_request(struct co_op *op);
void co_pending_set_timer(struct co_op *op, uint64_t wait_ns);
void co_pending_put_scratch(struct co_op *op);
/* The operation stops reading, but is not complete. */
void co_pending_remove(struct co_op *op);
/* Completes the client's request and frees the operation. */
void co_pending_finish(struct co_op *op, int res);

#endif
