/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Attaches programs to an interface, next to those of others. Those of exports go through one that
 * all exports of this host share (exports.h), if that is possible.
 *
 * If the kernel has BPF links, the program ends with its process. Linux before 6.6 has none for TC:
 * there a filter stays if its last process is killed, and net_detach_orphans() removes it later.
 */
#ifndef XBD_NET_ATTACH_H
#define XBD_NET_ATTACH_H

#include "sys/net/attach/admit_maps.h"
#include "sys/net/attach/clsact.h"
#include "sys/net/attach/exports.h"
#include "sys/net/reason.h"

struct attachment {
	int link_fd; /* -1 = none */
	struct clsact_filter filter;
	struct exports_entry entry;
};
#define ATTACHMENT_NONE                                                                            \
	((struct attachment){.link_fd = -1, .entry = {.link = -1, .by_port = -1, .exports = -1}})

/*
 * Programs of the export whose socket is bound to `listen`: in TC, and in XDP in the driver. 0 or
 * negative errno, and `why` gets one line.
 */
int attach_tc(struct attachment *a, int prog_fd, const struct iface *iface,
	      const struct sockaddr_storage *listen, enum tcx_side side, struct reason *why);
int attach_export_xdp(struct attachment *a, int prog_fd, const struct iface *iface,
		      const struct sockaddr_storage *listen, struct reason *why);
/* In XDP, where no other XDP program is. native: in the driver. */
int attach_xdp(struct attachment *a, int prog_fd, const struct iface *iface, bool native,
	       struct reason *why);
/* After native XDP has failed. False: another program came first, or a privilege is missing. */
bool is_driver_at_fault(const struct iface *iface);
/* Nothing happens if nothing is attached. */
void attachment_close(struct attachment *a);
/* False once another process has detached the program. */
bool attachment_is_active(const struct attachment *a);
/* A tcx program that runs before it; 0 = none. */
uint32_t attachment_find_ahead(const struct attachment *a, unsigned ifindex, enum tcx_side side);

#endif
