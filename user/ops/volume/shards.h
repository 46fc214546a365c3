/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Creates and drops the shards of a volume on their stores. A majority of each shard is enough.
 * op->nodes were queried; a node that stops responding is marked down in them.
 */
#ifndef XBD_OPS_VOLUME_SHARDS_H
#define XBD_OPS_VOLUME_SHARDS_H

#include "ops/op.h"

/* Can the shards from `first` on be created and written? -ENOTCONN: too few nodes work. */
int shards_check_create(struct op *op, uint32_t first);
/*
 * Creates them, and gives absent members a placeholder in op->v. After a failure some may exist.
 * -EAGAIN: a node has stopped responding; new shards can be created without it.
 */
int shards_create(struct op *op, uint32_t first);
/* As an owner does for a new disk: the replica counts in no quorum. */
int shards_create_blank(struct op *op, uint32_t shard, uint32_t slot);

/* Disks that have failed or were declared lost are not needed; with `force`, none is. */
int shards_check_retire(struct op *op, const struct copies *c, bool force);
/* -EBUSY: a host has used the volume since the nodes were queried. */
int shards_retire(struct op *op, const struct permit *permit);
/* Afterwards: may any node still hold one, if only from before a move? */
bool shards_may_remain(struct op *op);
/* Notes each node of the shards from `first` on that does not work, and the consequence. */
void shards_note_absent(struct op *op, uint32_t first, const char *consequence);

/* Drops the shards that `which` marks, by index, from a node that is no longer their member. */
int shards_drop(struct cluster *cl, const struct meta_volume *v, const struct meta_node *node,
		const uint8_t *which, const struct permit *permit);

/* place.c: which nodes get the shards of a volume, by the metadata and user/engine/placement. */

/*
 * Extends v->shards from v->nshards to what v->size needs, and chooses their nodes. It writes no
 * metadata. `among` restricts the nodes ("a,b,c", from the option --nodes); NULL = all that are no
 * witnesses. After a failure v may have shards that are not filled in: forget it. A caller that
 * will store the result holds promise_lock().
 */
int plan_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		const char *among);
/* numbers.c: has the metadata give out numbers for the shards from `first` on. */
int plan_numbers(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		 uint32_t first);
/* If err is a lack of nodes or space, adds a drained node to cl->why. Returns err. */
int plan_name_drained(struct cluster *cl, int err);

#endif
