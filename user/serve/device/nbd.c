/* SPDX-License-Identifier: BSD-2-Clause */
/* Devices of the kernel's NBD client, connected to the export's Unix socket. */
#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/device/drivers.h"
#include "serve/device/kernel.h"
#include "serve/frontend/nbd/wire.h"
#include "sys/io/clock.h"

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

static int open_kernel(struct nbd_kernel *k, char *why)
{
	int err = find(k);

	if (err == -ENOENT) {
		device_run((const char *[]){"modprobe", "-q", "nbd", NULL});
		err = find(k);
	}
	if (err == -ENOENT)
		err = find_outside(k);
	if (err == -ENOENT)
		return DEVICE_FAIL(err,
				   "the kernel has no NBD client: the nbd module cannot be loaded "
				   "(\"modprobe nbd\" shows why), or this is a container");
	return err ? DEVICE_FAIL(err, "cannot access the kernel's NBD client: %s", strerror(-err))
		   : 0;
}

static bool is_served_by(int fd, uid_t user)
{
	struct ucred peer;

	return !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) &&
	       peer.uid == user;
}

/* Returns the connection, with k open. */
static int dial(struct nbd_kernel *k, const struct device_source *s, struct nbd_offer *offer,
		char *why)
{
	int fd;

	if (!s->path)
		return DEVICE_FAIL(-ENOTSOCK,
				   "volume %s is exported over TCP only: restart its export with "
				   "--unix PATH added",
				   s->volume);
	fd = open_kernel(k, why);
	if (fd)
		return fd;
	fd = nbd_client_dial(s->path, s->export_name, offer, why);
	if (fd >= 0 && !is_served_by(fd, s->user)) {
		close(fd);
		fd = DEVICE_FAIL(
			-EACCES,
			"the export of volume %s names the socket of another user's server",
			s->volume);
	}
	if (fd < 0)
		close(k->fd);
	return fd;
}

/* A connection that still works is kept. */
int nbd_resume(const struct device_source *s, const struct mapped_device *d, char *why)
{
	struct nbd_kernel k = {.fd = -1};
	struct nbd_offer offer = {0};
	int fd = dial(&k, s, &offer, why), err;
	char id[DEVICE_BACKEND_MAX];

	if (fd < 0)
		return fd;
	device_format_identifier(s, d, id);
	err = nbd_kernel_reconnect(&k, d->index, id, fd);
	close(fd);
	if (!err && offer.size != d->size)
		err = nbd_kernel_resize(&k, d->index, id, offer.size);
	close(k.fd);
	if (err == -EINVAL)
		return DEVICE_FAIL(err, "/dev/%s was unmapped but is still in use: unmount it",
				   d->name);
	return err ? DEVICE_FAIL(err, "cannot reconnect /dev/%s: %s", d->name, strerror(-err)) : 0;
}

static int finish_device(struct nbd_kernel *k, struct mapped_device *d, char *why)
{
	char path[32];
	int err;

	snprintf(d->name, sizeof(d->name), "nbd%u", d->index);
	snprintf(path, sizeof(path), "/dev/%s", d->name);
	err = device_set_timeout(SYS_BLOCK, d->name, DEVICE_TIMEOUT_MS);
	if (err) {
		nbd_kernel_disconnect(k, d->index);
		return DEVICE_FAIL(err, "cannot set the I/O timeout of %s: %s", path,
				   strerror(-err));
	}
	return 0;
}

int nbd_create(const struct device_request *r, const struct device_source *s,
	       struct mapped_device *d, char *why)
{
	struct nbd_kernel k = {.fd = -1};
	struct nbd_offer offer = {0};
	int fd = dial(&k, s, &offer, why), err;
	char id[DEVICE_BACKEND_MAX];

	if (fd < 0)
		return fd;
	device_format_identifier(s, d, id);
	if (r->read_only)
		offer.flags |= NBD_READ_ONLY;
	err = nbd_kernel_connect(&k, fd, &offer, d->sector_size, id, &d->index);
	close(fd);
	err = err ? DEVICE_FAIL(err, "cannot create an NBD device: %s", strerror(-err))
		  : finish_device(&k, d, why);
	close(k.fd);
	return err;
}

int nbd_remove(const struct mapped_device *d, int claim, char *why)
{
	struct nbd_kernel k = {.fd = -1};
	struct mapped_device now;
	int err = open_kernel(&k, why);

	if (err)
		return err;
	err = nbd_kernel_disconnect(&k, d->index);
	if (claim >= 0)
		close(claim);
	close(k.fd);
	if (err)
		return DEVICE_FAIL(err, "cannot disconnect /dev/%s: %s", d->name, strerror(-err));
	/* For the next user of the device. Before the disconnect this would wait for all requests.
	 */
	(void)device_set_timeout(SYS_BLOCK, d->name, 0);
	for (int ms = 0; ms < DEVICE_GONE_MS; ms += 50) {
		if (!device_list(d->volume, &now, 1))
			return 0;
		clock_sleep_ms(50);
	}
	return 1;
}
