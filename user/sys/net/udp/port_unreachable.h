/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * "Port unreachable": the ICMP message by which the kernel of a living host answers a packet to a
 * port without a socket. It says that the host is there and no daemon runs. Our UDP socket does not
 * get these messages, since it is not connected; so they are read from a raw ICMP socket. Needs
 * CAP_NET_RAW.
 */
#ifndef XBD_NET_PORT_UNREACHABLE_H
#define XBD_NET_PORT_UNREACHABLE_H

#include "sys/io/loop.h"
#include "sys/net/peer/peers.h"

struct port_unreachable;

struct port_unreachable_config {
	int family; /* of the socket that sends: AF_INET6 reaches IPv4 as well */
	/* This host sent something from `port` (network byte order) to `to`, where no socket is. */
	void (*fn)(void *ctx, uint16_t port, const struct peer_key *to);
	void *ctx;
};

/* 0 or negative errno. */
int port_unreachable_open(struct port_unreachable **out, struct loop *l,
			  const struct port_unreachable_config *cfg);
void port_unreachable_close(struct port_unreachable *u);

#endif
