/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/map.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/utsname.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/sector.h"
#include "sys/config/paths.h"
#include "serve/device/drivers.h"
#include "serve/device/holders.h"
#include "serve/device/ublk_control.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define LOCK_SECONDS  20
#define FLUSH_MS      10000
#define UNPROBED_MARK DEVICE_DIR "/.unprobed-%s" /* xbd-guest.rules looks for it */

/* One byte of a file for each volume: a device that recovers slowly must not delay the others. */
static int lock_volume(int fd, const char *volume, char *why)
{
	struct flock byte = {
		.l_type = F_WRLCK, .l_start = crc32c(0, volume, strlen(volume)), .l_len = 1};

	for (unsigned i = 0; fcntl(fd, F_OFD_SETLK, &byte); i++) {
		if (errno != EAGAIN || i == LOCK_SECONDS * 10) {
			close(fd);
			return DEVICE_FAIL(-EBUSY,
					   "timed out waiting for another xbd map or unmap");
		}
		clock_sleep_ms(100);
	}
	return 0;
}

static int lock(const char *run_dir, const char *volume, char *why)
{
	char dir[CONF_PATH_MAX], path[CONF_PATH_MAX + 16];
	int fd;

	if (geteuid())
		return DEVICE_FAIL(-EPERM, "needs root");
	(void)path_make_dir(run_dir);
	own_run_dir(run_dir, dir, sizeof(dir));
	snprintf(path, sizeof(path), "%s/map.lock", dir);
	fd = foreign_open(AT_FDCWD, path, O_RDWR | O_CREAT, 0600);
	if (fd < 0)
		return DEVICE_FAIL(fd, "cannot open %s: %s", path, strerror(-fd));
	return lock_volume(fd, volume, why);
}

static int link_device(const char *volume, const struct mapped_device *d, char *why)
{
	char path[128], to[32];
	bool was_partition;
	int err;

	snprintf(path, sizeof(path), DEVICE_DIR "/%s", volume);
	snprintf(to, sizeof(to), "../%s", d->name);
	was_partition = partitions_own_link(path);
	err = device_make_dir() ?: file_symlink(to, path);
	if (err)
		return DEVICE_FAIL(err,
				   "volume %s is mapped to /dev/%s, but %s cannot be created: %s",
				   volume, d->name, path, strerror(-err));
	err = partitions_link(volume, d, why);
	if (was_partition)
		return DEVICE_FAIL(1,
				   "warning: %s was a partition of another volume, and is now "
				   "volume %s: rename one of them",
				   path, volume);
	return err;
}

static bool is_unprobed(const char *volume)
{
	char path[128];

	snprintf(path, sizeof(path), UNPROBED_MARK, volume);
	return !access(path, F_OK);
}

static int mark_unprobed(const char *volume, bool is_on)
{
	char path[128];

	snprintf(path, sizeof(path), UNPROBED_MARK, volume);
	if (!is_on)
		return unlink(path) && errno != ENOENT ? -errno : 0;
	return device_make_dir() ?: mknod(path, S_IFREG | 0644, 0) && errno != EEXIST ? -errno : 0;
}

void device_unlink(const char *volume)
{
	char path[128];

	snprintf(path, sizeof(path), DEVICE_DIR "/%s", volume);
	if (!partitions_own_link(path))
		unlink(path);
	(void)partitions_link(volume, NULL, NULL);
	(void)mark_unprobed(volume, false);
	device_remove_dir();
}

static int resume(const struct device_request *r, const struct device_source *s,
		  struct mapped_device *d, char *why)
{
	int err;

	if (strcmp(d->backend, s->backend))
		return DEVICE_FAIL(-ESTALE,
				   "another host has used volume %s since /dev/%s was connected: "
				   "unmount the device and run \"xbd unmap --force %s\" first",
				   s->volume, d->name, s->volume);
	if (r->is_shared && !d->is_shared)
		return DEVICE_FAIL(-EEXIST,
				   "volume %s is already mapped to /dev/%s without --shared: run "
				   "\"xbd unmap %s\" first",
				   s->volume, d->name, s->volume);
	if (r->is_for_guest && !d->is_ublk)
		return DEVICE_FAIL(-EEXIST,
				   "volume %s is already mapped to /dev/%s without --guest: run "
				   "\"xbd unmap %s\" first",
				   s->volume, d->name, s->volume);
	if (r->read_only && !d->read_only)
		return DEVICE_FAIL(
			-EEXIST,
			"volume %s is already mapped read-write to /dev/%s: run \"xbd unmap "
			"%s\" first",
			s->volume, d->name, s->volume);
	if (r->sector_size && r->sector_size != d->sector_size)
		return DEVICE_FAIL(-EEXIST,
				   "volume %s is already mapped to /dev/%s with a sector size of "
				   "%u: run \"xbd unmap %s\" first",
				   s->volume, d->name, d->sector_size, s->volume);
	err = d->is_ublk ? ublk_resume(r, s, d, why) : nbd_resume(s, d, why);
	if (err || d->is_ublk || s->size == d->size)
		return err;
	/* The kernel scans an NBD device again after it has grown. */
	d->size = s->size;
	return is_unprobed(s->volume) ? partitions_drop(d, why) : partitions_scan(d, why);
}

bool device_prefers_ublk(const struct xbd_conf *conf)
{
	struct utsname kernel;

	if (conf->export.map_driver != CONF_MAP_AUTO)
		return conf->export.map_driver == CONF_MAP_UBLK;
	return !uname(&kernel) && ublk_recovers_safely(kernel.release);
}

