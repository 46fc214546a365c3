/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds options that would be accepted and then ignored. Pure, like parse.h. */
#ifndef XBD_CMD_IGNORED_H
#define XBD_CMD_IGNORED_H

#include "cmd/parse.h"

enum ignored {
	IGNORED_NONE,
	IGNORED_WARN, /* a daemon that a released version has started must start again */
	IGNORED_REFUSE,
};

/* `conf` is the result of cmd_apply(). `why` gets one line about the first such option. */
enum ignored cmd_find_ignored(const struct cmd_line *line, const struct xbd_conf *conf, char *why,
			      size_t why_size);

#endif
