/* SPDX-License-Identifier: BSD-2-Clause */
/* The files of a series of backups: see proto/backup.md. The calls block, and fail with cl->why. */
#ifndef XBD_OPS_BACKUP_FOLDER_H
#define XBD_OPS_BACKUP_FOLDER_H

#include <limits.h>

#include "control/cluster.h"
#include "ops/backup/series.h"

/* Starts zeroed, except for cl and perhaps `only`. */
struct folder {
	struct cluster *cl;
	char path[PATH_MAX / 2];
	const char *only;     /* or NULL: damage that may be that of other volumes is ignored */
	struct series series; /* after folder_read */
	const struct backup *named; /* after folder_find; NULL = the path is that of the folder */
	bool is_foreign; /* folder_find has failed, because the path is something else than these */
};

void folder_free(struct folder *f);
/* Lists the backups, and notes the damage that shows without reading their streams. */
int folder_read(struct folder *f);
/* The same for the path of a folder or of one of its backups. -ENOENT: it has none. */
int folder_find(struct folder *f, const char *path);
/* A new array: the folders with backups in a directory that is none itself. */
json_t *folder_list_below(struct cluster *cl, const char *directory);
/* -XBD_ECORRUPT, unless b can be restored. */
int folder_check_chain(const struct folder *f, const struct backup *b);
/* Reads all streams of b from the disk. Damage is no error: it is noted in b and in its directory.
 */
[[nodiscard]] int folder_verify(const struct folder *f, struct backup *b);
/* Notes cl->why as the damage of b, there and in its directory. */
void folder_mark_damage(const struct folder *f, struct backup *b);
/* Has retention deleted b since folder_read? */
bool folder_has_deleted(const struct folder *f, const struct backup *b);
/* Keeps retention, on any host, from deleting b and its bases for a day. It can be repeated. */
[[nodiscard]] int folder_hold(const struct folder *f, const struct backup *b, uint32_t id);
void folder_release(const struct folder *f, const struct backup *b, uint32_t id);
/* Returns a descriptor. flags: O_RDONLY, or O_WRONLY for a new file of a begun backup. */
int folder_open_stream(const struct folder *f, const struct backup *b,
		       const struct backup_file *file, int flags);

/* Creates the folder for this volume, unless it exists. -XBD_EEXISTS: it is another volume's. */
int folder_create(const struct folder *f, const struct xbd_uuid *owner);
/* Changes the owner. The backups of each volume in `former` count as those of its heir. */
[[nodiscard]] int folder_pass_on(const struct folder *f, const struct xbd_uuid *owner,
				 const struct xbd_uuid *former, const struct xbd_uuid *heirs,
				 unsigned n);
/* Fails unless folder_create has made it, as on a mount point without its file system. */
int folder_check_owner(const struct folder *f, const struct xbd_uuid *owner);

/* The rest is for the holder of the folder's lock. */

/* Names b after the time, or later if the series requires that, and makes its directory. */
int folder_begin(const struct folder *f, struct backup *b, uint64_t now);
/* Reads the streams back, and then adds b to the folder, atomically and durably. */
[[nodiscard]] int folder_commit(const struct folder *f, const struct backup *b);
/*
 * Deletes unfinished backups and those past retention, and reads the folder again. fresh: the one
 * that was just committed, or NULL.
 */
int folder_clean(struct folder *f, struct retention r, const struct backup *fresh);

#endif
