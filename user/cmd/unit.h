/* SPDX-License-Identifier: BSD-2-Clause */
/* The units of a volume on this host. */
#ifndef XBD_CMD_UNIT_H
#define XBD_CMD_UNIT_H

#include "cmd/cli.h"
#include "ops/unit.h"

/* Disables and stops the units of a volume on this host; those of `successor`, unless that is NULL,
 * are enabled in their place. */
void unit_disable_volume(const char *volume, const char *successor);
/* Starts an export of the volume although systemd is shutting down. False: one is running. */
bool unit_revive_export(const char *volume);

#endif
