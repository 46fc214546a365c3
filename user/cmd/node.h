/* SPDX-License-Identifier: BSD-2-Clause */
/* What the node and store commands share. */
#ifndef XBD_CMD_NODE_H
#define XBD_CMD_NODE_H

#include "cmd/cli.h"

/* The path of xbdd beside this program. Else false, and its name, for PATH to find it. */
bool node_find_xbdd(char *buf, size_t size);

/*
 * Make a file of `size` bytes with an empty store for `shards_max` shards. It appears at `path`
 * only when it is whole; if there is a file by then, that one stays. 0, or CMD_FAILED after a
 * message.
 */
int node_make_store(struct cli *c, const char *path, uint64_t size, uint32_t shards_max);

#endif
