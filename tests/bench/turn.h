/* SPDX-License-Identifier: BSD-2-Clause */
/* A store on its disk and the turns that make it work, for one program that measures it. */
#ifndef XBD_BENCH_TURN_H
#define XBD_BENCH_TURN_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/io/disk.h"
#include "sys/io/loop.h"
#include "engine/store/store.h"

static struct loop loop;
static struct loop_hook hook;
static struct io_disk *disk;
static struct store *st;
static int result; /* of a call of the store: 1 = it has not ended */

/* With BENCH_CPU in the environment, processor time: for a disk in memory on a busy machine. */
static inline double now(void)
{
	static int clock = -1;
	struct timespec t;

	if (clock < 0)
		clock = getenv("BENCH_CPU") ? CLOCK_PROCESS_CPUTIME_ID : CLOCK_MONOTONIC;
	clock_gettime(clock, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static inline int by_size(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return x < y ? -1 : x > y;
}

static inline double median(double *v, unsigned n)
{
	qsort(v, n, sizeof(*v), by_size);
	return n % 2 ? v[n / 2] : (v[n / 2 - 1] + v[n / 2]) / 2;
}

static inline void die(const char *what, int err)
{
	fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, xbd_strerror(err));
	exit(1);
}

static inline void on_hook(struct loop_hook *h)
{
	do
		if (st)
			store_kick(st);
	while (io_disk_run(disk));
}

static inline void turn(bool wait)
{
	int err = loop_turn(&loop, wait);

	if (err)
		die("io_uring", err);
}

static inline void ended(void *ctx, int err)
{
	result = err;
}

static inline void wait_end(const char *what)
{
	turn(false);
	while (result == 1)
		turn(true);
	if (result)
		die(store_error_text(st)[0] ? store_error_text(st) : what, result);
}

static inline void format_store(const struct store_format_args *args)
{
	st = store_new(io_disk_get(disk));
	XBD_ASSERT(st);
	result = 1;
	store_format(st, args, ended, NULL);
	wait_end("format");
	store_free(st);
}

#endif
