/* SPDX-License-Identifier: BSD-2-Clause */
/* The one way to run a part of an operation in a child process. */
#ifndef XBD_OPS_CHILD_H
#define XBD_OPS_CHILD_H

#include "control/cluster.h"

/* Starts zeroed. */
struct child {
	pid_t pid;	  /* 0 = none runs */
	int result;	  /* once it has ended: as in process_reap */
	unsigned stop_ms; /* may be set after its start: how long child_stop() waits to kill it */
};

/* cl is the child's own, open and without locks. */
typedef int child_fn(struct cluster *cl, const void *arg);

/* The child gets a copy of the settings and of the `size` bytes at arg, which have no pointers. */
int child_start(struct cluster *cl, struct child *c, child_fn *fn, const void *arg, size_t size);
/* For a function that needs no cluster of its own: process_start(), with the error in cl. */
int child_fork(struct cluster *cl, struct child *c, int (*fn)(void *arg), void *arg, size_t size);
bool child_is_running(struct child *c);
/* Waits for its end, and kills it if it ignores SIGTERM. */
void child_stop(struct cluster *cl, struct child *c);
/* For one that may hang in the kernel: kills it unless it has ended by then, and does not wait. */
void child_abandon(struct cluster *cl, struct child *c, int64_t until_ms);

#endif
