/* SPDX-License-Identifier: BSD-2-Clause */
/* The absent nodes for which an opening waits after a crash of others: engine/core/crash.h. */
#ifndef XBD_CONTROL_QUERY_AWAITED_H
#define XBD_CONTROL_QUERY_AWAITED_H

#include "control/query/copies.h"

/* Their slots. 0 also while the shard has no majority, which is the greater problem. */
uint8_t awaited_find_slots(const struct copies *c, uint32_t shard);
/* The name of one such node of any shard; NULL = none. */
const char *awaited_find_node(const struct copies *c);
/* 0, or -ENOTCONN with the node and the remedy. */
int awaited_check(const struct copies *c, struct cluster *cl);

#endif
