/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The storage daemon: serves one store to the hosts that export volumes.
 *
 * The files of this directory:
 *   daemon   start and end of the process
 *   service  opens the store, and again after an error
 *   locate   chooses the device at the start
 *   search   finds the store on a device with another name
 *   opening  answers while the store does not serve
 *   turn     what it does in each turn of the loop, in order
 *   store    what the store has found goes to the log; scrub
 *   allow    follows changes of node.allow and the keys
 *   admin    answers on the control socket
 *
 * Messages are handled in replica/ and store/. When the disk fails: engine/store/journal/failure.c.
 */
#ifndef XBD_NODE_H
#define XBD_NODE_H

#include "sys/config/config.h"

/*
 * Serves until SIGTERM or SIGINT. The group `node` of the settings must have a name, a store and an
 * address. Logs to standard error; once it serves, it prints a line "ready ADDRESS" on standard
 * output. 0 = stopped as asked; else negative errno or XBD_E*, and a line has been logged.
 */
int node_run(const struct xbd_conf *conf);
/* For the agent of a managed cluster, which cannot query a daemon that exits at its start. */
void node_leave_failure(const struct xbd_conf *conf, const char *why, bool is_dead);

#endif
