/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An export that somebody types takes the volume from any other host. One that a machine starts by
 * itself must not: its volume may have moved to another host while the machine was down.
 */
#ifndef XBD_CMD_EXPORT_WAIT_H
#define XBD_CMD_EXPORT_WAIT_H

#include "cmd/cli.h"

/*
 * Returns 0 when the volume can be opened without taking it from a host that uses it: the last one
 * has closed it, or none was heard for 5 seconds, or it was this host. Waits for the cluster's
 * records and for a majority of the nodes, too, and logs what it waits for. The rest is as of
 * volume_look_up. CMD_FAILED after a message if this host lacks the volume's key.
 */
int export_wait(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v);
/* 0, or CMD_FAILED after a message if another host serves the volume. */
int export_check_free(struct cli *c, const struct meta_volume *v);

#endif
