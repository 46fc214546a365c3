/* SPDX-License-Identifier: BSD-2-Clause */
/* The load of `xbd bench`: one workload on the volumes of one thread. */
#ifndef XBD_BENCH_LOAD_H
#define XBD_BENCH_LOAD_H

#include <stdbool.h>

#include "proto/trace.h"
#include "xbd/xbd.h"

#define BENCH_GUESTS 16u /* volumes in one worker */

enum bench_pattern {
	BENCH_READ,
	BENCH_WRITE,
	BENCH_MIXED,	/* 70 % reads */
	BENCH_DATABASE, /* sequential writes, as to a log; each is durable, so none needs a flush */
	BENCH_FILL,	/* writes the volume once, from its start */
};

struct bench_case {
	enum bench_pattern pattern;
	uint32_t block_size, depth; /* of each volume */
	uint64_t span;		    /* bytes at the start of the volume that are used; 0 = all */
};

struct bench_result {
	struct bench_case of;
	struct xbd_trace_hist hist; /* how long requests took */
	uint64_t
		submitted; /* the least of any volume, with requests that ended too late to count */
	double seconds;
	uint64_t cpu_ns; /* processor time of this process */
};

struct bench_watch {
	/* Now and then. Returns false to end the case early: what was measured counts. */
	bool (*tick)(void *ctx, const struct bench_result *so_far);
	/* Must close the volumes, whose last requests do not complete. NULL = wait forever. */
	void (*abandon)(void *ctx);
	void *ctx;
};

/* Open volumes of the same size. */
struct bench_target {
	struct xbd_volume *v[BENCH_GUESTS];
	unsigned n;
	struct lib_group *group; /* NULL = there is one, with a loop of its own */
};

static inline uint64_t bench_next_random(uint64_t *state)
{
	*state ^= *state << 13; /* xorshift64, Marsaglia 2003 */
	*state ^= *state >> 7;
	*state ^= *state << 17;
	return *state;
}

/* 0 or the error of the first request that failed. */
int bench_run(const struct bench_target *t, const struct bench_case *c, unsigned seconds,
	      const struct bench_watch *w, struct bench_result *out);

#endif
