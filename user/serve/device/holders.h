/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Finds what uses block devices, directly or through partitions, stacked devices and file systems.
 * The kernel reports only exclusive users, so this reads /proc and /sys. It does no I/O on the
 * devices.
 */
#ifndef XBD_DEVICE_HOLDERS_H
#define XBD_DEVICE_HOLDERS_H

#include <sys/types.h>

#include "serve/device/device.h"

/* The name of the process that flushes a device for xbd unmap; it is no holder. */
#define HOLDERS_FLUSHER "xbd-flush"
/* Of the run directory and the volume. Its export makes it, and "xbd map --sync" removes it. */
#define HOLDERS_SYNC_MARK "%s/export-%s.sync"
#define NVMET_DIR	  "/sys/kernel/config/nvmet"
#define LIO_DIR		  "/sys/kernel/config/target"

/* X(NAME, the text before the holder's name in a message) */
#define HOLDER_KINDS(X)                                                                            \
	X(MOUNT, "mounted on ")                                                                    \
	X(SUBMOUNT, "covered by the mount on ")                                                    \
	X(DEVICE, "held by /dev/")                                                                 \
	X(SWAP, "swap space on ")                                                                  \
	X(NVME_TARGET, "served by the NVMe target ")                                               \
	X(SCSI_TARGET, "served by the SCSI target ")                                               \
	X(PROCESS, "open in process ")

enum holder_kind {
#define X(name, text) HOLDER_##name,
	HOLDER_KINDS(X)
#undef X
};

struct holder {
	enum holder_kind kind;
	uint64_t id; /* mount ID, device number or process ID */
	char *name;
};

/* A mount or device comes after the one that it is stacked on. */
struct holders {
	struct holder *at;
	size_t n;
	dev_t *devices; /* all block devices and file systems of the stacks */
	size_t ndevices;
	int err;
};

/* 0 or -ENOMEM; holders_free() follows in either case. */
int holders_find(struct holders *h, const struct mapped_device *d, unsigned n);
/* The same, but only swap space. It is cheap on a host without any. */
int holders_find_swap(struct holders *h, const struct mapped_device *d, unsigned n);
void holders_free(struct holders *h);
/* Precedes its name in a message. */
const char *holder_prefix(const struct holder *h);

/*
 * release.c: ends every use of the devices, as the end of a shutdown does for local disks.
 * Terminates processes, except those of the systemd units that `spared` lists between spaces.
 * Blocks while the volumes do. Some holders may remain.
 */
void holders_release(const struct mapped_device *d, unsigned n, const char *spared,
		     void (*report)(const struct holder *h));
/* Writes back what the file systems on the device have cached. Blocks while the volume does. */
int holders_sync(const struct mapped_device *d);

#endif
