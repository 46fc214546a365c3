/* SPDX-License-Identifier: BSD-2-Clause */
/* The workloads of scripts/bench cost, for libxbd and for NBD. */
#ifndef XBD_BENCH_COST_WORKLOAD_H
#define XBD_BENCH_COST_WORKLOAD_H

#include <err.h>
#include <stdio.h>

#define AREA  (32u << 20)
#define BLOCK 4096u
#define LARGE (128u << 10)

struct workload {
	char kind;
	unsigned bytes, depth, requests;
};

/* r|w,BYTES,DEPTH,REQUESTS */
static inline struct workload parse_workload(const char *text)
{
	struct workload w;

	if (sscanf(text, "%c,%u,%u,%u", &w.kind, &w.bytes, &w.depth, &w.requests) != 4)
		errx(2, "not a workload: %s", text);
	return w;
}

/*
 * Large requests are sequential. Single blocks are scattered by generators of full period; if reads
 * had the order of the writes, they would be sequential on disk.
 */
static inline unsigned next_offset(const struct workload *w)
{
	static unsigned n;

	n = n * (w->bytes > BLOCK ? 1 : w->kind == 'w' ? 1664525 : 22695477) + 1;
	return n % (AREA / w->bytes) * w->bytes;
}

#endif
