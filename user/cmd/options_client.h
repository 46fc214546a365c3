/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of the commands that take a client. Part of options.h. */
#ifndef XBD_CMD_OPTIONS_CLIENT_H
#define XBD_CMD_OPTIONS_CLIENT_H

#include "cmd/options_common.h"

#define OPTS_CLIENT                                                                                \
	OPTION("nqn", "NQN", OPT_TEXT, "the client's NVMe name, from its /etc/nvme/hostnqn"),      \
		FLAG("nbd", "let it use NBD with TLS, and print the script for that"),             \
		FLAG("with-tls", "encrypt its NVMe connections"),                                  \
		OPTION("address", "NET,...", OPT_TEXT,                                             \
		       "addresses from which it may connect, such as 10.0.0.7; default: all"),     \
		FLAG("no-secret", "admit it by NQN and --address alone, as for Debian 12")
#define OPT_UNCONFIRMED FLAG("force", "succeed even if a host does not confirm the change")

static const struct cmd_opt opts_volume_publish[] = {
	OPTS_CLIENT,
	FLAG("shared", "allow further clients, and local ones; only for cluster file systems"),
	{NULL},
};

static const struct cmd_opt opts_client_rekey[] = {OPTS_CLIENT, OPT_UNCONFIRMED, {NULL}};
static const struct cmd_opt opts_client_revoke[] = {OPT_UNCONFIRMED, {NULL}};

#endif
