/* SPDX-License-Identifier: BSD-2-Clause */
/* The block devices of volumes on this host, as map and status list them. */
#ifndef XBD_CMD_MAP_H
#define XBD_CMD_MAP_H

#include <jansson.h>

/* [{"volume","device","kernel_device","size","read_only","mounted"}] */
json_t *map_list(void);
/* As a table; nothing if the list is empty. */
void map_print(const json_t *list);

#endif
