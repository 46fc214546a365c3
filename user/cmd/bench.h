/* SPDX-License-Identifier: BSD-2-Clause */
/* The parts of `xbd bench`. Results are shown as a table, as JSON and as a chart. */
#ifndef XBD_CMD_BENCH_H
#define XBD_CMD_BENCH_H

#include "observe/bench/cluster.h"
#include "cmd/cli.h"

#define CLEAR_LINE "\r\033[K"

const char *bench_pattern_word(enum bench_pattern pattern);
/* "4 KiB read, depth 32" */
#define CASE_TEXT(c)                                                                               \
	FORMAT("%s %s, depth %u", SIZE_TEXT((c)->block_size), bench_pattern_word((c)->pattern),    \
	       (c)->depth)
double bench_per_second(const struct bench_result *r);
double bench_mib_per_second(const struct bench_result *r);

void bench_print(const struct bench_result *results, unsigned n);
json_t *bench_json(const struct bench_result *results, unsigned n);
/* The latencies, in a panel for each pattern. Returns the height; with f NULL, only that. */
double bench_draw(FILE *f, const struct bench_result *results, unsigned n, double y);
void bench_svg(FILE *f, const char *title, const struct bench_result *results, unsigned n);

struct bench_plan {
	struct bench_case cases[BENCH_CASES_MAX];
	unsigned ncases;
};

/*
 * Without a volume: first `guests` on the volumes of one worker, then `nodes` on volumes that cover
 * all nodes. One may be empty. Returns the exit code. svg may be NULL.
 */
int bench_cluster(struct cli *c, const struct bench_plan *guests, const struct bench_plan *nodes,
		  unsigned seconds, FILE *svg);

/* In bench_report.c. At least one of the two has a result. */
struct bench_report {
	struct cluster_bench guests, nodes;
};
void bench_report_print(const struct bench_report *r);
json_t *bench_report_json(const struct bench_report *r);
void bench_report_svg(FILE *f, const struct bench_report *r);

#endif
