/* SPDX-License-Identifier: BSD-2-Clause */
/* The room that a mirror has on its stores. */
#ifndef XBD_OPS_MIRROR_SPACE_H
#define XBD_OPS_MIRROR_SPACE_H

#include "ops/mirror/side.h"

/* Pure. Might a mirror have to give up its older rounds on this node? */
bool space_may_be_short(const struct node_live *live);
/* Do the volume's snapshots hold space on a node that lacks it? False if that is not known. */
bool space_is_short(const struct side *s, struct op *op);
/* Each time that `next` has not fitted the other site: might a new round be much smaller? */
bool space_has_shrunk(struct side *s);

#endif
