/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether this host can open a volume without fencing its owner: for exports and for libxbd. */
#ifndef XBD_CLUSTER_TAKE_OVER_H
#define XBD_CLUSTER_TAKE_OVER_H

#include "cluster/cluster.h"

/*
 * 0 if the last owner closed the volume, has been unresponsive for 5 s, or ran on this host. Else,
 * with cl->why: -EBUSY: another host owns it; -XBD_EINUSE: a program on this host does; -EAGAIN:
 * the last owner may still return; -ENOTCONN: too few nodes reply, or they have just started; or a
 * metadata error.
 */
int take_over_query(struct cluster *cl, const struct meta_volume *v);
/*
 * The check of export.take_over = "if-free". As above, but only a live owner counts, so there is no
 * -EAGAIN. Blocks for up to a second while the lease of a dead owner expires.
 */
int take_over_check(struct cluster *cl, const struct meta_volume *v);

#endif
