/* SPDX-License-Identifier: BSD-2-Clause */
/* Units of systemd, which start daemons now and whenever the machine starts. */
#ifndef XBD_OPS_UNIT_H
#define XBD_OPS_UNIT_H

#include "control/cluster.h"

#define UNITS_DIR "/etc/systemd/system"

/*
 * Enable TEMPLATE@INSTANCE (instance may be NULL) and "start" or "restart" it. Blocks for up to two
 * minutes until it serves, and notes its status meanwhile.
 */
int unit_start(struct cluster *cl, const char *verb, const char *template, const char *instance);
bool unit_has_systemd(void);
/* It is installed, but not active. */
bool unit_is_stopped(const char *unit);
bool unit_is_masked(const char *unit);
/* Enables and starts NAME.service, unless it is masked. A failure is only noted. */
void unit_start_optional(struct cluster *cl, const char *name);
/* Runs "systemctl --quiet WORDS...". 0, its exit status, or a negative errno, such as
 * -ETIMEDOUT after some minutes. */
int unit_run(const char *const *words);
/* As unit_run. */
int unit_control(const char *verb, const char *unit);
/* The output of a systemctl command, which the caller frees. NULL = none, or no systemd. */
char *unit_query(const char *const *words);
/* Stops TEMPLATE@INSTANCE, if systemd runs. */
void unit_stop(const char *template, const char *instance);

#endif
