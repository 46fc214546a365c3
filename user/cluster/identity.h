/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store is known by its UUID, and a clone of its disk has the same one. Two addresses that answer
 * with one UUID are either one daemon, which is legitimate, or a store and its clone.
 */
#ifndef XBD_CLUSTER_IDENTITY_H
#define XBD_CLUSTER_IDENTITY_H

#include "cluster/nodes.h"
#include "cluster/wire_call.h"

/* Are two INFO replies, received within window_ms, from different daemons with one store UUID? */
bool identity_is_cloned(const struct wire_call *a, const struct wire_call *b, uint64_t window_ms);
/*
 * May the node `old` get the address and store of `n`? Not while another daemon serves its store at
 * the old address. may_move: allow it also when nothing answers there, so that a moved store cannot
 * be told from a clone. Both addresses are recorded for identity_find_clones().
 */
int identity_check_move(struct cluster *cl, const struct meta_node *old, const struct meta_node *n,
			bool may_move);
/* After nodes_ask(): fills in node_live.clone_at. */
void identity_find_clones(struct cluster *cl, struct nodes *nodes);
/* Fails if a volume with one replica has newer data on a second store with its node's UUID. With
 * more replicas, the others bring the node up to date. */
int identity_check_volume(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v);

#endif
