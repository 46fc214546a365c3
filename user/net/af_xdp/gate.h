/* SPDX-License-Identifier: BSD-2-Clause */
/* A store's entries in the maps `sources` and `flows` (proto/maps.h): whose packets XDP steers. */
#ifndef XBD_NET_GATE_H
#define XBD_NET_GATE_H

#include "config/nets.h"
#include "net/af_xdp/node_maps.h"
#include "net/peer/peers.h"

/* Replace the sources that a store serves; none listed = all. 0 or negative errno. */
int gate_set_sources(const struct node_maps *m, uint32_t store, const struct nets *allow);
/* Steer the packets of a sender from now on; flow NULL: leave them to the kernel. */
void gate_set_flow(const struct node_maps *m, uint32_t store, const struct peer_key *from,
		   const struct xbd_flow *flow);

#endif
