/* SPDX-License-Identifier: BSD-2-Clause */
/* Failover: named standbys, handover, and whether opening a volume would fence its owner. */
#ifndef XBD_CONTROL_QUERY_TAKE_OVER_H
#define XBD_CONTROL_QUERY_TAKE_OVER_H

#include "control/query/copies.h"

#define TAKE_OVER_SILENCE_MS 5000u /* many times the longest lease */

enum opener {
	OPENER_FORCED,	/* the user has asked for a takeover; or a standby, which waits itself */
	OPENER_IF_FREE, /* export.take_over = "if-free" */
	OPENER_WAITING, /* export --wait */
	OPENER_RECEIVE,
	OPENER_MAINTENANCE, /* without clients: a silent owner reopens the volume when it returns */
	OPENER_OPTIONAL,    /* the same, for work that can wait: older owners cannot reopen */
	OPENERS
};

enum last_owner {
	OWNER_NONE,
	OWNER_LIVE,	 /* on another host */
	OWNER_SILENT,	 /* on another host, and it has not closed the volume */
	OWNER_UNHEARD,	 /* the nodes have just started, and an idle owner may not have noticed */
	OWNER_FORGOTTEN, /* the nodes have heard none since their start */
	OWNER_WITHOUT_CLIENTS,
	OWNER_DEAD_HERE,
	OWNER_EXPORT_HERE,
	OWNER_PROGRAM_HERE,
	OWNER_UNREPORTED, /* the nodes are too old */
	LAST_OWNERS
};

/*
 * Pure. `stores` is the result of copies_check_free(). 0: the volume may be opened. -EBUSY: another
 * host owns it; -XBD_EINUSE: a process on this host does; -EAGAIN: the last owner may still return;
 * -EHOSTDOWN: it is never fenced; -ENOTCONN: too few nodes can tell yet.
 */
int take_over_decide(enum opener opener, enum last_owner owner, int stores);
/* Finds the last owner, and decides, with cl->why. */
int take_over_judge(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
		    enum opener opener);
/* The same after a query of the nodes. */
int take_over_query(struct cluster *cl, const struct meta_volume *v, enum opener opener);
/* Waits without a limit while another host owns the volume, or may return. */
int take_over_await_free(struct cluster *cl, const struct meta_volume *v);
/* Also gets the epoch of the first shard that it has judged. */
int take_over_query_epoch(struct cluster *cl, const struct meta_volume *v, enum opener opener,
			  uint32_t *epoch);

/*
 * The epoch of a volume that is free although no store has heard it closed, as when it is new or
 * its nodes have restarted; else 0. A standby would first have to watch it for a lease.
 */
uint32_t take_over_find_unclosed(struct cluster *cl, const struct meta_volume *v);

/* Has a store heard the last owner, but none its RELEASE? */
bool take_over_was_left_open(const struct copies *c);
/* Is its last owner one without clients, as were all after the epoch `since`? */
bool take_over_is_idle(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint64_t since);
/* Sends WANT with these flags, once. The stores forward it to the owner, so it needs no etcd. */
void take_over_request(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
		       uint64_t flags);
/* Makes an owner without clients close the volume. -EBUSY, with cl->why: its owner keeps it. */
int take_over_if_unused(struct cluster *cl, const struct meta_volume *v);
/* Make this host's standby take the volume over, and wait until it serves. */
int take_over_by_standby(struct cluster *cl, const char *volume, unsigned timeout_ms);

#endif
