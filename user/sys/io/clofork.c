/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/clofork.h"

#include <pthread.h>
#include <stdint.h>
#include <unistd.h>

#define FDS_MAX (1 << 20) /* the default of fs.nr_open */

/* A bitmap without a lock: fork() may be called from a signal handler. */
static uint64_t marked[FDS_MAX / 64];
static unsigned generation;
static int enable_err;

static void close_marked(void)
{
	generation++;
	for (int i = 0; i < FDS_MAX / 64; i++)
		for (; marked[i]; marked[i] &= marked[i] - 1)
			close(i * 64 + __builtin_ctzll(marked[i]));
}

static void register_handler(void)
{
	enable_err = -pthread_atfork(NULL, NULL, close_marked);
}

int clofork_enable(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, register_handler);
	return enable_err;
}

unsigned clofork_generation(void)
{
	return generation;
}

int clofork_set(int fd)
{
	if (fd >= 0 && fd < FDS_MAX)
		__atomic_fetch_or(&marked[fd / 64], 1ull << fd % 64, __ATOMIC_SEQ_CST);
	return fd;
}

void clofork_clear(int fd)
{
	if (fd >= 0 && fd < FDS_MAX)
		__atomic_fetch_and(&marked[fd / 64], ~(1ull << fd % 64), __ATOMIC_SEQ_CST);
}

void clofork_close(int fd)
{
	clofork_clear(fd);
	if (fd >= 0)
		close(fd);
}
