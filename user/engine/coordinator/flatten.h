/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The coordinator's own writes, which change no data. Flattening walks the volume: EXTENTS finds
 * where inherited blocks may differ from those in the stores, and each chunk there is a write that
 * reads first (read/read.c), so that it is ordered with the writes of clients.
 */
#ifndef XBD_CO_FLATTEN_H
#define XBD_CO_FLATTEN_H

#include "engine/coordinator/state/state.h"

/* 0 or -ENOMEM; once is enough. co_free frees it. */
int co_copier_create(struct co *co);
/* Forgets the progress. Requests that are in flight continue. */
void co_flatten_reset(struct co *co);
void co_flatten_tick(struct co *co);
void co_flatten_describe(const struct co *co, struct co_base_status *out);
/* Writes one readable block again, once after each reset. -EINPROGRESS, 0 or its error. */
int co_flatten_rewrite(struct co *co);

#endif
