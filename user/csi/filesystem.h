/* SPDX-License-Identifier: BSD-2-Clause */
/* Creates and grows the file system of a volume. */
#ifndef XBD_CSI_FILESYSTEM_H
#define XBD_CSI_FILESYSTEM_H

#include "csi/call.h"

/* Formats the device if it is blank, and fails if it holds anything other than `fs`. */
int filesystem_prepare(struct call *c, const char *id, const char *device, const char *fs,
		       bool may_format);
/* Call it for a newly mapped device: another host may have used the volume since the last one. */
void filesystem_forget(const struct call *c, const char *id);
int filesystem_grow(struct call *c, const char *device, const char *path, const char *fs);

#endif
