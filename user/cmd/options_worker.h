/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of "xbd worker". Part of table.c. */
#ifndef XBD_CMD_OPTIONS_WORKER_H
#define XBD_CMD_OPTIONS_WORKER_H

#include "cmd/options_common.h"

static const struct cmd_opt opts_worker_add[] = {
	OPTION("worker", "NAME", OPT_NAME, "the worker; default: the only one on this host"),
	FLAG("wait", "do not take over; wait until the current owner closes the volume or is "
		     "unresponsive for 5 seconds"),
	FLAG("standby",
	     "accept connections immediately, and take over when the owner exits or fails"),
	FLAG("take-over", "take over from the current owner, regardless of export.take_over"),
	FLAG("read-only", "reject writes"),
	OPTION("timeout", "SECONDS", OPT_SECONDS, "how long to wait for the volumes; default: 60",
	       .min = 1, .max = 86400),
	{NULL},
};

static const struct cmd_opt opts_worker_remove[] = {
	OPTION("worker", "NAME", OPT_NAME, "the worker; default: the one that has the volume"),
	{NULL},
};

#endif
