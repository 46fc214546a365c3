/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Refuses work that does not fit, with -ENOSPC and the amount. If nodes cannot tell, the work may
 * start: the owner pauses it in time (engine/coordinator/state/reserve.h).
 * All but the first reserve the space (reservation.h). All but the last need op_query.
 */
#ifndef XBD_OPS_VOLUME_SPACE_H
#define XBD_OPS_VOLUME_SPACE_H

#include "ops/op.h"

int space_check_node(struct op *op, const char *node, uint64_t blocks, const char *work,
		     const char *remedy);
int space_check_flatten(struct op *op, const struct xbd_book_base *origin);
int space_check_rollback(struct op *op, const char *snapshot);
/* A stream with so much data. op->v has no shards if it is yet to be created. */
int space_check_receive(struct op *op, uint64_t bytes, bool needs_snapshot);

#endif
