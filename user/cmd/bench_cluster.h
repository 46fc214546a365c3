/* SPDX-License-Identifier: BSD-2-Clause */
/* `xbd bench` without a volume. */
#ifndef XBD_CMD_BENCH_CLUSTER_H
#define XBD_CMD_BENCH_CLUSTER_H

#include <stdio.h>

#include "bench/cluster.h"
#include "cmd/cli.h"

/* Returns the exit code. svg may be NULL. */
int bench_cluster(struct cli *c, const struct bench_case *cases, unsigned ncases, unsigned seconds,
		  FILE *svg);

/* In bench_report.c; b has at least one result. */
void bench_report_print(const struct cluster_bench *b);
json_t *bench_report_json(const struct cluster_bench *b);
void bench_report_svg(FILE *f, const struct cluster_bench *b);

#endif
