/* SPDX-License-Identifier: BSD-2-Clause */
/* Copies one block of a view for a fill: READ from any replica that has it, KEEP to the target. */
#ifndef XBD_CO_KEEP_H
#define XBD_CO_KEEP_H

#include "engine/coordinator/state/state.h"

/* Takes the next block of the worker's `todo`. */
void co_keep_begin(struct co_fill *f, struct co_fill_copy *c, struct co_fill_worker *w);
/* The copy that awaits this reply, or NULL. */
struct co_fill_copy *co_keep_find(struct co_fill *f, const struct xbd_msg *m);
void co_keep_receive(struct co_fill *f, struct co_fill_copy *c, const struct xbd_msg *m);
/* Sends what is due, and returns its next deadline. */
uint64_t co_keep_tick(struct co_fill *f, struct co_fill_copy *c);

#endif
