/* SPDX-License-Identifier: BSD-2-Clause */
/* One iteration of "xbd cluster agent", as its loop and the simulator run it. */
#ifndef XBD_MEMBERS_AGENT_H
#define XBD_MEMBERS_AGENT_H

#include "ops/child.h"
#include "ops/members/lead.h"

/* Starts with `s`, a stage of -1 and has_news. */
struct agent {
	struct site *s;
	struct lead lead;
	struct child server; /* none runs while the host lacks its address */
	struct child reporter;
	char served[INET6_ADDRSTRLEN];
	uint32_t restarted; /* see own_nodes_follow */
	json_int_t applied; /* version of the roster */
	json_int_t stage;   /* of rotations, applied completely; -1 = none */
	int64_t applied_ms, gossip_ms, chores_ms;
	int64_t settled_ms; /* chores wait until then for more changes of the metadata */
	int64_t lead_at;    /* of the next lead_step, unless the roster changes */
	bool is_current;    /* etcd has just confirmed that nothing has changed */
	bool has_news, is_removed;
	char problem[CLUSTER_WHY_MAX];
	struct failure chores; /* of their last run */
};

int agent_iterate(struct agent *a);

#endif
