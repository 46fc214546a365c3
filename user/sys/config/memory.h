/* SPDX-License-Identifier: BSD-2-Clause */
/* Settings whose default depends on the machine's memory. */
#ifndef XBD_CONFIG_MEMORY_H
#define XBD_CONFIG_MEMORY_H

#include "sys/config/config.h"

/* Bytes of node.table_cache, also if that is "auto". `root` precedes /proc and /sys: "" outside
 * tests. */
uint64_t conf_table_cache(const struct xbd_conf *c, const char *root);

#endif
