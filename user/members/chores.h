/* SPDX-License-Identifier: BSD-2-Clause */
/* What every agent does when the metadata has changed. */
#ifndef XBD_MEMBERS_CHORES_H
#define XBD_MEMBERS_CHORES_H

#include "members/site.h"

/* Saves the metadata as SITE_BACKUP, and keeps one backup for each hour and each weekday. */
int chores_back_up(struct site *s);
/* Enables the standby units that "volume create --standbys" has asked for, and disables them. */
int chores_follow_standbys(struct site *s);
/* Disables all of them. */
void chores_drop_standbys(struct site *s);

#endif