static int create(const struct device_request *r, const struct device_source *s,
		  struct mapped_device *d, char *why)
{
	uint32_t driver = r->conf->export.map_driver;
	struct utsname kernel = {0};
	bool is_ublk_safe = !uname(&kernel) && ublk_recovers_safely(kernel.release);
	int err;

	if (!s->serving && !s->is_standby)
		return DEVICE_FAIL(-EAGAIN,
				   "volume %s has no majority of its replicas: see \"xbd status\"",
				   s->volume);
	if (r->is_for_guest)
		driver = CONF_MAP_UBLK;
	else if (r->is_shared || (driver == CONF_MAP_AUTO && !is_ublk_safe && s->path))
		driver = CONF_MAP_NBD;
	*d = (struct mapped_device){.size = s->size, .is_shared = r->is_shared};
	d->sector_size = r->sector_size ?: s->sector_size ?: SECTOR_LARGE;
	snprintf(d->volume, sizeof(d->volume), "%s", s->volume);
	err = mark_unprobed(s->volume, r->is_unprobed);
	if (err)
		return DEVICE_FAIL(err, "cannot write to " DEVICE_DIR ": %s", strerror(-err));
	err = driver == CONF_MAP_NBD ? -ENODEV : ublk_create(r, s, d, why);
	if (err == -ENODEV && driver != CONF_MAP_UBLK)
		err = nbd_create(r, s, d, why);
	if (!err)
		err = r->is_unprobed ? partitions_drop(d, why) : partitions_scan(d, why);
	if (err < 0)
		(void)mark_unprobed(s->volume, false);
	if (!err && d->is_ublk && !is_ublk_safe)
		return DEVICE_FAIL(1,
				   "on Linux %s, a ublk device can hang or crash the kernel when "
				   "its export ends under load: use --driver nbd; see xbd-map(1)",
				   kernel.release);
	return err;
}

int device_map(const struct device_request *r, const struct device_source *s, char *why)
{
	struct mapped_device d = {0};
	int err = lock(r->conf->run_dir, s->volume, why);
	bool exists = !err && device_list(s->volume, &d, 1);

	if (exists && d.is_ublk && !d.size) {
		err = ublk_remove(r, &d, -1, why);
		exists = false;
	}
	if (err < 0)
		return err;
	err = exists ? resume(r, s, &d, why) : create(r, s, &d, why);
	return err < 0 ? err : link_device(s->volume, &d, why) ?: err;
}

/* In a child process, because fsync blocks for as long as the volume is unresponsive. */
static int flush(const char *path)
{
	struct pollfd p = {.events = POLLIN};
	int end[2], status = 0, fd;
	pid_t pid;

	if (pipe2(end, O_CLOEXEC))
		return -errno;
	pid = fork();
	if (!pid) {
		prctl(PR_SET_NAME, HOLDERS_FLUSHER);
		close_range(3, (unsigned)end[1] - 1, 0);
		close_range((unsigned)end[1] + 1, ~0u, 0);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		_exit(fd < 0 || fsync(fd) ? errno : 0);
	}
	close(end[1]);
	p.fd = end[0];
	fd = pid < 0 ? -errno : poll(&p, 1, FLUSH_MS);
	close(end[0]);
	if (fd <= 0)
		return fd ? fd : -ETIMEDOUT;
	waitpid(pid, &status, 0);
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EIO;
}

/* A process gets a moment to close the device: udev's rules start some after each writer. */
static int check_unused(const struct mapped_device *d, char *why)
{
	int64_t until = clock_now_ms() + DEVICE_GONE_MS;

	for (;; clock_sleep_ms(100)) {
		struct holders h;
		int err = holders_find(&h, d, 1);
		bool may_close = h.n && h.at->kind == HOLDER_PROCESS;

		if (h.n)
			err = DEVICE_FAIL(-EBUSY,
					  "volume %s is in use: %s%s; end that use first, or use "
					  "--force, which fails its I/O",
					  d->volume, holder_prefix(h.at), h.at->name);
		else if (err)
			err = DEVICE_FAIL(err, "out of memory");
		holders_free(&h);
		if (!may_close || clock_now_ms() > until)
			return err;
	}
}

/* Returns an exclusive descriptor of the flushed device, which keeps other users out. */
static int claim(const struct mapped_device *d, char *why)
{
	int fd, err = check_unused(d, why);
	char path[32];

	if (err)
		return err;
	snprintf(path, sizeof(path), "/dev/%s", d->name);
	fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);
	if (fd < 0 && errno == EBUSY)
		return DEVICE_FAIL(-EBUSY,
				   "volume %s is in use: the kernel holds %s, as for a ZFS pool or "
				   "after a lazy unmount; end that use first",
				   d->volume, path);
	err = fd < 0 ? -errno : flush(path);
	if (!err)
		return fd;
	if (fd >= 0)
		close(fd);
	if (err == -ETIMEDOUT)
		return DEVICE_FAIL(
			err,
			"volume %s is unresponsive and has unflushed writes: export it again, "
			"or use --force to discard them",
			d->volume);
	return DEVICE_FAIL(err, "%s: %s; use --force to unmap it anyway", path, strerror(-err));
}

int device_unmap(const struct device_request *r, const struct mapped_device *d, char *why)
{
	int fd = -1, err = lock(r->conf->run_dir, d->volume, why);

	if (err)
		return err;
	if (!r->force && (d->size || !d->is_ublk)) {
		fd = claim(d, why);
		if (fd < 0)
			return fd;
	}
	err = d->is_ublk ? ublk_remove(r, d, fd, why) : nbd_remove(d, fd, why);
	if (err >= 0)
		device_unlink(d->volume);
	return err;
}
