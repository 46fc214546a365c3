/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Finds a node's disk before the node starts: the name in node.store may lead to another device
 * after a reboot. Root does so to grant access to the disk, and the daemon to open it.
 */
#ifndef XBD_NODE_LOCATE_H
#define XBD_NODE_LOCATE_H

#include "engine/placement/server.h"
#include "sys/config/config.h"

/*
 * Changes node->store if another device has the store that `recorded` lists for the node. Waits a
 * few seconds at most for a disk that hangs. Errors, with one line in `why`: -ENODEV, the store is
 * missing; -EEXIST, a device has it but may be a clone.
 */
int node_locate_store(struct conf_node *node, const struct server_seat *recorded, size_t n,
		      char *why, size_t why_size);

#endif
