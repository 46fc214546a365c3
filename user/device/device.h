/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Devices of the kernel's NBD client that belong to volumes, as /sys/block shows them. The kernel
 * keeps an identifier with each, "xbd:VOLUME:LINE" (admin/line.h says what a line is). Nothing
 * else is remembered of a device.
 */
#ifndef XBD_DEVICE_H
#define XBD_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/name.h"

#define NBD_DEVICES	"/sys/block"
#define NBD_BACKEND_MAX (XBD_NAME_MAX + 32u) /* bytes of an identifier with its NUL */

struct nbd_device {
	uint32_t index; /* N of /dev/nbdN */
	char backend[NBD_BACKEND_MAX];
	char volume[XBD_NAME_MAX + 1];
	uint64_t size; /* bytes */
	bool read_only;
};

/*
 * Devices of the volume, or of every volume if that is NULL, by their numbers. Returns how many
 * there are; at most `max` are put into d. sys: NBD_DEVICES.
 */
unsigned nbd_device_list(const char *sys, const char *volume, struct nbd_device *d, unsigned max);

/*
 * Set the interval at which the kernel checks unanswered requests and resends those whose
 * connection was replaced. 0 ms = the kernel's default. Returns 0 or a negative errno.
 */
int nbd_device_set_timeout(const char *sys, uint32_t index, unsigned ms);
/* The mount point of /dev/nbdN or one of its partitions, or "". */
void nbd_device_mount_point(uint32_t index, char *buf, size_t size);

#endif
