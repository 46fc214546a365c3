/* SPDX-License-Identifier: BSD-2-Clause */
/* Creates and grows the file system of a volume. */
#ifndef XBD_CSI_FILESYSTEM_H
#define XBD_CSI_FILESYSTEM_H

#include "csi/attachment.h"

/* Formats the device if it is blank, and fails if it holds anything other than `fs`. */
int filesystem_prepare(struct call *c, const char *id, const struct block_device *d, const char *fs,
		       bool may_format);
/* From now on, the remains of an interrupted format count as data. */
void filesystem_forget(const struct call *c, const char *id);
int filesystem_grow(struct call *c, const char *device, const char *path, const char *fs);

#endif
