/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots from which backups are written. */
#ifndef XBD_OPS_BACKUP_SNAPSHOTS_H
#define XBD_OPS_BACKUP_SNAPSHOTS_H

#include "control/cluster.h"
#include "ops/backup/series.h"

#define BACKUP_SNAPSHOT(b) backup_name_snapshot(b, (char[XBD_NAME_MAX + 1]){0})
const char *backup_name_snapshot(const struct backup *b, char name[XBD_NAME_MAX + 1]);

/* Does the volume have this snapshot? 1 or 0, or an error. */
int backup_has_snapshot(struct cluster *cl, const struct meta_volume *v,
			const struct xbd_uuid *snapshot);
/* Deletes the snapshots of all backups but `kept`, which may be NULL. Those with a hold stay. */
int backup_drop_snapshots(struct cluster *cl, const char *volume, const struct backup *kept);

#endif
