/* SPDX-License-Identifier: BSD-2-Clause */
/* Units of systemd, which start daemons now and whenever the machine starts. */
#ifndef XBD_CMD_UNIT_H
#define XBD_CMD_UNIT_H

#include "cmd/cli.h"

/*
 * Enable TEMPLATE@INSTANCE (instance may be NULL) and "start" or "restart" it. Blocks for up to two
 * minutes until it serves, and prints its status meanwhile. Returns 0, or CMD_FAILED after a
 * message.
 */
int unit_start(struct cli *c, const char *verb, const char *template, const char *instance);
/* Enables and starts NAME.service, unless it is masked. A failure is only noted. */
void unit_start_optional(const char *name);
/* Runs "systemctl --quiet WORDS...". 0, its exit status, or a negative errno, such as
 * -ETIMEDOUT after some minutes. */
int unit_run(const char *const *words);
/* Disables and stops the units of a volume on this host; those of `successor`, unless that is NULL,
 * are enabled in their place. */
void unit_disable_volume(const char *volume, const char *successor);
/* Starts an export of the volume although systemd is shutting down. False: one is running. */
bool unit_revive_export(const char *volume);
/* The output of a systemctl command, which the caller frees. NULL = none, or no systemd. */
char *unit_query(const char *const *words);
/* Stops TEMPLATE@INSTANCE, if systemd runs. */
void unit_stop(const char *template, const char *instance);

#endif
