/* SPDX-License-Identifier: BSD-2-Clause */
/* Deleted volumes cannot be exported, so "xbd export --lost" opens them without clients. */
#ifndef XBD_OPS_VOLUME_LOST_PARENTS_H
#define XBD_OPS_VOLUME_LOST_PARENTS_H

#include "control/query/lost.h"
#include "volume/plan.h"

/*
 * Before the export, with the nodes of --lost in `list`: opens the volume without clients if it is
 * a deleted one, which returns 1, or if its stores have lost metadata. waits: then for its owner.
 */
int lost_prepare(struct cluster *cl, const char *volume, const char *list, bool waits);
/*
 * Declares the disks lost for its deleted ancestors, as far as these cannot be opened otherwise,
 * and lets the plan open the volume without them. -EINVAL: a node has no replica of any of these.
 * The failure of an ancestor is only a note.
 */
int lost_adapt_plan(struct cluster *cl, struct volume_plan *p, const char *list);

#endif
