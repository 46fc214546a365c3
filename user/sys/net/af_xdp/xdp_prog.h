/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The XDP program of the storage nodes on one interface, which all daemons of a machine share.
 *
 * Attaching or detaching it resets many NICs. It is therefore attached once, by the owner of the
 * ports (port_owner.h) or else by the first daemon, and only commands detach it: with empty maps it
 * passes everything. Another version replaces the program and keeps the maps.
 *
 * Where the kernel allows it, the program is a member of a libxdp dispatcher: then other programs
 * can be on the interface too. Otherwise its link is pinned. Without a writable BPF file system it
 * ends with the last process that holds the link.
 */
#ifndef XBD_NET_XDP_PROG_H
#define XBD_NET_XDP_PROG_H

#include <errno.h>

#include "sys/net/af_xdp/node_maps.h"
#include "sys/net/attach/pins.h"
#include "sys/net/netlink/iface.h"
#include "sys/net/netlink/link_change.h"
#include "sys/net/reason.h"
#include "proto/maps.h"

struct xdp_prog {
	struct iface iface;
	struct node_maps maps;
	int link;		/* -1 in a dispatcher */
	int state_fd;		/* XBD_PORT_MAP */
	struct xbd_port *state; /* ... mapped */
	bool is_native, is_from_owner;
	bool is_refused;	 /* native XDP, by the driver */
	uint32_t dispatcher;	 /* id of the one that it was last seen in */
	char pins[PIN_PATH_MAX]; /* directory of the pinned maps, "" = none */
};

/* What a daemon needs on a port. */
struct xdp_wish {
	struct iface iface;
	bool native, generic; /* the modes that it would attach; neither: it only joins */
	bool has_vlan;
	bool is_temporary; /* what is attached ends with this process, and is not shared */
};

#define XDP_NOT_ATTACHED (-ENOMEDIUM) /* and the wish has no mode */

#define XDP_PENDING (-EINPROGRESS) /* another process is at work on the port: ask again soon */

/*
 * Joins the program, or attaches it. `why` explains a failure, or why the mode is generic. -EBUSY:
 * the interface's program is somebody else's, or cannot be shared.
 *
 * at: where the caller's UDP socket listens, if it has one. change: brackets a native attach, and
 * lets this function wait for other processes; NULL = it must not block.
 */
int xdp_prog_attach(struct xdp_prog **out, const struct xdp_wish *wish,
		    const struct xbd_endpoint *at, struct link_change *change, struct reason *why);
/* For descriptors that come from the owner: fill them in, then call xdp_prog_finish(). */
struct xdp_prog *xdp_prog_new(const struct iface *iface);
int xdp_prog_finish(struct xdp_prog *x);
/* The program stays attached. NULL is fine. */
void xdp_prog_close(struct xdp_prog *x);

/* False once somebody has detached it. */
bool xdp_prog_attached(struct xdp_prog *x);

/* Pin the maps that tools look at under `dir` (on a bpffs, made if missing). Optional. */
int xdp_prog_pin(struct xdp_prog *x, const char *dir);
void xdp_prog_unpin(struct xdp_prog *x);

#endif
