/* SPDX-License-Identifier: BSD-2-Clause */
/* The partitions of a mapped device, and their links DEVICE_DIR/VOLUME-partN. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serve/device/drivers.h"
#include "serve/device/table.h"
#include "sys/io/file.h"

#define PARTITIONS_MAX 255 /* of the kernel */
#define SCAN_MS	       10000
#define SCAN_FAILED    100 /* exit status besides enum table_fit */

static void read_device(void *ctx, void *buf, size_t len, uint64_t offset)
{
	if (pread(*(int *)ctx, buf, len, (off_t)offset) < 0)
		_exit(SCAN_FAILED);
}

/* The kernel scans an NBD device at the first open, but never an unprivileged server's ublk. */
static int scan(const struct mapped_device *d)
{
	enum table_fit fit;
	char path[32];
	int fd;

	snprintf(path, sizeof(path), "/dev/%s", d->name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return SCAN_FAILED;
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
	fit = table_check(&(struct table_disk){d->size, d->sector_size, read_device, &fd});
	if (fit == TABLE_MISFITS) {
		(void)flock(fd, LOCK_EX); /* a partition that udev is probing cannot be deleted */
		device_run((const char *[]){"partx", "--delete", path, NULL});
	} else if (d->is_ublk) {
		device_run((const char *[]){"partx", "--add", path, NULL});
	}
	return (int)fit;
}

static int drop(const struct mapped_device *d)
{
	char path[32];

	snprintf(path, sizeof(path), "/dev/%s", d->name);
	device_run((const char *[]){"partx", "--delete", path, NULL});
	return 0;
}

/* Reads block while the volume is unresponsive. The child then finishes on its own, without the
 * command's locks and output. Returns an enum table_fit or a negative errno. */
static int run_in_child(const struct mapped_device *d, int (*run)(const struct mapped_device *d))
{
	int end[2], status = 0, res;
	pid_t pid;

	if (pipe2(end, O_CLOEXEC))
		return -errno;
	pid = fork();
	if (!pid) {
		for (int fd = 0; fd <= STDERR_FILENO; fd++)
			dup2(end[1], fd);
		close_range(STDERR_FILENO + 1, ~0u, 0);
		_exit(run(d));
	}
	res = pid < 0 ? -errno : 0;
	close(end[1]);
	if (!res && poll(&(struct pollfd){.fd = end[0]}, 1, SCAN_MS) <= 0)
		res = -ETIMEDOUT;
	close(end[0]);
	if (res)
		return res;
	waitpid(pid, &status, 0);
	return WIFEXITED(status) && WEXITSTATUS(status) != SCAN_FAILED ? WEXITSTATUS(status) : -EIO;
}

int partitions_scan(const struct mapped_device *d, char *why)
{
	uint32_t other = table_other_size(d->sector_size);
	int fit = run_in_child(d, scan);

	if (fit < 0)
		return DEVICE_FAIL(1,
				   "warning: cannot read the partition table of /dev/%s (%s): see "
				   "\"xbd status\"",
				   d->name, strerror(-fit));
	if (fit == TABLE_FITS)
		return 0;
	return DEVICE_FAIL(1,
			   "warning: the partition table of volume %s was %smade for a sector size "
			   "of %u, but /dev/%s has %u: to use its partitions, run \"xbd unmap %s\" "
			   "and \"xbd map %s --sector-size %u\"",
			   d->volume, fit == TABLE_DOUBTFUL ? "probably " : "", other, d->name,
			   d->sector_size, d->volume, d->volume, other);
}

int partitions_drop(const struct mapped_device *d, char *why)
{
	int err = d->is_ublk ? 0 : run_in_child(d, drop);

	return err ? DEVICE_FAIL(1, "warning: /dev/%s may keep partitions (%s): see \"xbd status\"",
				 d->name, strerror(-err))
		   : 0;
}

bool partitions_own_link(const char *path)
{
	char to[64] = "";

	/* "../nbd0p1" or "../ublkb0p1" */
	return readlink(path, to, sizeof(to) - 1) > 0 && strchr(to, 'p');
}

int partitions_link(const char *volume, const struct mapped_device *d, char *why)
{
	char path[128], sys[128], to[48];
	int res = 0, err;

	for (unsigned i = 1; i <= PARTITIONS_MAX; i++) {
		snprintf(path, sizeof(path), DEVICE_DIR "/%s-part%u", volume, i);
		if (d)
			snprintf(sys, sizeof(sys), SYS_BLOCK "/%s/%sp%u", d->name, d->name, i);
		if (!d || access(sys, F_OK)) {
			if (partitions_own_link(path))
				unlink(path);
			continue;
		}
		snprintf(to, sizeof(to), "../%sp%u", d->name, i);
		err = device_list(strrchr(path, '/') + 1, NULL, 0) ? -EEXIST
								   : file_symlink(to, path);
		if (err)
			res = DEVICE_FAIL(
				1, "warning: /dev/%sp%u cannot be named %s: %s", d->name, i, path,
				err == -EEXIST ? "a mapped volume has that name; rename it"
					       : strerror(-err));
	}
	return res;
}
