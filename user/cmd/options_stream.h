/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of send and receive. Part of table.c, after options.h. */
#ifndef XBD_CMD_OPTIONS_STREAM_H
#define XBD_CMD_OPTIONS_STREAM_H

#include "cmd/options.h"

static const struct cmd_opt opts_send[] = {
	{"from", "OLDER", OPT_TEXT, .text = "send only what differs from this older snapshot"},
	{"resume-at", "OFFSET", OPT_SIZE,
	 .text = "continue an interrupted transfer at the offset that the receiver has reported"},
	{"quiet", NULL, OPT_FLAG, .text = "show no progress"},
	{NULL},
};

static const struct cmd_opt opts_receive[] = {
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "number of replicas of a new volume, 1 to 5; default: 3"},
	{"shard-size", "SIZE", OPT_SIZE, .text = "as for xbd volume create"},
	{"nodes", "NODE,...", OPT_TEXT,
	 .text = "place the replicas of a new volume only on these nodes"},
	{"witness", "NODE", OPT_NAME, .text = "as for xbd volume create"},
	{"mode", "majority|in-sync", OPT_TEXT, .text = "as for xbd volume create"},
	{"min-copies", "N", OPT_NUMBER, .min = 1, .max = 5, .text = "as for xbd volume create"},
	OPT_THIN,
	{"offset", NULL, OPT_FLAG,
	 .text = "only print the offset at which an unfinished receive can resume, or 0"},
	{"abort", NULL, OPT_FLAG, .text = "undo an unfinished receive"},
	{"quiet", NULL, OPT_FLAG, .text = "show no progress"},
	{NULL},
};

#endif
