/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Maps the export of a volume to a kernel block device, DEVICE_DIR/VOLUME. All calls block and need
 * root. They lock the volume until the process ends, so a process makes only one. On failure
 * they return a negative errno and write cause and remedy to `why` (DEVICE_WHY_MAX).
 */
#ifndef XBD_DEVICE_MAP_H
#define XBD_DEVICE_MAP_H

#include <sys/types.h>

#include "sys/config/config.h"
#include "serve/device/device.h"

#define DEVICE_WHY_MAX 512

/* An export on this host. */
struct device_source {
	const char *volume, *export_name;
	const char *backend; /* as in struct mapped_device */
	const char *path;    /* Unix socket for NBD; NULL = none */
	uid_t user;	     /* of the export: the socket must be that user's */
	uint64_t size;
	uint32_t sector_size; /* see base/sector.h */
	bool serving, read_only, serves_ublk;
	bool is_standby; /* enough for a new shared device */
};

/* The export's ublk server. The functions return as admin_request does. */
struct device_export {
	void *ctx;
	int (*attach)(void *ctx, const char *backend, int fd, unsigned queues, char *why);
	int (*abort)(void *ctx, char *why);
	/* 1, 0, or -ECANCELED: it has been aborted. */
	int (*is_attached)(void *ctx);
	/* Its process ID, or a negative errno. */
	int (*get_pid)(void *ctx);
};

struct device_request {
	const struct xbd_conf *conf;
	struct device_export export;
	uint32_t sector_size; /* map; 0 = as the existing device, or else as the volume */
	bool read_only;	      /* map */
	bool is_shared;	      /* map */
	bool is_for_guest;    /* map: it is shared, and uses ublk or fails */
	bool is_unprobed;     /* map: the host does not look at the content of a new device */
	bool force;	      /* unmap: also if it is in use, and without a flush */
};

/* By the settings and the kernel's version. */
bool device_prefers_ublk(const struct xbd_conf *conf);
/* Creates the device, or reconnects and resizes the existing one. Returns 1 and `why` if it works
 * with a warning: it cannot grow, its driver is unsafe, or its partitions are wrong. */
int device_map(const struct device_request *r, const struct device_source *s, char *why);
/* Flushes and removes the device. Returns 1 if a process still has it open. */
int device_unmap(const struct device_request *r, const struct mapped_device *d, char *why);
/* Remove the symbolic links in DEVICE_DIR. */
void device_unlink(const char *volume);

#endif
