/* SPDX-License-Identifier: BSD-2-Clause */
/* A thread that keeps scratch volumes open and runs workloads on them, as their export would. */
#ifndef XBD_BENCH_WORKER_H
#define XBD_BENCH_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "observe/bench/load.h"
#include "ops/volume/scratch.h"
#include "engine/health/limit.h"

/* Samples of the path to one replica. */
struct worker_path {
	struct xbd_uuid store;
	struct xbd_trace_hist queue;
	uint64_t congested;
	bool lags;
};

struct worker {
	const struct xbd_conf *conf;
	const struct scratch_volume *volumes;
	unsigned nvolumes; /* at most BENCH_GUESTS */

	atomic_bool busy;	    /* it opens the volumes or runs a workload */
	atomic_bool cancel;	    /* set by the caller: end that early */
	atomic_bool lags;	    /* a replica is out of sync */
	_Atomic uint64_t completed; /* requests of the workload so far */

	/* The thread's while it is busy, otherwise the caller's. */
	struct bench_case job;
	unsigned seconds;
	struct bench_result result;
	struct limit_cpu cpu;
	struct worker_path path[BENCH_GUESTS * XBD_REPLICAS_MAX]; /* by volume and slot */
	struct xbd_health health;
	int err; /* after an error it can only be stopped */
	char why[CLUSTER_WHY_MAX];

	/* private */
	pthread_t thread;
	atomic_bool quit;
	struct xbd_conf own_conf;
	struct bench_target target;
};

/* w is zeroed but for its first three fields. Begins to open the volumes. 0 or negative errno. */
int worker_start(struct worker *w);
/* The worker is not busy. */
void worker_submit(struct worker *w, const struct bench_case *job, unsigned seconds);
/* Returns when the volumes are closed. */
void worker_stop(struct worker *w);

#endif
