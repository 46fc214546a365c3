/* SPDX-License-Identifier: BSD-2-Clause */
/* The manager's jobs run in child processes, so that a slow one holds up no other. */
#ifndef XBD_OPS_MANAGER_WORKERS_H
#define XBD_OPS_MANAGER_WORKERS_H

#include "ops/child.h"

/* A repair that cannot succeed must not delay the volume's moves, so it is a job of its own. */
enum job_kind {
	JOB_MOVE,
	JOB_REPAIR,
	JOB_WATCH,
	JOB_SCHEDULE,
	JOB_CLONES,
	JOB_REDUNDANCY,
	JOB_SWEEP,
	JOB_COMPARE,
	JOB_SPACE,
	JOB_MIRROR_ENDS,
	JOB_MIRROR,
	JOB_MIRROR_SESSION
};
/* The result of a child. Any other counts as a failure. */
enum job_result { JOB_DONE, JOB_FAILED = 2, JOB_INTERRUPTED };

struct job {
	struct job *next;
	enum job_kind kind;
	struct xbd_uuid volume; /* zero = the cluster */
	struct child child; /* for a move or repair, the manager holds the step lock meanwhile */
	int64_t used_ms, started_ms, due_ms;
	unsigned backoff_ms;  /* 0 = the last run has not failed */
	uint64_t input, done; /* what the last run was started for, and the last successful one */
};

/* Starts zeroed, except for cl. */
struct workers {
	struct cluster *cl;
	struct job *jobs;
	int64_t mirrors_ms; /* the last look at them */
};

/* Adds the job if it is new; NULL = out of memory. Valid until workers_reap or workers_stop. */
struct job *workers_find(struct workers *all, enum job_kind kind, const struct xbd_uuid *volume);
/* New input makes a job due at once, unless it is running. */
void job_set_input(struct job *j, uint64_t input);
/* Is it due and not running, and is a worker free? */
bool workers_can_start(const struct workers *all, const struct job *j);
/* As child_start. A failure counts as that of the job. */
void workers_start(struct workers *all, struct job *j, child_fn *fn, const void *arg, size_t size);
/* Notes the jobs that have ended, and kills those that hang. True: steps may be due. */
bool workers_reap(struct workers *all);
/* Ends and forgets the jobs; what they have copied stays. */
void workers_stop(struct workers *all, bool with_schedules);

#endif
