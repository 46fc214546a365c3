/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An exporting host's own place on the network: the interfaces by which it reaches its nodes, and
 * its own addresses. Both may change while it runs. Sending does not depend on this file: unless
 * the user sets an address, the kernel chooses the source address of each packet. But the BPF
 * programs must be moved to new interfaces and learn the new addresses, and the user must learn
 * that an address which he has set is gone.
 */
#ifndef XBD_NET_OWN_ADDRESS_H
#define XBD_NET_OWN_ADDRESS_H

#include "sys/net/private.h"

/* The interface that the user names, that has the address he names, or that leads to the nodes.
 * Negative errno: there is none, or several. */
int own_interface_find(struct iface *out, const struct net_config *cfg);

/* Side CLIENT: follow changes of the network. If this fails, a change costs speed and no more. */
void own_address_open(struct net *n, const struct net_config *cfg);
/* There are other peers, which may be behind other interfaces. */
void own_address_follow(struct net *n);
void own_address_close(struct net *n);
void own_address_info(const struct net *n, struct net_info *out);

#endif
