/* SPDX-License-Identifier: BSD-2-Clause */
/* Network interfaces ("links") as rtnetlink describes them. */
#ifndef XBD_NET_LINK_H
#define XBD_NET_LINK_H

#include <net/if.h>
#include <stdint.h>

/* What a link is, as the kernel describes it. */
struct link_info {
	unsigned index;
	unsigned lower; /* the link below a VLAN or macvlan, 0 = none or in another namespace */
	uint16_t vlan;	/* id of a VLAN device */
	char name[IF_NAMESIZE];
	char kind[16];	     /* "vlan", "bridge", "bond" ...; "" = a NIC */
	uint64_t rx_packets; /* since it exists */
};

/* 0, -ENODEV or another negative errno. */
int link_read(unsigned index, struct link_info *out);
/* The links that belong to a bond or bridge: their number, which may be larger than max. */
int link_members(unsigned master, struct link_info *out, unsigned max);

#endif
