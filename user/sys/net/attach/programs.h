/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The BPF programs on an interface: to whom they belong, whether their process is still alive, and
 * how those of a dead one are taken off.
 */
#ifndef XBD_NET_PROGRAMS_H
#define XBD_NET_PROGRAMS_H

#include "sys/net/attach/clsact.h"
#include "sys/net/attach/shared.h"
#include "sys/net/netlink/iface.h"
#include "sys/net/reason.h"

/* The XDP program on an interface that holds it alone; 0 = none. */
uint32_t find_xdp_prog(unsigned ifindex);
/* Writes one line that says to whom the XDP program `id` belongs. Returns -EBUSY. */
int explain_occupied(const struct iface *iface, uint32_t id, struct reason *why);

/* Would a socket at one of them receive what is sent to the other? Address :: = any. */
bool endpoints_overlap(const struct xbd_endpoint *a, const struct xbd_endpoint *b);
/* Is a socket bound there? Errors count as yes: nobody is taken for dead who may be alive. */
bool endpoint_is_bound(const struct xbd_endpoint *at, unsigned ifindex);
/*
 * Have all processes of the program died? Then no socket is bound to where its packets go, or only
 * the caller's own: `mine`. Programs that are not attached by a link outlive their processes.
 */
bool prog_is_orphan(uint32_t id, unsigned ifindex, const struct xbd_endpoint *mine);

typedef void detached_fn(void *ctx, const char *program);

/* Take our orphans off the TC filters of an interface; mine NULL = all programs of xbd. report (may
 * be NULL) is called for each. Returns their number. */
int detach_filters(unsigned ifindex, enum tcx_side side, const struct xbd_endpoint *mine,
		   detached_fn *report, void *ctx);
/* Take one member off a libxdp dispatcher. 0 or negative errno. */
int detach_member(unsigned ifindex, uint32_t prog_id);
/* Does a dispatcher hold the interface? */
bool has_dispatcher(unsigned ifindex);
/* The storage nodes' program in the interface's dispatcher; 0 = there is none. */
uint32_t find_dispatched(unsigned ifindex);
/* Is the storage nodes' program attached, alone or in a dispatcher? */
bool has_node_program(unsigned ifindex);
/* The member before ours whose XDP_PASS ends the chain; "" = there is none. */
void find_member_ahead(unsigned ifindex, char *name, size_t size);
/* The first tcx program, unless that is `ours`; 0 = there is none. TC filters run after tcx. */
uint32_t find_tcx_ahead(unsigned ifindex, enum tcx_side side, uint32_t ours);

#endif
