/* SPDX-License-Identifier: BSD-2-Clause */
/* The limit of a read workload: the same reads on the block device of a store on this host. */
#ifndef XBD_BENCH_RAW_H
#define XBD_BENCH_RAW_H

#include "observe/bench/load.h"
#include "ops/volume/scratch.h"

/*
 * Opens the device of a node that holds scratch volumes, only for reading and without a lock.
 * Returns its descriptor and sets *node; -1 = there is none here, or this user may not read it.
 */
int raw_open(struct cluster *cl, const struct scratch *s, const char **node);
/* Random reads of the whole device, c->depth for each volume. 0 or negative errno. */
int raw_run(int fd, const struct bench_case *c, unsigned nvolumes, unsigned seconds,
	    const struct bench_watch *w, struct bench_result *out);

#endif
