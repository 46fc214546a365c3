/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The further addresses of all nodes. They have a key of their own, because older versions reject
 * a node record with unknown fields. An entry counts only while the node has the same first
 * address.
 */
#ifndef XBD_META_NETWORKS_H
#define XBD_META_NETWORKS_H

#include "control/meta/meta.h"

#define META_KEY_NETWORKS "networks"

/* Fills in `more` from the key's value, which may be NULL. Pure, as is the next one. */
void meta_networks_decode(const char *text, struct meta_node *nodes, size_t count);
/* 1 = *out is the value with n->more, for free(); 0 = `text` has that already; -ENOMEM. */
int meta_networks_encode(const char *text, const struct meta_node *n, char **out);

#endif
