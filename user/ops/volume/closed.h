/* SPDX-License-Identifier: BSD-2-Clause */
/* Deletions and renames need a volume that no host has open. */
#ifndef XBD_OPS_VOLUME_CLOSED_H
#define XBD_OPS_VOLUME_CLOSED_H

#include "ops/op.h"

#define REOPEN_MS 500u

/*
 * The stores refuse to drop a shard that was used after this query of the nodes. So what is checked
 * afterwards still holds when they drop it, even if a lock expires or a host does not take it.
 */
int volume_query_replicas(struct op *op, struct copies *c);
bool volume_seems_open(const struct copies *c);
/* That query. -XBD_EINUSE: the volume is exported on this host; -EBUSY: on another one. */
int volume_query_closed(struct op *op, struct copies *c);
/* First takes the lock that waits for commands with the volume open, and keeps out new pins. */
int volume_check_closed(struct op *op, struct copies *c);
/* -EBUSY, naming the host or the process, if its owner reports a client. It may stay open. */
int volume_check_no_clients(struct op *op);

#endif
