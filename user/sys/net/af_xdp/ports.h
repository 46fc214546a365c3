/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The network ports on which the packets for an interface arrive. An address on a VLAN, a macvlan,
 * a bridge or a bond has one or more network cards below it, and XDP in a driver works only there:
 * further up the kernel has spent most of its work on a packet already.
 */
#ifndef XBD_NET_PORTS_H
#define XBD_NET_PORTS_H

#include "sys/net/netlink/iface.h"
#include "sys/net/netlink/netlink_watch.h"
#include "sys/net/reason.h"

#define PORTS_MAX 8u

struct ports {
	unsigned n;
	struct iface port[PORTS_MAX]; /* the active member of a bond is the last */
	bool generic;  /* sockets get nothing from a program in the driver: a bond itself */
	uint16_t vlan; /* id that our frames are tagged with there; 0 = none of our business */
	struct reason
		why; /* why the interface itself is used though something is below it; or "" */
	struct watched links; /* on which the result depends */
};

/*
 * The ports below `top`, at least one: the interface itself if nothing is below it, or if XDP
 * cannot be used there. may_strip: also ports that strip VLAN tags, since that can be turned off.
 */
void ports_find(struct ports *out, const struct iface *top, bool may_strip);
/* A virtual interface passes a large send to a socket whole; for XDP it segments and copies. */
bool port_is_virtual(const struct iface *port, struct reason *why);
/* Explains it if the port strips VLAN tags. */
bool port_strips_vlan(const char *name, struct reason *why);

#endif
