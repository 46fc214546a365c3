/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An export that somebody types takes the volume from any other host. One that a machine starts by
 * itself must not: its volume may have moved to another host while the machine was down.
 */
#ifndef XBD_CMD_EXPORT_WAIT_H
#define XBD_CMD_EXPORT_WAIT_H

#include "cmd/cli.h"

/*
 * As volume_look_up, but waits for the metadata and for an owner on this host, and logs what it
 * waits for. Returns whether another host may own the volume: then the export waits as a standby.
 */
bool export_wait(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v);
/* 0, or CMD_FAILED after a message if another host serves the volume. */
int export_check_free(struct cli *c, const struct meta_volume *v);

#endif
