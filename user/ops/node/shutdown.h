/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A host's part in a shutdown of several hosts. A child process reports to all nodes whether the
 * host's clients still run, and learns the same of other hosts from the local nodes. It needs no
 * metadata, which may be gone by then. engine/core/shutdown.h decides how long it waits.
 */
#ifndef XBD_OPS_NODE_SHUTDOWN_H
#define XBD_OPS_NODE_SHUTDOWN_H

#include "ops/child.h"

struct host_shutdown {
	struct cluster *cl;
	bool has_devices;
	int released_fd; /* an eventfd: the clients have ended */
	uint64_t began_at;
	struct child child;
};

/* At the start of the shutdown. The metadata must not be open. A failure is only noted. */
void host_shutdown_begin(struct host_shutdown *s, struct cluster *cl, bool has_devices);
/* When this host's clients have ended. Returns when its nodes may stop. */
void host_shutdown_finish(struct host_shutdown *s);

#endif
