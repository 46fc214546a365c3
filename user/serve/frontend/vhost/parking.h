/* SPDX-License-Identifier: BSD-2-Clause */
/* A device passes to another process while it has no request in flight. */
#ifndef XBD_VHOST_PARKING_H
#define XBD_VHOST_PARKING_H

#include "serve/frontend/vhost/device.h"
#include "sys/io/parcel.h"

/* A new object; NULL = out of memory. */
json_t *vhost_device_save(const struct vhost_device *d, struct parcel *p);
/* Directly after vhost_device_open. It may set d->error. parked: see channel_state.h. */
void vhost_device_restore(struct vhost_device *d, struct parcel *p, const json_t *state,
			  const struct writer_record *parked);

#endif
