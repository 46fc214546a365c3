/* SPDX-License-Identifier: BSD-2-Clause */
/* Block devices of volumes on this host: what map, unmap and status share. */
#ifndef XBD_CMD_MAP_H
#define XBD_CMD_MAP_H

#include <limits.h>

#include "cmd/cli.h"
#include "frontend/nbd/device.h"
#include "frontend/nbd/kernel.h"

#define MAP_DIR "/dev/xbd"

/*
 * Ready to change devices: the kernel's NBD client is there, and no other xbd changes any until
 * this process ends. 0, or CMD_FAILED after a message with the remedy.
 */
int map_begin(struct cli *c, struct nbd_kernel *k);

/* Take a device away, which nobody may use unless `force`. 0, or CMD_FAILED after a message. */
int map_take_away(struct cli *c, const struct nbd_device *d, bool force);

/* MAP_DIR/VOLUME leads to /dev/nbdN. 0 or negative errno. */
int map_link(const char *volume, uint32_t index);
void map_unlink(const char *volume);

/* Where /dev/nbdN or a partition of it is mounted, or "". */
void map_mounted_at(uint32_t index, char *buf, size_t size);

/* Every device: [{"volume","device","kernel_device","size","read_only","mounted"}]. */
json_t *map_list(void);
/* As a table; nothing if there is none. */
void map_print(const json_t *list);

#endif
