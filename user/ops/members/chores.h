/* SPDX-License-Identifier: BSD-2-Clause */
/* What every agent does when the metadata has changed. */
#ifndef XBD_MEMBERS_CHORES_H
#define XBD_MEMBERS_CHORES_H

#include "ops/members/site.h"

/*
 * Saves the metadata as SITE_BACKUP, and keeps one backup for each hour and each weekday. Then
 * standbys_follow(). Only etcd's leader notes the backup in the metadata.
 */
int chores_run(struct site *s, bool is_leader);

#endif
