/* SPDX-License-Identifier: BSD-2-Clause */
/* Creates, checks and grows the file system of a volume. */
#ifndef XBD_CSI_FILESYSTEM_H
#define XBD_CSI_FILESYSTEM_H

#include "platform/csi/attachment.h"

/* Formats the device if it is blank, checks it if it holds `fs`, and fails otherwise. */
int filesystem_prepare(struct call *c, const char *id, const struct block_device *d, const char *fs,
		       bool is_writable);
/* From now on, the remains of an interrupted format count as data. */
void filesystem_forget(const struct call *c, const char *id);
int filesystem_grow(struct call *c, const char *device, const char *path, const char *fs);

#endif
