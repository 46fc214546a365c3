/* SPDX-License-Identifier: BSD-2-Clause */
/* Maps a client's memory, so that neither its size nor its loss harms the rest of the process. */
#ifndef XBD_VHOST_MAPPING_H
#define XBD_VHOST_MAPPING_H

#include "serve/frontend/vhost/device.h"

/* As in struct vhost_io. */
bool vhost_mapping_open(int fd, struct vhost_mapping *m);
void vhost_mapping_close(const struct vhost_mapping *m);

/*
 * An access raises SIGBUS if the client has truncated its file, or huge pages have run out. The
 * mapping is then replaced by zeroes, and the device fails. All devices must be on one thread.
 */
struct vhost_fault_watch {
	struct list_node link;
	struct vhost_device *device;
	volatile bool has_faulted;
};

#define VHOST_FAULT_TEXT "its memory was truncated, or the host has no huge pages left"

void vhost_fault_watch_start(struct vhost_fault_watch *w, struct vhost_device *d);
void vhost_fault_watch_stop(struct vhost_fault_watch *w);

#endif
