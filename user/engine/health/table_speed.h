/* SPDX-License-Identifier: BSD-2-Clause */
/* Rows of table.h for settings that cost speed. */
#ifndef XBD_HEALTH_TABLE_SPEED_H
#define XBD_HEALTH_TABLE_SPEED_H

#define SPEED_FINDINGS(X)                                                                          \
	X(TABLE_CACHE_SMALL, NOTE, "node",                                                         \
	  "{n} % of the reads on node {node} miss its table cache and need a second disk access",  \
	  "set node.table_cache to \"{m}M\" if the machine has the memory, and restart the node")

#endif
