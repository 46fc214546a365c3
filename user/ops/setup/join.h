/* SPDX-License-Identifier: BSD-2-Clause */
/* From a disk to a running node that comes back whenever the machine starts. */
#ifndef XBD_SETUP_JOIN_H
#define XBD_SETUP_JOIN_H

#include "ops/setup/seat.h"

struct joined {
	struct divided parts; /* of a divided disk: one for each node */
	struct joined_node {
		struct host_seat seat;
		bool is_registered;
	} node[DIVIDE_PARTS_MAX];
	unsigned n;
};

/* "xbd node join". stores: 0 = the disk is not divided. Reads the registry itself. */
int join_disk(const struct setup *u, const struct join_request *request, unsigned stores,
	      struct joined *out);

/* Its two halves. Formats a disk unless it has a store, and starts its daemon. */
int join_start(const struct setup *u, const struct join_request *r, struct host_seat *seat);
/* For join_register. In a managed cluster, a new node has the class of its disk by default. */
void join_set_class(const struct setup *u, const struct join_request *r, struct meta_node *n);
/* node_add(), which also replaces a lost store that had the same name and address. */
int join_register(struct cluster *cl, struct meta_node *n, const struct xbd_uuid *store,
		  bool replace);

#endif
