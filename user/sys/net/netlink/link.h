/* SPDX-License-Identifier: BSD-2-Clause */
/* Network interfaces ("links") and their addresses, as rtnetlink describes them. */
#ifndef XBD_NET_LINK_H
#define XBD_NET_LINK_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/maps.h"

/* What a link is, as the kernel describes it. */
struct link_info {
	unsigned index;
	unsigned lower; /* the link below a VLAN or macvlan, 0 = none or in another namespace */
	unsigned bond;	/* of which it is a member; 0 = none */
	uint16_t vlan;	/* id of a VLAN device */
	char name[IF_NAMESIZE];
	char kind[16];	/* "vlan", "bridge", "bond" ...; "" = a NIC */
	uint8_t mac[6]; /* the permanent one, if it has one */
	uint32_t mtu;
	bool is_up;	 /* it has a carrier, and its bond could use it */
	unsigned active; /* of a bond that receives on one member: that member */
	pid_t marked_by; /* see link_mark(); 0 = none */
	uint32_t xdp_id; /* of the attached program; 0 = none */
	bool is_xdp_generic;
	/* since it exists */
	uint32_t carrier_losses;
	uint64_t rx_packets;
	uint64_t rx_missed; /* frames that the NIC had no buffer for */
};

/* 0, -ENODEV or another negative errno. */
int link_read(unsigned index, struct link_info *out);
/* Calls fn for each link that belongs to a bond or bridge. 0 or negative errno. */
typedef void link_fn(void *ctx, const struct link_info *member);
int link_visit_members(unsigned master, link_fn *fn, void *ctx);
/* As link_visit_members(). Returns their number, which may be larger than max. */
int link_members(unsigned master, struct link_info *out, unsigned max);
int link_set_active(unsigned bond, unsigned member);
/*
 * Adds or removes the note that process `pid` has to make this link the active member of its bond
 * again. It is an alternative name of the link, so it needs the same privilege as that change, and
 * lasts as long as the link.
 */
int link_mark(unsigned index, pid_t pid, bool is_set);

/* Unlike getifaddrs(), this reads no links, of which a host with guests has hundreds. */
typedef void link_address_fn(void *ctx, unsigned index, const struct xbd_address *a);
int link_visit_addresses(int family, link_address_fn *fn, void *ctx);

#endif
