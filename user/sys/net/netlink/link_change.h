/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Brackets a change that may reset a NIC, so that a bond has another member in service meanwhile.
 * Afterwards the bond has the same active member as before. All calls block.
 */
#ifndef XBD_NET_LINK_CHANGE_H
#define XBD_NET_LINK_CHANGE_H

#include <signal.h>

#include "sys/net/netlink/link.h"

#define LINK_RETURN_S 30u /* timeout for a link to come back */

/* Zeroed before the first of a series of changes. */
struct link_change {
	struct link_info before;
	int64_t began_ms;
	unsigned steady_bond; /* its last member kept the link */
	unsigned lost;	      /* a member that has not come back */
	unsigned was_active;  /* the bond's member to return to; 0 = none */
	sigset_t signals;     /* the caller's mask, while was_active is set */
	/* results of the last change */
	bool has_dropped, has_returned;
	int64_t down_ms;
	bool is_xdp_refused; /* set by xdp_prog_attach(): the driver has refused native XDP */
};

/* Another member of its bond that is up; 0 = none. */
unsigned link_find_standby(const struct link_info *link);

/* False = make no change: the previous member of this bond has not come back. */
bool link_change_begin(struct link_change *c, unsigned index);
/* In place of link_change_begin(): only measures. index 0 = nothing. */
void link_change_watch(struct link_change *c, unsigned index);
/* Returns once the link carries traffic again, if it did before. */
void link_change_end(struct link_change *c);
/* Restores the bond of this link if a process died during a change. Not within a change. */
void link_change_recover(unsigned index);

#endif
