/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shards on stores that the metadata does not put there. They are dropped only with proof: their
 * volume was deleted, or its stores have agreed on members without them. Unknown ones are counted.
 */
#ifndef XBD_OPS_VOLUME_LEFTOVERS_H
#define XBD_OPS_VOLUME_LEFTOVERS_H

#include "control/query/holdings.h"
#include "ops/op.h"

/*
 * The nodes were queried. unknown[], by node, gets the number of unknown shards, or -1 if the node
 * has not told. Returns the number of shards that are left over and still there, or an error.
 */
int leftovers_sweep(struct cluster *cl, const struct nodes *nodes, bool drop, int *unknown);
/* For a command: a sweep, and a note if `node`, or with NULL any node, has unknown shards. */
int leftovers_free(struct cluster *cl, const struct nodes *nodes, const char *node);
/* -EBUSY: the node runs, and has a former replica that the members may still need. */
int leftovers_check_unneeded(struct cluster *cl, const char *node);
/* The unknown shards of one node, which need not be in the metadata; 0 if it does not tell. */
int leftovers_count_unknown(struct cluster *cl, const struct meta_node *n);
/* For the holder of the volume's edit claim: drops the shards that its record never got. */
int leftovers_undo_create(struct op *op);

/* Has the next sweep free the replicas that missed the deletion of v. */
void leftovers_purge_later(struct commit *c, const struct holdings *h, const struct meta_volume *v);

#endif
