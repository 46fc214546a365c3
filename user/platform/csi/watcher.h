/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Carries out the decisions of failover.h, drain.h and claims.h while a controller pod runs on this
 * host. There is no leader: each change requires that its object is still the one that was judged.
 */
#ifndef XBD_CSI_WATCHER_H
#define XBD_CSI_WATCHER_H

/*
 * Returns when this host has lost the cluster's metadata or its servers. The driver then restarts,
 * so that the sidecars exit and those of another host are elected.
 */
int watcher_run(void *settings);

#endif
