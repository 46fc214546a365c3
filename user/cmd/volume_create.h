/* SPDX-License-Identifier: BSD-2-Clause */
/* What "volume clone" and "receive" share with "volume create". All return 0, or an exit code after
 * a message.
 */
#ifndef XBD_CMD_VOLUME_CREATE_H
#define XBD_CMD_VOLUME_CREATE_H

#include "cmd/cli.h"

/* like: the default size, shard size and replica count. */
int create_read_options(struct cli *c, struct meta_volume *v, const char *name,
			const struct meta_volume *like);
/* Adds those of --nodes, queries all, and sets the witness of v. nodes_free() follows success. */
int create_load_nodes(struct cli *c, struct meta_volume *v, struct nodes *nodes);
/* The volume of "xbd receive". It has a book, but no key yet. */
int create_for_stream(struct cli *c, uint64_t size, bool encrypted);
/* --export */
int create_export(struct cli *c, const char *name);

#endif
