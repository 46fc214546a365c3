/* SPDX-License-Identifier: BSD-2-Clause */
/* Deleted volumes cannot be exported, so "xbd export --lost" opens them without clients. */
#ifndef XBD_OPS_VOLUME_LOST_PARENTS_H
#define XBD_OPS_VOLUME_LOST_PARENTS_H

#include "control/query/lost.h"

/*
 * Declares the disks of the nodes in `list` lost for the deleted ones among v and its ancestors, as
 * far as these cannot be opened otherwise. -EINVAL: a node has no replica of v or of those. The
 * failure of an ancestor is only a note.
 */
int lost_parents_declare(struct cluster *cl, const struct meta_volume *v, const char *list);
/* Opens v without clients if its stores have lost metadata: until then they refuse to read its
 * book, which an export needs first. */
int lost_open_damaged(struct cluster *cl, const struct meta_volume *v, const char *list);

#endif
