/* SPDX-License-Identifier: BSD-2-Clause */
/* The manager's steps run in child processes, so that a slow one holds up no other. */
#ifndef XBD_CLUSTER_MANAGER_WORKERS_H
#define XBD_CLUSTER_MANAGER_WORKERS_H

#include "cluster/step.h"

#define WORKERS_MAX 4

/* Starts zeroed, except for `stepper`. */
struct workers {
	struct stepper stepper; /* what each child starts from */
	struct worker {
		pid_t pid; /* 0 = none */
		struct claim claim;
		enum place_reason why;
	} at[WORKERS_MAX];
	json_t *delays; /* by volume and kind of step: [not before, ms of the last delay] */
};

/* Is a worker free, the volume unclaimed, and the delay after its last failure over? */
bool workers_can_start(const struct workers *all, const struct cluster_view *w,
		       const struct balance_step *s);
/* The caller holds the plan's claim. */
int workers_start(struct workers *all, const struct cluster_view *w, const struct balance_step *s);
/* Releases the claims of those that have ended. Returns how many. */
unsigned workers_reap(struct workers *all);
/* Ends them all; what they have copied stays. */
void workers_stop(struct workers *all);

#endif
