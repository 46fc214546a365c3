/* SPDX-License-Identifier: BSD-2-Clause */
/* Where the kernel would send a UDP datagram: by its rules, routes and neighbour table. */
#ifndef XBD_NET_ROUTE_H
#define XBD_NET_ROUTE_H

#include "sys/net/netlink/iface.h"
#include "sys/net/peer/peers.h"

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
/* Adds the interfaces of all next hops of the route. from: may be a wildcard. */
void route_add_interfaces(struct ifaces *set, const struct peer_key *from,
			  const struct peer_key *to);
/*
 * A learned neighbor entry stays wrong for a minute after the address has moved to another NIC.
 * This has the kernel probe it; a later call deletes it if that got no reply. No effect without
 * CAP_NET_ADMIN or across a router.
 */
void route_check_neighbor(const struct peer_key *host);
/* Ends that probe, which may take a broken link of a bond: the host has replied. */
void route_keep_neighbor(const struct peer_key *host);

#endif
