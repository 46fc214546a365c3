/* SPDX-License-Identifier: BSD-2-Clause */
/* For commands that link the library statically. Not part of its ABI. */
#ifndef XBD_LIB_INTERNAL_H
#define XBD_LIB_INTERNAL_H

#include "volume/volume.h"
#include "xbd/xbd.h"

/* Instead of xbd_configure() and xbd_set(). */
void lib_set_conf(struct xbd_volume *v, const struct xbd_conf *conf);
/* After lib_set_conf(): takes no receive queue from exports, and leaves no files if killed. */
void lib_set_scratch(struct xbd_volume *v);
/* As volume_shard_status(), for an open volume. */
bool lib_shard_status(const struct xbd_volume *v, uint32_t index, struct co_shard_status *out);

#endif
