/* SPDX-License-Identifier: BSD-2-Clause */
/* What every agent does when the metadata has changed. */
#ifndef XBD_MEMBERS_CHORES_H
#define XBD_MEMBERS_CHORES_H

#include "ops/members/site.h"

/*
 * Saves the metadata as SITE_BACKUP, and keeps one backup for each hour and each weekday. Enables
 * the standby units that "volume create --standbys" has asked for, and disables the others.
 */
int chores_run(struct site *s);
/* Disables all of those units. */
void chores_drop_standbys(struct site *s);

#endif
