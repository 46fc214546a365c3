/* SPDX-License-Identifier: BSD-2-Clause */
/* The rate limits of a volume on the command line and in its output. */
#ifndef XBD_CMD_VOLUME_LIMITS_H
#define XBD_CMD_VOLUME_LIMITS_H

#include "cmd/cli.h"

bool limits_are_given(const struct cli *c);
/* 0, or CMD_USAGE after a message. */
int limits_check(const struct cli *c);
/* Stores the limits that are given, and returns all in *out. 0, or an exit code after a message. */
int limits_set(struct cli *c, struct rate_limits *out);
/* "1000 requests/s, 100 MiB/s" or "none", valid until the next call. */
const char *limits_text(const struct rate_limits *l);
json_t *limits_json(const struct rate_limits *l);

#endif
