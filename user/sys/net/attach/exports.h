/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One program on an interface for all exports of this host (kern/exports.bpf.c). Who comes first
 * attaches it. Every export enters only its own program, and holds a reference to the link by which
 * the shared one is attached: so that is there for as long as any export lives, however the others
 * end, and is gone with the last one. Nothing is pinned.
 *
 * An export with CAP_SYS_ADMIN opens link and maps by their IDs. Others get them from any running
 * export of the same user (fd_offer.h).
 *
 * Linux before 6.6 has no links for TC. There a bound UDP socket stands in for the link: the shared
 * filter's handle names its port, and every version keeps a filter for as long as its port is
 * bound.
 *
 * A newer export replaces the program of a link. One that has other maps, or finds no program that
 * it can join, attaches another next to it. XDP has room for one only.
 */
#ifndef XBD_NET_EXPORTS_H
#define XBD_NET_EXPORTS_H

#include "sys/net/attach/clsact.h"
#include "sys/net/netlink/iface.h"
#include "proto/maps.h"

enum exports_hook { EXPORTS_ACKS, EXPORTS_ACKS_XDP, EXPORTS_WRITES };

/* The place of one export's program. */
struct exports_entry {
	int link;    /* of the shared program; -1 = no entry */
	int by_port; /* its maps */
	int exports;
	uint32_t port;
	uint16_t more[XBD_SOCKETS_MAX - 1]; /* further ports that are entered; 0 = none */
	struct clsact_filter filter;	    /* if `link` is a socket */
	struct fd_offer *offer;
};
#define EXPORTS_NO_ENTRY ((struct exports_entry){.link = -1, .by_port = -1, .exports = -1})

/*
 * Enter `prog` for the process whose socket is bound to `at`. 0 or negative errno: -EBUSY = the
 * hook is XDP, and a program is there that cannot be shared.
 */
int exports_enter(struct exports_entry *e, enum exports_hook hook, int prog,
		  const struct iface *iface, const struct xbd_endpoint *at);
/* The same program also gets these ports, in network byte order. Best effort. */
void exports_set_more(struct exports_entry *e, int prog, const struct xbd_address *at,
		      const uint16_t ports[XBD_SOCKETS_MAX - 1]);
/* Nothing happens if there is no entry. */
void exports_leave(struct exports_entry *e);
/* False once another process has detached the shared program. */
bool exports_is_entered(const struct exports_entry *e);

#endif
