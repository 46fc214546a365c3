/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/cpu.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sys/io/clock.h"

/* Columns of /proc/stat. The later ones, for guests, are part of the user time. */
enum { STAT_IDLE = 3, STAT_IOWAIT = 4, STAT_COLUMNS = 8 };

/* The first n numbers of a file; missing ones are 0. */
static void read_numbers(const char *path, uint64_t *out, unsigned n)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	char text[256] = "", *at = text;

	if (fd >= 0 && read(fd, text, sizeof(text) - 1) > 0)
		at += strcspn(text, "0123456789");
	if (fd >= 0)
		close(fd);
	for (unsigned i = 0; i < n; i++)
		out[i] = strtoull(at, &at, 10);
}

struct cpu_thread cpu_read_thread(void)
{
	uint64_t ns[2];

	read_numbers("/proc/thread-self/schedstat", ns, 2);
	return (struct cpu_thread){clock_read_ns(CLOCK_THREAD_CPUTIME_ID), ns[1]};
}

struct cpu_machine cpu_read_machine(void)
{
	uint64_t ticks[STAT_COLUMNS], total = 0;

	read_numbers("/proc/stat", ticks, STAT_COLUMNS);
	for (unsigned i = 0; i < STAT_COLUMNS; i++)
		total += ticks[i];
	return (struct cpu_machine){ticks[STAT_IDLE] + ticks[STAT_IOWAIT], total};
}
