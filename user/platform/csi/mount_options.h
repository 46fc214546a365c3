/* SPDX-License-Identifier: BSD-2-Clause */
/* Turns the options of mount(8) into the arguments of mount(2). Sans-I/O. */
#ifndef XBD_CSI_MOUNT_OPTIONS_H
#define XBD_CSI_MOUNT_OPTIONS_H

#include "platform/csi/call.h"

#define MOUNT_DATA_MAX 4096u

struct mount_options {
	unsigned long flags;
	char data[MOUNT_DATA_MAX]; /* for the file system */
};

/* The capability has been checked. Returns false if the options do not fit. */
bool mount_options_parse(const Csi__Capability *capability, struct mount_options *o);
bool mount_wants_read_only(const Csi__Capability *capability);

#endif
