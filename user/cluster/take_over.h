/* SPDX-License-Identifier: BSD-2-Clause */
/* Failover: named standbys, handover, and whether opening a volume would fence its owner. */
#ifndef XBD_CLUSTER_TAKE_OVER_H
#define XBD_CLUSTER_TAKE_OVER_H

#include "cluster/copies.h"

#define TAKE_OVER_SILENCE_MS 5000u /* many times the longest lease */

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
/*
 * For a volume without a live owner. -EHOSTDOWN: an export on another host has gone silent without
 * closing it, so its clients may still be waiting. Else 0.
 */
int take_over_check_silent(struct cluster *cl, const struct nodes *nodes, const struct copies *c);

/* Replace the hosts that are named as standbys of the volume. */
int take_over_set_standbys(struct cluster *cl, const char *volume, struct meta_standbys *hosts);
/* Make this host's standby take the volume over, and wait until it serves. */
int take_over_by_standby(struct cluster *cl, const char *volume, unsigned timeout_ms);

#endif
