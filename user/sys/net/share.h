/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Counters: the share of packets from and to other hosts that take the kernel path, why it is low,
 * and damaged packets. The kernel path is AF_XDP, fan-out and ACK aggregation.
 */
#ifndef XBD_NET_SHARE_H
#define XBD_NET_SHARE_H

#include "sys/net/private.h"

/* Now and then while packets flow: moves the window that share_info() reports. */
void share_advance(struct net *n);
/* After the rest of *out is filled in. */
void share_info(const struct net *n, struct net_info *out);
/* port: where they came by AF_XDP, or SHARE_BY_SOCKET. */
#define SHARE_BY_SOCKET PORTS_MAX
void share_note_damage(struct net *n, unsigned port, uint64_t packets);

#endif
