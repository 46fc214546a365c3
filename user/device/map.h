/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Maps the export of a volume to a kernel block device, DEVICE_DIR/VOLUME. All calls block and need
 * root. They lock run_dir until the process ends, so a process makes only one. On failure they
 * return a negative errno and write cause and remedy to `why` (DEVICE_WHY_MAX).
 */
#ifndef XBD_DEVICE_MAP_H
#define XBD_DEVICE_MAP_H

#include "device/device.h"

#define DEVICE_DIR     "/dev/xbd"
#define DEVICE_WHY_MAX 512

/* An export on this host. */
struct device_source {
	const char *volume, *export_name;
	const char *backend; /* as in struct nbd_device */
	const char *path;    /* Unix socket */
	bool serving;
};

/* Create the device, or reconnect and resize the existing one. */
int device_map(const char *run_dir, const struct device_source *s, bool read_only, char *why);
/*
 * Flush and remove the device; with `force`, also if it is in use, and without the flush. Returns 1
 * if a process still has the disconnected device open.
 */
int device_unmap(const char *run_dir, const struct nbd_device *d, bool force, char *why);
/* Remove the symbolic link in DEVICE_DIR. */
void device_unlink(const char *volume);

#endif
