/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reports that an interface, address, route or rule of this host has changed. The caller then
 * queries the kernel for the current state, so lost notifications do not matter.
 *
 * The first change is reported at once. Those that follow within NETLINK_WATCH_GATHER_NS are
 * reported together at the end of that time.
 */
#ifndef XBD_NET_NETLINK_WATCH_H
#define XBD_NET_NETLINK_WATCH_H

#include "base/time.h"
#include "sys/io/loop.h"

#define NETLINK_WATCH_GATHER_NS (50 * NS_MS)

/* Watches the caller's network namespace. Returns NULL on failure. */
struct netlink_watch *netlink_watch_open(struct loop *l, void (*changed)(void *ctx), void *ctx);
void netlink_watch_close(struct netlink_watch *w);

#endif
