/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A standby queries the stores whether another host has written since its waiting clients did. The
 * result only ends hopeless waits: clients resume by the exact check when the volume is opened.
 */
#ifndef XBD_CO_WRITTEN_H
#define XBD_CO_WRITTEN_H

#include "engine/coordinator/state/state.h"

/* With each poll. nodes: those that reply. */
void co_written_query(struct co *co, uint64_t nodes);
/* False: the message is no reply to these queries. */
bool co_written_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* The volume has a new owner, or other clients wait. */
void co_written_reset(struct co *co);

#endif
