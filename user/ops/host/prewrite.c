/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/prewrite.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/minmax.h"

#define CHUNK (16u << 20)

bool prewrite_helps(const char *path)
{
	struct statfs fs;

	return !statfs(path, &fs) &&
	       (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC);
}

static int write_zeroes(int fd, const void *zeroes, off_t at, off_t end)
{
	while (at < end) {
		ssize_t n = pwrite(fd, zeroes, min_u64(CHUNK, (uint64_t)(end - at)), at);

		if (n <= 0)
			return n ? -errno : -EIO;
		at += n;
	}
	return 0;
}

/* Unwritten extents count as holes, unless they are in the page cache. */
static int fill_holes(int fd, const void *zeroes)
{
	off_t size = lseek(fd, 0, SEEK_END);
	int err = size < 0 ? -errno : 0;

	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	for (off_t end = 0; !err && end < size;) {
		off_t at = lseek(fd, end, SEEK_HOLE);

		if (at < 0)
			return -errno;
		end = lseek(fd, at, SEEK_DATA);
		if (end < 0 && errno != ENXIO)
			return -errno;
		end = end < 0 ? size : end;
		err = write_zeroes(fd, zeroes, at, end);
	}
	return err ?: fdatasync(fd) ? -errno : 0;
}

int prewrite_file(const char *path)
{
	int fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC), err = -ENOMEM;
	void *zeroes;

	if (fd < 0 && errno == EINVAL)
		fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	zeroes = aligned_alloc(4096, CHUNK);
	if (zeroes)
		err = fill_holes(fd, memset(zeroes, 0, CHUNK));
	free(zeroes);
	close(fd);
	return err;
}
