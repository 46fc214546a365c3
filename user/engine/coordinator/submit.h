/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests of clients become operations, which start when nothing stands in their way. */
#ifndef XBD_CO_SUBMIT_H
#define XBD_CO_SUBMIT_H

#include "engine/coordinator/state/state.h"

/* Like co_submit, for a request that has its `step`. */
void co_submit_own(struct co *co, struct co_req *req);
/* Start blocked operations once more if one has ended. */
void co_submit_blocked(struct co *co);
/* Give operations to the requests that wait for one. */
void co_submit_waiting(struct co *co);

#endif
