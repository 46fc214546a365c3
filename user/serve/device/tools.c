/* SPDX-License-Identifier: BSD-2-Clause */
/* What both drivers need from the system: the directory of links, modprobe and partx. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "serve/device/drivers.h"
#include "sys/io/clock.h"
#include "sys/io/lock.h"
#include "sys/io/process.h"

#define TOOL_MS 120000u

/* Keeps device_remove_dir() off until this process ends. So does the lock of a stranger. */
static int keep_dir(int fd)
{
	while (flock(fd, LOCK_SH | LOCK_NB)) {
		if (errno != EWOULDBLOCK)
			return -1;
		if (lock_is_held_by_stranger(fd))
			break;
		clock_sleep_ms(10);
	}
	return 0;
}

int device_make_dir(void)
{
	struct stat st = {0};

	while (!st.st_nlink) { /* it was removed before the lock was taken */
		int fd;

		if (mkdir(DEVICE_DIR, 0755) && errno != EEXIST)
			return -errno;
		fd = open(DEVICE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
		if (fd < 0 && errno == ENOENT)
			continue;
		if (fd < 0 || keep_dir(fd) || fchmod(fd, 0755) || fstat(fd, &st))
			return -errno;
	}
	return 0;
}

void device_remove_dir(void)
{
	int fd = open(DEVICE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return;
	if (!flock(fd, LOCK_EX | LOCK_NB))
		rmdir(DEVICE_DIR);
	close(fd);
}

void device_run(const char *const *argv)
{
	(void)program_run(&(struct program){.words = argv, .errors = PROGRAM_NULL}, TOOL_MS);
}

void device_format_identifier(const struct device_source *s, const struct mapped_device *d,
			      char id[DEVICE_BACKEND_MAX])
{
	snprintf(id, DEVICE_BACKEND_MAX, "%s%s", s->backend, d->is_shared ? DEVICE_SHARED : "");
}
