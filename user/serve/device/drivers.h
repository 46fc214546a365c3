/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps of mapping that depend on the driver. The caller has the lock. */
#ifndef XBD_DEVICE_DRIVERS_H
#define XBD_DEVICE_DRIVERS_H

#include "serve/device/map.h"

#define DEVICE_GONE_MS	      2000
#define DEVICE_FAIL(err, ...) text_why(why, DEVICE_WHY_MAX, err, __VA_ARGS__)

/* At this interval the kernel checks unanswered requests. NBD resends those of a broken connection,
 * and logs a line for each. */
#define DEVICE_TIMEOUT_MS 5000u

/* tools.c: creates DEVICE_DIR, and keeps other commands from removing it until this one ends. */
int device_make_dir(void);
/* Removes it if it is empty and not in use. */
void device_remove_dir(void);
/* As the kernel or the record of a ublk device has it. */
void device_format_identifier(const struct device_source *s, const struct mapped_device *d,
			      char id[DEVICE_BACKEND_MAX]);
/* Runs a program without its output, and waits for it. */
void device_run(const char *const *argv);

/* partitions.c: 0, or 1 and a warning. A table for another sector size yields no partitions. */
int partitions_scan(const struct mapped_device *d, char *why);
/* Removes those that the kernel has found, and returns likewise. */
int partitions_drop(const struct mapped_device *d, char *why);
/* Updates the volume's partition links, and returns likewise. d and why NULL: removes them. */
int partitions_link(const char *volume, const struct mapped_device *d, char *why);
/* The link leads to a partition, and not to a volume with a name such as "x-part1". */
bool partitions_own_link(const char *path);

/* `create` uses d->sector_size and sets d->name; the others return as device_map and device_unmap
 * do. */
int nbd_create(const struct device_request *r, const struct device_source *s,
	       struct mapped_device *d, char *why);
int nbd_resume(const struct device_source *s, const struct mapped_device *d, char *why);
/* Closes `claim` unless it is -1. */
int nbd_remove(const struct mapped_device *d, int claim, char *why);

/* -ENODEV: the kernel has no ublk that is fit for this. */
int ublk_create(const struct device_request *r, const struct device_source *s,
		struct mapped_device *d, char *why);
int ublk_resume(const struct device_request *r, const struct device_source *s,
		const struct mapped_device *d, char *why);
int ublk_remove(const struct device_request *r, const struct mapped_device *d, int claim,
		char *why);

#endif
