/* SPDX-License-Identifier: BSD-2-Clause */
/* A front end through which another process connects to an export, and makes blocking requests. */
#ifndef CONTROL_PORT_H
#define CONTROL_PORT_H

#include "serve/export/frontend.h"
#include "sim.h"

#define WORDS (XBD_BLOCK_SIZE / sizeof(uint64_t))

/* The client sets is_wanted or is_queued, and calls port_wake. */
struct port {
	struct command *export;
	const char *name;
	struct task *user;
	struct loop_task *volume_task; /* NULL = the export has no open volume */
	struct blk *blk;
	struct blk_channel channel;
	struct blk_request request;
	struct iovec iov;
	bool accepts, is_wanted, is_open, is_queued, is_busy;
	uint64_t served_since; /* on this connection; 0 = not yet */
	uint64_t data[WORDS];
};

void port_wake(struct port *p);

#endif
