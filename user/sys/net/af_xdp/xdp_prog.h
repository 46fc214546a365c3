/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The XDP program of the storage nodes on one interface. All daemons of a machine share it: the
 * first one attaches it, the others join it and hold its link, and it ends with the last of them. A
 * daemon with another version of the program puts that in its place; the maps stay. So a machine's
 * daemons can be upgraded one by one.
 *
 * Where the kernel allows it, the program is a member of a libxdp dispatcher: then other programs
 * can be on the interface, too, in whatever order they come. It stays there when all daemons are
 * killed, lets all packets pass, and is taken off by the next start of a daemon.
 *
 * The caller of attach and leave holds the lock of sys/net/attach/shared.h.
 */
#ifndef XBD_NET_XDP_PROG_H
#define XBD_NET_XDP_PROG_H

#include "sys/net/af_xdp/node_maps.h"
#include "sys/net/netlink/iface.h"
#include "sys/net/reason.h"
#include "proto/maps.h"

struct xdp_prog;

/*
 * native: in the driver; otherwise in the kernel's generic path. at: where the caller will take
 * packets; the UDP socket there is open already, and its alone. On failure why (256 bytes) gets one
 * line. -EBUSY: the interface's program is somebody else's, or cannot be shared.
 */
int xdp_prog_attach(struct xdp_prog **out, const struct iface *iface, const struct xbd_endpoint *at,
		    bool native, struct reason *why);
/* last: nobody else uses the program. NULL is fine. */
void xdp_prog_leave(struct xdp_prog *x, bool last);

const struct node_maps *xdp_prog_maps(const struct xdp_prog *x);
/* False once somebody has detached it. */
bool xdp_prog_attached(struct xdp_prog *x);
/* An older daemon has put in its program, which lacks the optional maps: leave and attach again. */
bool xdp_prog_lost_maps(const struct xdp_prog *x);
/* Attached through a dispatcher, next to other programs. */
bool xdp_prog_dispatched(const struct xdp_prog *x);

/* Pin the maps that tools look at under `dir` (on a bpffs, made if missing). Optional. */
int xdp_prog_pin(struct xdp_prog *x, const char *dir);

#endif
