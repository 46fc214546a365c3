/* SPDX-License-Identifier: BSD-2-Clause */
/* Where the kernel would send a UDP datagram: by its rules, routes and neighbour table. */
#ifndef XBD_NET_ROUTE_H
#define XBD_NET_ROUTE_H

#include "net/peer/peers.h"

struct route {
	unsigned ifindex;
	uint32_t mtu; /* 0 = that of the interface */
	uint8_t next_hop[6];
};

/*
 * 0, or negative errno. -EAGAIN: the kernel has not resolved the next hop yet. -EOPNOTSUPP: the
 * route does more than to put an Ethernet header in front.
 */
int route_find(struct route *out, const struct peer_key *from, const struct peer_key *to);
/*
 * Deletes the learned neighbor entry of a host, which stays wrong for a minute after the address
 * has moved to another NIC. No effect without CAP_NET_ADMIN or across a router.
 */
void route_forget_neighbor(const struct peer_key *host);

#endif
