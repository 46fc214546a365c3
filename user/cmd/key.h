/* SPDX-License-Identifier: BSD-2-Clause */
/* What the commands about keys share. */
#ifndef XBD_CMD_KEY_H
#define XBD_CMD_KEY_H

#include "cmd/cli.h"

/*
 * Nodes that do not answer an export may have other keys: ask, and put the reason as "keys" beside
 * their address into what the export answered (daemons_ask); or "reached" or "late" if they do not.
 */
void key_explain(struct cli *c, json_t *daemons);

#endif
