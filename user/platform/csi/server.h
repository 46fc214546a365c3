/* SPDX-License-Identifier: BSD-2-Clause */
/* Accepts connections, and runs each call in a worker process. */
#ifndef XBD_CSI_SERVER_H
#define XBD_CSI_SERVER_H

#include "platform/csi/call.h"

/* Serves until SIGTERM or SIGINT, or until the child `watcher` (0 = none) ends. Returns the exit
 * status. */
int server_run(const struct settings *settings, pid_t watcher);

#endif
