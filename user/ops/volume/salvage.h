/* SPDX-License-Identifier: BSD-2-Clause */
/* A replica that has left may hold the only good copy of a block. Only an owner can copy that. */
#ifndef XBD_OPS_VOLUME_SALVAGE_H
#define XBD_OPS_VOLUME_SALVAGE_H

#include "ops/op.h"

/*
 * The owner repairs the members of a shard from this node, and then retires its replica. A closed
 * volume is opened for that. The caller holds CLAIM_STEP and a permit. 0 = the replica is gone.
 */
int salvage_replica(struct cluster *cl, const struct meta_volume *v, uint32_t index,
		    const struct meta_node *n);

#endif
