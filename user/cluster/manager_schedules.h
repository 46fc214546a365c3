/* SPDX-License-Identifier: BSD-2-Clause */
/* The manager runs the schedules of each volume in a child process, apart from moves and repairs.
 */
#ifndef XBD_CLUSTER_MANAGER_SCHEDULES_H
#define XBD_CLUSTER_MANAGER_SCHEDULES_H

#include "cluster/step.h"

#define SCHEDULERS_MAX 8

/* Starts zeroed. */
struct schedulers {
	struct scheduler {
		pid_t pid; /* 0 = none */
		struct xbd_uuid volume;
		uint64_t since;
	} at[SCHEDULERS_MAX];
	json_t *volumes; /* by UUID: [all that was due before this is done, not before] */
	uint64_t next;	 /* seconds since 1970: when schedulers_start is due again; 0 = never */
};

/* Starts those that are due. `base`: what each child starts from. */
void schedulers_start(struct schedulers *all, const struct stepper *base);
/* Notes those that have ended. True: schedulers_start is due. */
bool schedulers_reap(struct schedulers *all);
void schedulers_stop(struct schedulers *all);

#endif
