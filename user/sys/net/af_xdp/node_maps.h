/* SPDX-License-Identifier: BSD-2-Clause */
/* The maps of the storage nodes' XDP program on one interface, which all daemons there share. */
#ifndef XBD_NET_NODE_MAPS_H
#define XBD_NET_NODE_MAPS_H

#include <bpf/libbpf.h>
#include <stdint.h>

#include "sys/config/nets.h"
#include "sys/net/peer/peers.h"

/* X(NAME, name in kern/node_maps.h) */
#define NODE_MAPS(X)                                                                               \
	X(ABOUT, "about")                                                                          \
	X(ENDPOINTS, "endpoints")                                                                  \
	X(STORES, "stores")                                                                        \
	X(ALIVE, "alive")                                                                          \
	X(KEYS, "keys")                                                                            \
	X(FENCES, "fences")                                                                        \
	X(QUEUES, "queues")                                                                        \
	X(XSKS, "xsks")                                                                            \
	X(STATS, "stats")                                                                          \
	X(FLOWS, "flows")                                                                          \
	X(SOURCES, "sources")

enum node_map {
#define X(name, text) MAP_##name,
	NODE_MAPS(X)
#undef X
		MAP_END
};

struct node_maps {
	int fd[MAP_END]; /* -1 = not open */
};

/* None is open. */
void node_maps_init(struct node_maps *m);
/* Open those that are not open yet, of an object that was loaded just now. 0 or negative errno. */
int node_maps_of_object(struct node_maps *m, const struct bpf_object *obj);
/* Of a program that others have attached. 0 or negative errno; nothing is open then. -ENOENT: the
 * program has other maps. */
int node_maps_of_program(struct node_maps *m, uint32_t prog_id);
void node_maps_close(struct node_maps *m);
/* An object that will be loaded gets the open maps in place of new ones. */
int node_maps_reuse(const struct node_maps *m, const struct bpf_object *obj);

/* Replace the sources that a store serves; none listed = all. 0 or negative errno. */
int node_maps_set_sources(const struct node_maps *m, uint32_t store, const struct nets *allow);
/* Steer the packets of a sender from now on; flow NULL: leave them to the kernel. */
void node_maps_set_flow(const struct node_maps *m, uint32_t store, const struct peer_key *from,
			const struct xbd_flow *flow);

#endif
