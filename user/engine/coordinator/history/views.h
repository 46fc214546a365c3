/* SPDX-License-Identifier: BSD-2-Clause */
/* The workers of a fill: each compares the views of one region, and copies what differs. */
#ifndef XBD_CO_VIEWS_H
#define XBD_CO_VIEWS_H

#include "engine/coordinator/state/state.h"

void co_views_begin(struct co_fill *f, struct co_fill_worker *w, uint32_t region);
/* Sends what is due, and returns when to call again. */
uint64_t co_views_tick(struct co_fill *f);
/* False = the message is not for a worker. */
bool co_views_receive(struct co_fill *f, const struct xbd_msg *m);

#endif
