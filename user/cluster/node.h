/* SPDX-License-Identifier: BSD-2-Clause */
/* Nodes become known to the cluster, and are forgotten. */
#ifndef XBD_CLUSTER_NODE_H
#define XBD_CLUSTER_NODE_H

#include "cluster/nodes.h"

/*
 * Ask the node at n->addr who it is, which must be n->name, and write it into the metadata, which
 * is made if there is none. The rest of *n is filled in. A node that is known gets the new address,
 * unless its store still runs at the old one; replace: it may have a new store as well. Exports on
 * this host are told, and a node that had this address before is looked for.
 */
int node_add(struct cluster *cl, struct meta_node *n, bool replace);
/*
 * Make those nodes known that a list "a,b,10.0.0.3" names by an address which no record has. What
 * else is in the list is for nodes_next(). may_move, for a rebuild: a known node gets the address
 * even if it does not answer at its old one, so that the store may be a clone.
 */
int node_add_listed(struct cluster *cl, const char *list, bool may_move);
/* Forget a node that no volume lies on. */
int node_remove(struct cluster *cl, const char *name);
/* The record of a node and what it answers itself. */
int node_ask(struct cluster *cl, const char *name, struct meta_node *n, struct xbd_info *info);

#endif
