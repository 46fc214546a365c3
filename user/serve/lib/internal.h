/* SPDX-License-Identifier: BSD-2-Clause */
/* For commands that link the library statically. Not part of its ABI. */
#ifndef XBD_LIB_INTERNAL_H
#define XBD_LIB_INTERNAL_H

#include "volume/volume.h"
#include "xbd/xbd.h"

/* Instead of xbd_configure() and xbd_set(). */
void lib_set_conf(struct xbd_volume *v, const struct xbd_conf *conf);
/* It leaves no files if it is killed. */
void lib_set_scratch(struct xbd_volume *v);
/* As volume_shard_status(), for an open volume. */
bool lib_shard_status(const struct xbd_volume *v, uint32_t index, struct co_shard_status *out);

/*
 * Handles of one thread that share an event loop and the network, as the volumes of a worker do.
 * conf is borrowed. 0 or negative errno.
 */
struct lib_group;
int lib_group_open(struct lib_group **out, const struct xbd_conf *conf, unsigned nvolumes);
/* After its handles. NULL is fine. */
void lib_group_close(struct lib_group *g);
/* Before xbd_open(). The handle then has no xbd_run() or xbd_fd(), and closes without a resync. */
void lib_set_group(struct xbd_volume *v, struct lib_group *g);
/* As xbd_run() with a timeout, for all its handles. An error of one is final for all. */
int lib_group_run(struct lib_group *g, int timeout_ms);

#endif
