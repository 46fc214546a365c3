/* SPDX-License-Identifier: BSD-2-Clause */
/* The benchmark of a whole cluster: loads scratch volumes in parallel. Prints nothing. */
#ifndef XBD_BENCH_CLUSTER_H
#define XBD_BENCH_CLUSTER_H

#include "observe/bench/load.h"
#include "ops/volume/scratch.h"
#include "engine/health/limit.h"

#define BENCH_CASES_MAX 8u

struct cluster_bench {
	/* Set by the caller, like the options in `scratch`. The rest starts zeroed. */
	const struct bench_case *cases;
	unsigned ncases, seconds;
	/* Now and then; `stage` is NULL while cases[nresults] runs. False ends the run early. */
	bool (*progress)(void *ctx, const char *stage, double seconds, uint64_t requests);
	void *ctx;
	struct scratch scratch; /* with a count, one worker serves all volumes; else each has one */

	unsigned nresults;
	struct bench_result results[BENCH_CASES_MAX]; /* of all volumes together */
	struct limit_evidence evidence[BENCH_CASES_MAX];
	struct limit limits[BENCH_CASES_MAX];
	/* With one worker: its reads on the device of this node. Without seconds: not measured. */
	struct bench_result raw[BENCH_CASES_MAX];
	const char *raw_node;
	const char **datapaths;	  /* by node; NULL = unknown */
	uint64_t data_bytes;	  /* that the workloads address, in all volumes */
	struct xbd_health health; /* of a volume with the fewest BPF offloads */
};

/* The metadata is open. There may be results after an error, too. */
int cluster_bench_run(struct cluster *cl, struct cluster_bench *b);
void cluster_bench_free(struct cluster_bench *b);

#endif
