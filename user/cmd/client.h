/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the commands for clients outside the cluster. */
#ifndef XBD_CMD_CLIENT_H
#define XBD_CMD_CLIENT_H

#include "cmd/cli.h"

/* clients: from clients_describe. */
struct out *clients_table(const json_t *clients);
/* Prints the script that connects a client to all of its volumes, or with --json an object with it.
 */
int client_print_script(struct cli *c, const char *name, bool is_nbd);

/* The files of client/ as texts. */
extern const char script_nbd[], script_nvme[];

#endif
