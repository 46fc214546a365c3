/* SPDX-License-Identifier: BSD-2-Clause */
/* The manager cleans up after clones (pins.h) in a child process, apart from moves and repairs. */
#ifndef XBD_CLUSTER_MANAGER_CLONES_H
#define XBD_CLUSTER_MANAGER_CLONES_H

#include "cluster/step.h"
#include "cluster/view.h"

/* Starts zeroed. */
struct clone_worker {
	pid_t pid; /* 0 = none */
	int64_t next_ms, next_scan_ms;
	unsigned delay_ms;
	uint64_t digest; /* of the intents that it was started for */
};

/* Starts it if there is work. `base`: what the child starts from. */
void clone_worker_run(struct clone_worker *k, const struct stepper *base,
		      const struct cluster_view *w);
void clone_worker_stop(struct clone_worker *k);

#endif
