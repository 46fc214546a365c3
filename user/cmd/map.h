/* SPDX-License-Identifier: BSD-2-Clause */
/* The block devices of volumes on this host, as map and status list them. */
#ifndef XBD_CMD_MAP_H
#define XBD_CMD_MAP_H

#include "cmd/cli.h"

/* [{"volume","device","kernel_device","size","read_only","mounted"}] */
json_t *map_list(void);
/* As a table; nothing if the list is empty. */
void map_print(const json_t *list);

/* The volume of the command has grown: so does its ublk device, or a note says why not. */
void map_grow(struct cli *c);

#endif
