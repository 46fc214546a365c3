/* SPDX-License-Identifier: BSD-2-Clause */
/* The block devices of volumes on this host, as map and status list them. */
#ifndef XBD_CMD_MAP_H
#define XBD_CMD_MAP_H

#include "cmd/cli.h"
#include "serve/device/device.h"

/* Returns their number. The caller frees *d. */
unsigned map_list_devices(struct mapped_device **d);
/* [{"volume","device","kernel_device","size","read_only","mounted"}] */
json_t *map_list(void);
/* As a table; nothing if the list is empty. */
void map_print(const json_t *list);

/* The volume of the command has grown: so does its ublk device, or a note says why not. */
void map_grow(struct cli *c);
/* Unmaps the device of the command's first argument. CMD_OK, or CMD_FAILED after a message. */
int map_remove(struct cli *c, const struct mapped_device *d, bool force);
/* Waits until this host serves the volume of the first argument; with `again`, only while that is
 * mapped. Returns true instead as soon as its device can never resume. */
bool map_wait(struct cli *c, bool again);
/* Fails after a message if this host has another volume open under that name, for its clients. */
int map_check_namesake(struct cli *c);
/* If the export service offers that volume, has it opened. CMD_OK, or CMD_FAILED after a message.
 */
int map_open_in_service(struct cli *c, bool is_shared);

#endif
