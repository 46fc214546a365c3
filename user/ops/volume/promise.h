/* SPDX-License-Identifier: BSD-2-Clause */
/* The space that stores can still reserve for volumes that are not thin. */
#ifndef XBD_OPS_VOLUME_PROMISE_H
#define XBD_OPS_VOLUME_PROMISE_H

#include "ops/op.h"

/* From before promise_find_room() until the metadata has the promise. A thin volume needs none. */
[[nodiscard]] int promise_lock(struct cluster *cl, const struct meta_volume *v);
void promise_unlock(struct cluster *cl);
/*
 * *room: by node, the blocks that it can reserve in addition; for free(), also after an error.
 * A figure that is at least `need` may be too low.
 */
int promise_find_room(struct cluster *cl, const struct nodes *nodes, const struct meta_volumes *all,
		      uint64_t need, uint64_t **room);
/* Returns -ENOSPC. */
int promise_refuse(struct cluster *cl, const struct meta_volume *v, const char *node, uint64_t need,
		   uint64_t room, const char *remedy);

#endif
