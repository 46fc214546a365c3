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

#define WATCHED_MAX 32u

/* Links whose changes matter. */
struct watched {
	unsigned n; /* more than WATCHED_MAX = all do */
	struct {
		unsigned index;
		bool has_members; /* those of its members matter too */
	} at[WATCHED_MAX];
};
void watched_add(struct watched *set, unsigned index, bool has_members);
#define WATCHED_ALL ((struct watched){.n = WATCHED_MAX + 1})

/* only_routes: no link or address has changed. */
typedef void netlink_watch_fn(void *ctx, bool only_routes);

/* Watches the caller's network namespace. Returns NULL on failure. */
struct netlink_watch *netlink_watch_open(struct loop *l, netlink_watch_fn *changed, void *ctx);
/*
 * From now on the kernel drops the notifications about other links and their link-local addresses
 * and routes, so that the interfaces of guests do not wake this process. w may be NULL.
 */
void netlink_watch_limit(struct netlink_watch *w, const struct watched *set);
void netlink_watch_close(struct netlink_watch *w);

#endif
