/* SPDX-License-Identifier: BSD-2-Clause */
/* What every agent does when the metadata has changed. */
#ifndef XBD_MEMBERS_CHORES_H
#define XBD_MEMBERS_CHORES_H

#include "ops/members/site.h"

/*
 * Calls standbys_follow(), saves the metadata as SITE_BACKUP, and keeps one backup for each hour
 * and each weekday. Only etcd's leader notes the backup in the metadata.
 */
int chores_run(struct site *s, bool is_leader);

#endif
