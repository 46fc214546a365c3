/* SPDX-License-Identifier: BSD-2-Clause */
/* Mounts, of file systems and of device files. Looking them up never waits for a volume. */
#ifndef XBD_CSI_MOUNTS_H
#define XBD_CSI_MOUNTS_H

#include <sys/types.h>

#include "platform/csi/call.h"

struct mount {
	bool exists, is_block, is_read_only;
	dev_t device; /* 0 = no block device, or one that was removed */
	char fs[16];
};

/* The topmost mount at the path. */
int mount_find(struct call *c, const char *path, struct mount *m);
/*
 * Any mount of the device, except those that have the last component of `staging`. Propagation can
 * show the staging mount at several paths.
 */
int mount_find_user(struct call *c, dev_t device, const char *staging, struct mount *m);

int mount_file_system(struct call *c, const char *device, const char *path,
		      const Csi__Capability *capability);
int mount_bind(struct call *c, const char *source, const char *path, bool is_read_only);
/* GRPC_OK also if nothing is mounted there. */
int mount_remove(struct call *c, const char *path);
/* After mount_remove(): also ends the copies of that mount in other mount namespaces. */
int mount_remove_copies(struct call *c, const char *directory);

#endif
