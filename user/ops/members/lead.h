/* SPDX-License-Identifier: BSD-2-Clause */
/* The agent on etcd's leader carries out the steps of plan.h. */
#ifndef XBD_MEMBERS_LEAD_H
#define XBD_MEMBERS_LEAD_H

#include "ops/members/site.h"

/* What the leader has observed. Starts zeroed. */
struct lead {
	json_t *hosts;	   /* by key: since when its agent and its etcd are silent, and attempts */
	int64_t defrag_ms; /* of the last attempt */
	bool is_leader;	   /* at the last lead_step */
	/* Set by lead_step, and reset by its caller. */
	bool is_busy;		       /* the next step should follow soon */
	char waiting[CLUSTER_WHY_MAX]; /* what holds up the next step; "" = nothing */
};

/* Takes at most one step, and none unless this host leads. s->roster must be current. */
int lead_step(struct site *s, struct lead *l);
void lead_free(struct lead *l);

#endif
