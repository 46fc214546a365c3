/* SPDX-License-Identifier: BSD-2-Clause */
/* Making and dropping the shards of a volume on the stores that hold them. */
#ifndef XBD_CLUSTER_SHARDS_H
#define XBD_CLUSTER_SHARDS_H

#include "cluster/nodes.h"

/*
 * Ask every node that the shards [first, nshards) of v lie on who it is, and compare the UUID of
 * its store with the record: nothing may ever be done to a store that only has the same address.
 */
int shards_check_nodes(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint32_t first);
/*
 * The same before a deletion: stores that have failed, and with `force` all that cannot be used,
 * are noted and marked in skipped[], by node.
 */
int shards_check_holders(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 bool force, bool *skipped);
/*
 * Make the shards [first, nshards) on all their members and the witness. If one fails, those that
 * this call has made are dropped again; what stays behind is noted.
 */
int shards_create(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  uint32_t first);
/*
 * Drop them. With `force` nodes that do not answer are passed over. -EBUSY: an export has a lease
 * on the volume.
 */
int shards_retire(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  uint32_t first, bool force);
/* Returns -EBUSY: the node does not know yet whether a host has the volume open. */
int shards_refuse_just_started(struct cluster *cl, const struct meta_volume *v, const char *node);
/* Drop what `node` holds of the shards that `which` marks (by index). It must be no member of them
 * any more. */
int shards_drop(struct cluster *cl, const struct meta_volume *v, const struct meta_node *node,
		const uint8_t *which);
/*
 * *epoch: above all that the stores of all nodes have given up with a shard. Shards whose numbers
 * were used before begin there, so that nothing sent to the old ones fits the new ones.
 */
int shards_first_epoch(struct cluster *cl, const struct nodes *nodes, uint32_t *epoch);

#endif
