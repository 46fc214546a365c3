/* SPDX-License-Identifier: BSD-2-Clause */
/* Which nodes are on the same machine, in the same rack or zone: what can fail at once. */
#ifndef XBD_CONTROL_QUERY_DOMAINS_H
#define XBD_CONTROL_QUERY_DOMAINS_H

#include "control/query/nodes.h"
#include "engine/placement/spread.h"

/*
 * Are two nodes on one machine? They are if they have the same address, whatever else is said of
 * them. Else the names that were given to their hosts decide, and without names what the nodes say
 * of their machine.
 */
bool node_shares_machine(const struct meta_node *a, const struct meta_node *b);
/* ... and on one disk: see ops/host/divide.h. */
bool node_shares_disk(const struct meta_node *a, const struct meta_node *b);

/*
 * The nodes as user/engine/placement sees them, in the same order: stores[] has room for nodes->n.
 * Witnesses take no data. What is placed on them is counted from the volumes.
 */
void domains_fill(const struct nodes *nodes, const struct meta_volume *volumes, size_t nvolumes,
		  struct place_store *stores);

/* By node: the blocks of all shards of volumes that are not thin. For free(); NULL = no memory. */
uint64_t *domains_count_promised(const struct nodes *nodes, const struct meta_volume *volumes,
				 size_t nvolumes);

/* Two nodes on one machine that both hold the same shard of a volume; false = there are none. Two
 * on one disk come first. */
bool domains_find_pair(const struct nodes *nodes, const struct meta_volume *v,
		       const struct meta_node **a, const struct meta_node **b);

/* How many of `wanted` replicas fit on the allowed nodes (placement/majority.h); or -ENOMEM. */
int domains_count_fitting(const struct nodes *nodes, const bool *allowed, uint32_t wanted);
/*
 * Fails with -EINVAL if the machine of node `to` gains a majority of a shard's votes, when that
 * node takes the place of the member or witness `from`, or of none if that is NULL.
 */
int domains_check_vote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint32_t shard, const char *from, const struct meta_node *to);
/* The same if `witness` becomes that of two of the volume's replicas. */
int domains_check_witness(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, const struct meta_node *witness);

/* As in struct place_store. A class that no node has gets a number too. */
uint32_t domains_number_class(const struct nodes *nodes, const char *class);

#endif
