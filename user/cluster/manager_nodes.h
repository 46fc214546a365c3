/* SPDX-License-Identifier: BSD-2-Clause */
/* What the manager records about nodes: since when one is down, and that it was given up. */
#ifndef XBD_CLUSTER_MANAGER_NODES_H
#define XBD_CLUSTER_MANAGER_NODES_H

#include "cluster/view.h"

/* Returns the number of nodes that have come back, or an error. */
int manager_track_nodes(struct cluster *cl, const struct cluster_view *w);
/* Frees leftovers and records unknown shards. Returns how many leftovers remain, or an error. */
int manager_sweep_nodes(struct cluster *cl, const struct cluster_view *w);

#endif
