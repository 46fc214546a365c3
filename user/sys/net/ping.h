/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Is a host alive, and does its daemon run? The daemon answers a PING; if it hangs, the host's XDP
 * program does (kern/pong.h); if there is none, the host's kernel answers by ICMP.
 */
#ifndef XBD_NET_PING_H
#define XBD_NET_PING_H

#include "sys/net/private.h"

/* Side CLIENT: receive what the kernels of hosts without a daemon answer, if that is permitted. */
void ping_open(struct net *n);
/* m is a PING or PONG. */
void ping_take_message(struct net *n, const struct xbd_msg *m);

#endif
