/* SPDX-License-Identifier: BSD-2-Clause */
/* Keeps a command's secrets from the other users of this host. */
#ifndef XBD_CMD_SECRETS_H
#define XBD_CMD_SECRETS_H

#include "cmd/cli.h"

/* First in main(). Overwrites tokens and key commands in the list of processes; argv gets copies.
 */
void secrets_hide_arguments(int argc, char **argv);
/* Before a command runs. If it prints a secret or a volume's data to a file, that becomes private.
 */
int secrets_protect_output(struct cli *c);

#endif
