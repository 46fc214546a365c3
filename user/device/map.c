/* SPDX-License-Identifier: BSD-2-Clause */
#include "device/map.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/netlink.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/paths.h"
#include "config/text.h"
#include "device/kernel.h"
#include "frontend/nbd/wire.h"
#include "io/clock.h"
#include "io/file.h"

#define LOCK_SECONDS 20
#define FLUSH_MS     10000
#define GONE_MS	     2000
/* At this interval the kernel resends the requests of a broken connection. It also logs a line for
 * each request that is still unanswered. */
#define RESEND_MS 5000u

#define FAIL(err, ...) text_why(why, DEVICE_WHY_MAX, err, __VA_ARGS__)

static int find(struct nbd_kernel *k)
{
	int err;

	k->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_GENERIC);
	if (k->fd < 0)
		return -errno;
	err = nbd_kernel_find(k);
	if (err)
		close(k->fd);
	return err;
}

/* The family exists only in the initial network namespace; the export may run in another. */
static int find_outside(struct nbd_kernel *k)
{
	int ns = open("/proc/1/ns/net", O_RDONLY | O_CLOEXEC), err = -ENOENT;

	if (ns >= 0 && !setns(ns, CLONE_NEWNET))
		err = find(k);
	if (ns >= 0)
		close(ns);
	return err;
}

static void load_module(void)
{
	char *argv[] = {"modprobe", "-q", "nbd", NULL};
	posix_spawn_file_actions_t files;
	pid_t pid;

	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	if (!posix_spawnp(&pid, argv[0], &files, NULL, argv, environ))
		waitpid(pid, NULL, 0);
	posix_spawn_file_actions_destroy(&files);
}

static int lock(const char *run_dir, char *why)
{
	int fd = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 && errno == ENOENT && !path_make_dir(run_dir))
		fd = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return FAIL(-errno, "cannot open %s: %s", run_dir, strerror(errno));
	for (unsigned i = 0; flock(fd, LOCK_EX | LOCK_NB); i++) {
		if (errno != EWOULDBLOCK || i == LOCK_SECONDS * 10) {
			close(fd);
			return FAIL(-EBUSY, "timed out waiting for another xbd map or unmap");
		}
		clock_sleep_ms(100);
	}
	return 0;
}

static int open_kernel(struct nbd_kernel *k, const char *run_dir, char *why)
{
	int err;

	if (geteuid())
		return FAIL(-EPERM, "needs root");
	err = find(k);
	if (err == -ENOENT) {
		load_module();
		err = find(k);
	}
	if (err == -ENOENT)
		err = find_outside(k);
	if (err == -ENOENT)
		return FAIL(err, "the kernel has no NBD client: the nbd module cannot be loaded "
				 "(\"modprobe nbd\" shows why), or this is a container");
	if (err)
		return FAIL(err, "cannot access the kernel's NBD client: %s", strerror(-err));
	return lock(run_dir, why);
}

static int link_device(const char *volume, uint32_t index, char *why)
{
	char path[128], to[32];
	int err;

	snprintf(path, sizeof(path), DEVICE_DIR "/%s", volume);
	snprintf(to, sizeof(to), "../nbd%u", index);
	err = mkdir(DEVICE_DIR, 0755) && errno != EEXIST ? -errno : file_symlink(to, path);
	if (err)
		return FAIL(err, "volume %s is mapped to /dev/nbd%u, but %s cannot be created: %s",
			    volume, index, path, strerror(-err));
	return 0;
}

void device_unlink(const char *volume)
{
	char path[128];

	snprintf(path, sizeof(path), DEVICE_DIR "/%s", volume);
	unlink(path);
	rmdir(DEVICE_DIR); /* fails if there are other links */
}

/* A connection that still works is kept. */
static int reconnect(struct nbd_kernel *k, const struct device_source *s,
		     const struct nbd_device *d, bool read_only, char *why)
{
	struct nbd_offer offer;
	int fd, err;

	if (strcmp(d->backend, s->backend))
		return FAIL(-ESTALE,
			    "another host has used volume %s since /dev/nbd%u was connected: "
			    "unmount the device and run \"xbd unmap --force %s\" first",
			    s->volume, d->index, s->volume);
	if (read_only && !d->read_only)
		return FAIL(-EEXIST,
			    "volume %s is already mapped read-write to /dev/nbd%u: run \"xbd unmap "
			    "%s\" first",
			    s->volume, d->index, s->volume);
	fd = nbd_client_dial(s->path, s->export_name, &offer, why);
	if (fd < 0)
		return fd;
	err = nbd_kernel_reconnect(k, d->index, d->backend, fd);
	close(fd);
	if (!err && offer.size != d->size)
		err = nbd_kernel_resize(k, d->index, d->backend, offer.size);
	if (err == -EINVAL)
		return FAIL(err, "/dev/nbd%u was unmapped but is still in use: unmount it",
			    d->index);
	return err ? FAIL(err, "cannot reconnect /dev/nbd%u: %s", d->index, strerror(-err)) : 0;
}

