/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The way to another site, and what the processes of this host share about it: the state of its
 * hosts, queues, SSH connections and the rate limit. No daemon owns that, so commands need no
 * manager, and a process that dies leaves nothing to clean up. See "Sites" in proto/mirror.md.
 */
#ifndef XBD_OPS_MIRROR_ROUTE_H
#define XBD_OPS_MIRROR_ROUTE_H

#include <stdatomic.h>

#include "control/query/remotes.h"
#include "sys/io/shmem.h"

#define ROUTE_SSH	  "ssh "
#define ROUTE_COMMAND_MAX (2 * META_SITE_WORD_MAX + 32)
#define ROUTE_HOST_SLOTS  64u
#define ROUTE_SLICE_MS	  10000u /* a round that streams for longer is a long one */
#define ROUTE_LOGIN_MS	  30000u

/* Only a hint, which is written without a lock. Times are as clock_now_ms(); 0 = never. */
struct host_state {
	_Atomic uint64_t id; /* a hash of its command */
	_Atomic int64_t replied_ms, failed_ms;
	unsigned waited_ms; /* the timeout of the check that has failed */
	int err;
	char why[INTENT_WHY_MAX];
};

/* Another layout needs another file name in route.c, as versions run side by side. */
struct route_state {
	_Atomic uint64_t paid_ns; /* by then the rate limit covers all that was sent */
	struct host_state host[ROUTE_HOST_SLOTS];
};

/* Each has its own queue. A LONG lane follows the one whose rounds move there. */
enum lane { LANE_LOGIN, LANE_ROUND, LANE_LONG_ROUND, LANE_FIRST, LANE_LONG_FIRST, LANES };

/* Starts zeroed. */
struct route {
	char site[XBD_NAME_MAX + 1]; /* "" = the mirror has a command of its own */
	bool is_ssh;
	unsigned timeout_ms; /* of checks; a host that has failed a shorter one may only be slow */
	unsigned n;
	char command[META_SITE_HOSTS_MAX][ROUTE_COMMAND_MAX]; /* for each host */
	char dir[CONF_PATH_MAX + 24]; /* for SSH's sockets; "" = there is none */
	struct shmem shared;
	enum lane lane;
	uint64_t turn; /* its lock there; 0 = none */
};

/* route.c. Opening closes r first, and route_close follows in any case. */

int route_open(struct cluster *cl, const char *via, struct route *r);
int route_open_site(struct cluster *cl, const struct meta_site *site, struct route *r);
/* Ends its turn and its session. */
/* Without that file, ssh would try root's own keys, which are not restricted. */
int route_check_identity(struct cluster *cl, const struct meta_site *site);
void route_close(struct route *r);
/* [USER@]HOST */
const char *route_host_name(const struct route *r, unsigned host);
struct host_state *route_host_state(const struct route *r, unsigned host);
uint64_t route_hash(const char *text);

/* lanes.c */

/* Ends its turn, and waits for one in this lane, in the order of arrival. As cluster_wait. */
int lane_enter(struct cluster *cl, struct route *r, enum lane lane, unsigned wait_ms);
void lane_leave(struct route *r);
/* The lowest number that no other process has. */
unsigned lane_take_session(struct route *r);
/* One process at a time checks on a host that is slow to reply. */
bool lane_begin_watch(struct route *r, unsigned host);
void lane_end_watch(struct route *r, unsigned host);

#endif
