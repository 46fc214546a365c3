/* SPDX-License-Identifier: BSD-2-Clause */
/* Which commands change something, and whether one has. */
#ifndef XBD_CMD_CHANGES_H
#define XBD_CMD_CHANGES_H

#include "cmd/cli.h"

/* Then "xbd events" lists it. */
bool command_changes_cluster(const struct cmd_line *line);
/* It changes the cluster or this host, so its JSON has the key "changed". */
bool command_is_change(const struct cmd_line *line);
/* True unless the command knows that all was as requested. */
bool command_has_changed(const struct cli *c);

#endif