static int connect_new(struct nbd_kernel *k, const struct device_source *s, bool read_only,
		       uint32_t *index, char *why)
{
	struct nbd_offer offer;
	char path[32];
	int fd, err;

	if (!s->serving)
		return FAIL(-EAGAIN,
			    "volume %s has no majority of its replicas: see \"xbd status\"",
			    s->volume);
	fd = nbd_client_dial(s->path, s->export_name, &offer, why);
	if (fd < 0)
		return fd;
	if (read_only)
		offer.flags |= NBD_READ_ONLY;
	err = nbd_kernel_connect(k, fd, &offer, s->backend, index);
	close(fd);
	if (err)
		return FAIL(err, "cannot create an NBD device: %s", strerror(-err));
	snprintf(path, sizeof(path), "/dev/nbd%u", *index);
	err = nbd_device_set_timeout(NBD_DEVICES, *index, RESEND_MS);
	if (err) {
		nbd_kernel_disconnect(k, *index);
		return FAIL(err, "cannot set the I/O timeout of %s: %s", path, strerror(-err));
	}
	fd = open(path, O_RDONLY | O_CLOEXEC); /* the first open triggers the partition scan */
	if (fd >= 0)
		close(fd);
	return 0;
}

int device_map(const char *run_dir, const struct device_source *s, bool read_only, char *why)
{
	struct nbd_kernel k = {.fd = -1};
	struct nbd_device d = {0};
	int err = open_kernel(&k, run_dir, why);

	if (err)
		return err;
	if (nbd_device_list(NBD_DEVICES, s->volume, &d, 1))
		err = reconnect(&k, s, &d, read_only, why);
	else
		err = connect_new(&k, s, read_only, &d.index, why);
	close(k.fd);
	return err ? err : link_device(s->volume, d.index, why);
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

/* Returns an exclusive descriptor of the flushed device, which keeps other users out. */
static int claim(const struct nbd_device *d, char *why)
{
	char path[32], mounted[PATH_MAX];
	int fd, err;

	snprintf(path, sizeof(path), "/dev/nbd%u", d->index);
	fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);
	if (fd < 0 && errno == EBUSY) {
		nbd_device_mount_point(d->index, mounted, sizeof(mounted));
		return FAIL(-EBUSY, "volume %s is in use: %s%s", d->volume,
			    *mounted ? "mounted on " : "another process has its device open",
			    mounted);
	}
	err = fd < 0 ? -errno : flush(path);
	if (!err)
		return fd;
	if (fd >= 0)
		close(fd);
	if (err == -ETIMEDOUT)
		return FAIL(err,
			    "volume %s is unresponsive and has unflushed writes: export it again, "
			    "or use --force to discard them",
			    d->volume);
	return FAIL(err, "%s: %s; use --force to unmap it anyway", path, strerror(-err));
}

int device_unmap(const char *run_dir, const struct nbd_device *d, bool force, char *why)
{
	struct nbd_kernel k = {.fd = -1};
	struct nbd_device now;
	int fd, err = open_kernel(&k, run_dir, why);

	if (err)
		return err;
	fd = force ? -1 : claim(d, why);
	if (!force && fd < 0)
		return fd;
	err = nbd_kernel_disconnect(&k, d->index);
	if (fd >= 0)
		close(fd);
	close(k.fd);
	if (err)
		return FAIL(err, "cannot disconnect /dev/nbd%u: %s", d->index, strerror(-err));
	/* For the next user of the device. Before the disconnect this would wait for all requests.
	 */
	(void)nbd_device_set_timeout(NBD_DEVICES, d->index, 0);
	device_unlink(d->volume);
	for (int ms = 0; ms < GONE_MS; ms += 50) {
		if (!nbd_device_list(NBD_DEVICES, d->volume, &now, 1))
			return 0;
		clock_sleep_ms(50);
	}
	return 1;
}
