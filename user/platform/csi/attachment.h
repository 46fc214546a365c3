/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume's block device on this host. The host's export service serves it, so it does not depend
 * on the driver.
 */
#ifndef XBD_CSI_ATTACHMENT_H
#define XBD_CSI_ATTACHMENT_H

#include "platform/csi/run.h"
#include "serve/device/device.h"

struct block_device {
	dev_t number; /* 0 = the volume is not mapped */
	int64_t size;
	bool is_ublk, is_shared;
	char path[32];
	char backend[DEVICE_BACKEND_MAX]; /* differs once another host has opened the volume */
};

struct block_device attachment_find(const char *id);
/* As volume_get(), with the warnings about its device. */
int attachment_get_volume(struct call *c, const char *id, json_t **info);
/*
 * Fences the previous owner, or with is_shared becomes its standby, and maps the volume.
 * FAILED_PRECONDITION: the volume is not attached here, or its device is left from before this node
 * lost it.
 */
int attachment_open(struct call *c, const char *id, bool is_shared, bool is_raw,
		    struct block_device *d);
int attachment_close(struct call *c, const char *id);
/* Makes the device at least this large, while it is in use. */
int attachment_grow(struct call *c, const char *id, int64_t size, struct block_device *d);
int attachment_set_read_only(struct call *c, const struct block_device *d, bool is_read_only);

#endif
