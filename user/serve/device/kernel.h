/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The kernel's NBD client, driven by generic netlink: it makes a connection that has passed the
 * handshake a block device /dev/nbdN, and gives a device a new connection in the place of one that
 * broke. All calls block, and need CAP_SYS_ADMIN.
 *
 * Each device has only one connection. If there were several, the kernel would give up each one on
 * which a request waits longer than its time limit, and a volume without a majority lets requests
 * wait. A single connection is kept.
 */
#ifndef XBD_DEVICE_KERNEL_H
#define XBD_DEVICE_KERNEL_H

#include <stdint.h>

#include "serve/frontend/nbd/client.h"

struct nbd_kernel {
	int fd;		 /* netlink socket, or what speaks like one */
	uint16_t family; /* number of the interface "nbd" */
};

/* Learn the number of the interface on k->fd. -ENOENT: this network namespace has none. */
int nbd_kernel_find(struct nbd_kernel *k);

/*
 * A new device for the connection `fd`. backend: identifier that the kernel keeps, and demands for
 * each change. It chooses the device and puts its number into *index.
 */
int nbd_kernel_connect(struct nbd_kernel *k, int fd, const struct nbd_offer *offer,
		       uint32_t sector_size, const char *backend, uint32_t *index);
/* A connection for a device that lost its own; one that works is kept, and `fd` is not used. */
int nbd_kernel_reconnect(struct nbd_kernel *k, uint32_t index, const char *backend, int fd);
/* The volume has grown. Not while requests wait for a connection: the kernel lets them end first.
 */
int nbd_kernel_resize(struct nbd_kernel *k, uint32_t index, const char *backend, uint64_t size);
/* Take the device away. Requests that wait end with an error. */
int nbd_kernel_disconnect(struct nbd_kernel *k, uint32_t index);

#endif
