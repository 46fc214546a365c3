/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last replies to REGIONS and LIST, for clients that query one extent after another. They
 * hold until the shard's next write or epoch. An answer from them needs the lease like any other.
 */
#ifndef XBD_CO_REPLIES_H
#define XBD_CO_REPLIES_H

#include "engine/coordinator/state/state.h"

/* A CO_MAP or CO_EXTENTS asks a replica. */
void co_replies_note_question(struct co_op *op);
/* The operation has taken this reply. */
void co_replies_keep(const struct co_op *op, const struct xbd_msg *m);
/* True = it has taken a kept one. */
bool co_replies_recall(struct co_op *op);

#endif
