/* SPDX-License-Identifier: BSD-2-Clause */
/* What a command that was killed has begun is finished or undone by the next one, or the manager.
 */
#ifndef XBD_CLUSTER_PENDING_H
#define XBD_CLUSTER_PENDING_H

#include "cluster/cluster.h"

/*
 * Failures are only noted: the caller has its own work. deleting: a volume whose deletion is left
 * to the caller, or NULL.
 */
void pending_settle(struct cluster *cl, const char *deleting);

#endif
