/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/flush_time.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/time.h"
#include "sys/io/clock.h"

#define BLOCK	 4096
#define SAMPLES	 21u
#define TOTAL_NS NS_S /* a slow disk gets fewer samples */

static int64_t measure(int fd)
{
	off_t at = lseek(fd, 0, SEEK_END) / 2 / BLOCK * BLOCK;
	uint64_t sorted[SAMPLES], total = 0;
	char block[BLOCK];
	unsigned n = 0;

	if (pread(fd, block, BLOCK, at) != BLOCK)
		return -EIO;
	while (n < SAMPLES && total < TOTAL_NS) {
		uint64_t began = clock_now_ns(), took;
		unsigned i = n++;

		if (pwrite(fd, block, BLOCK, at) != BLOCK || fdatasync(fd))
			return -EIO;
		took = clock_now_ns() - began;
		total += took;
		for (; i && sorted[i - 1] > took; i--)
			sorted[i] = sorted[i - 1];
		sorted[i] = took;
	}
	return (int64_t)sorted[n / 2];
}

int64_t flush_time_measure(const char *path)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);
	int64_t ns;

	if (fd < 0)
		return -errno;
	ns = measure(fd);
	close(fd);
	return ns;
}
