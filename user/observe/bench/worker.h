/* SPDX-License-Identifier: BSD-2-Clause */
/* A thread that keeps one scratch volume open and runs workloads on it, as its export would. */
#ifndef XBD_BENCH_WORKER_H
#define XBD_BENCH_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "observe/bench/load.h"
#include "control/cluster.h"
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
	const char *name;

	atomic_bool busy;	    /* it opens the volume or runs a workload */
	atomic_bool cancel;	    /* set by the caller: end that early */
	atomic_bool lags;	    /* a replica is out of sync */
	_Atomic uint64_t completed; /* requests of the workload so far */

	/* The thread's while it is busy, otherwise the caller's. */
	struct bench_case job;
	unsigned seconds;
	struct bench_result result;
	struct limit_cpu cpu;
	struct worker_path path[XBD_REPLICAS_MAX];
	struct xbd_health health;
	int err; /* after an error it can only be stopped */
	char why[CLUSTER_WHY_MAX];

	/* private */
	pthread_t thread;
	atomic_bool quit;
	struct xbd_volume *v;
};

/* w is zeroed but for conf and name. Begins to open the volume. 0 or negative errno. */
int worker_start(struct worker *w);
/* The worker is not busy. */
void worker_submit(struct worker *w, const struct bench_case *job, unsigned seconds);
/* Returns when the volume is closed. */
void worker_stop(struct worker *w);

#endif
