/* SPDX-License-Identifier: BSD-2-Clause */
/* Samples the load of the nodes over the network while a workload runs. */
#ifndef XBD_BENCH_METER_H
#define XBD_BENCH_METER_H

#include "ops/volume/scratch.h"
#include "engine/health/limit.h"

/* Of one node. Starts zeroed. */
struct meter {
	struct xbd_load first, last;
	uint64_t first_ms, last_ms, boot; /* the node's own uptime and start counter */
	unsigned samples, disk_busy;
};

/* meters: by node. -ENOSPC: a store has become nearly full. */
int meter_sample(struct cluster *cl, const struct scratch *s, struct meter *meters);
/* Sets has_load and its fields, if the samples cover enough of a workload of that length. */
void meter_read(const struct meter *m, double seconds, struct limit_node *out);
/* NULL = unknown. */
const char *meter_datapath(const struct meter *m);

#endif
