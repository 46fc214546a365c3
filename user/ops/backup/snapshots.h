/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots from which backups are written. */
#ifndef XBD_OPS_BACKUP_SNAPSHOTS_H
#define XBD_OPS_BACKUP_SNAPSHOTS_H

#include "control/query/copies.h"
#include "ops/backup/series.h"

#define BACKUP_SNAPSHOT(b) backup_name_snapshot(b, (char[XBD_NAME_MAX + 1]){0})
const char *backup_name_snapshot(const struct backup *b, char name[XBD_NAME_MAX + 1]);

/* Does the volume have this snapshot? 1 or 0, or an error. out may be NULL. */
int backup_find_snapshot(struct cluster *cl, const struct meta_volume *v, const struct xbd_uuid *id,
			 struct xbd_book_snapshot *out);
/* The same for that of any backup, as a restore leaves it. *out: its ID. */
int backup_find_restored(struct cluster *cl, const struct meta_volume *v, struct xbd_uuid *out);
/* Does any store say that the volume was written after this snapshot? 1 or 0, or an error. */
int backup_was_written_since(struct cluster *cl, const struct meta_volume *v,
			     const struct xbd_book_snapshot *s);
/*
 * Deletes the snapshots of all backups but `kept`, which may be NULL. Those with a hold stay.
 * Returns their number, or an error.
 */
int backup_drop_snapshots(struct cluster *cl, const char *volume, const struct backup *kept);
/* The same for all of them, with an event that names the lack of space. */
int backup_release_space(struct cluster *cl, const char *volume);
/* Do the volume's snapshots hold space that other volumes may soon lack? After cuts_survey_all().
 */
bool backup_takes_scarce_space(const struct copies *c, const struct nodes *nodes);
/* Releases the space if they do. */
void backup_give_way(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);

#endif
