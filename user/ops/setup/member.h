/* SPDX-License-Identifier: BSD-2-Clause */
/* The daemons of a host that members_init() or members_join() has made a member. */
#ifndef XBD_SETUP_MEMBER_H
#define XBD_SETUP_MEMBER_H

#include "ops/members/members.h"
#include "ops/setup/setup.h"

struct member_setup {
	struct site *s;
	const struct newcomer *n;
	apply_fn *tell; /* as in struct setup */
	void *ctx;
	/* Results. */
	json_t *nodes;	   /* the caller's array; gets the names of the nodes that were started */
	bool awaits_disks; /* an adoption needs the disks of further hosts */
};

/* Starts the agent, the nodes, the manager and the metrics, and waits for etcd's voters. */
int member_start(struct member_setup *m);

#endif
