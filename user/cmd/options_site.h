/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of the commands that take a site. Part of options.h. */
#ifndef XBD_CMD_OPTIONS_SITE_H
#define XBD_CMD_OPTIONS_SITE_H

#include "cmd/options_common.h"

#define OPTS_MANY_MIRRORS                                                                          \
	OPTION("site", "NAME", OPT_NAME, "all mirrors between this cluster and that other site"),  \
		FLAG("all", "all mirrors of this cluster")

static const struct cmd_opt opts_mirror_many[] = {OPTS_MANY_MIRRORS, OPT_UNCLOSED, {NULL}};

static const struct cmd_opt opts_site_add[] = {
	OPTION("identity", "FILE", OPT_PATH,
	       "absolute path of the private SSH key, or \"default\" for that of ssh_config"),
	OPTION("port", "N", OPT_NUMBER, "SSH port; default: 0, that of ssh_config", .max = 65535),
	OPTION("limit", "SIZE", OPT_SIZE,
	       "bytes per second that all mirrors send at most; default: 0, no limit"),
	FLAG("force", "do not try the hosts, as while the site is down"),
	{NULL},
};

static const struct cmd_opt opts_site_list[] = {
	FLAG("check", "log in to each host"),
	{NULL},
};

static const struct cmd_opt opts_site_remove[] = {
	FLAG("force", "also if mirrors use it"),
	{NULL},
};

#endif
