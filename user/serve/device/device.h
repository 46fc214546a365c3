/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The kernel block devices that belong to volumes. Each has an identifier, "xbd:VOLUME:LINE"
 * (control/admin/line.h says what a line is). The NBD driver stores it itself. For ublk it is in
 * the file DEVICE_DIR/.ublkN, which ends with the host's uptime as the device does.
 *
 *   map            mapping and unmapping, with either driver
 *   holders        what uses a device; release: ends those uses at shutdown
 *   nbd, ublk      the steps for each driver
 *   partitions     their scan and their links; table: whether they fit the sector size
 *   kernel         netlink messages to the NBD driver
 *   ublk_control   commands to the ublk driver
 */
#ifndef XBD_DEVICE_H
#define XBD_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/name.h"

#define SYS_BLOCK	   "/sys/block"
#define DEVICE_DIR	   "/dev/xbd"
#define DEVICE_SHARED	   "+shared" /* follows the identifier of a shared device in the kernel */
#define DEVICE_BACKEND_MAX (XBD_NAME_MAX + 32u) /* bytes of an identifier with its NUL */

struct mapped_device {
	bool is_ublk;
	uint32_t index;
	char name[24]; /* "nbd0", "ublkb0" */
	char backend[DEVICE_BACKEND_MAX];
	char volume[XBD_NAME_MAX + 1];
	uint64_t size; /* bytes; 0 = its creation was interrupted */
	uint32_t sector_size;
	bool read_only;
	bool is_shared; /* it does not keep the volume on this host: see xbd-map(1) */
};

/*
 * Devices of the volume, or of every volume if that is NULL, by their numbers. Returns how many
 * there are; at most `max` are put into d.
 */
unsigned device_list(const char *volume, struct mapped_device *d, unsigned max);
/* Of every volume, and faster: without sector_size, read_only and the size of an NBD device. */
unsigned device_list_briefly(struct mapped_device *d, unsigned max);
/* As device_list, for other directories than SYS_BLOCK and /dev. */
unsigned device_list_in(const char *sys, const char *dev, const char *volume,
			struct mapped_device *d, unsigned max);

/* 0 or negative errno. backend NULL removes the file. */
int ublk_device_record(const char *dev, uint32_t index, const char *backend);
/*
 * Set the interval at which the kernel checks unanswered requests and resends those whose
 * connection was replaced. 0 ms = the kernel's default. Returns 0 or a negative errno.
 */
int device_set_timeout(const char *sys, const char *name, unsigned ms);
/* The mount point of the device or one of its partitions, or "". */
void device_mount_point(const struct mapped_device *d, char *buf, size_t size);

#endif
