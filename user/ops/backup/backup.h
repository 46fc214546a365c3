/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Scheduled backups to a directory (proto/backup.md). The calls block, and fail with cl->why.
 *
 *	schedule.c   adds and removes schedules
 *	run.c        writes one backup; snapshots.c: the snapshots on which the next one builds
 *	restore.c    creates volumes from a backup
 *	folder.c     the files; manifest.c: their description
 *	series.c     sans-I/O: chains and retention
 */
#ifndef XBD_OPS_BACKUP_BACKUP_H
#define XBD_OPS_BACKUP_BACKUP_H

#include "control/query/backups.h"
#include "ops/backup/folder.h"
#include "ops/snapshot/group.h"
#include "ops/volume/request.h"

/* 0 or NULL = unchanged, or the default for a new schedule. */
struct backup_request {
	const char *directory;
	uint32_t every_s, full_every, retain;
	const uint32_t *at_s;
	const uint64_t *limit;
};

/*
 * Gives the volumes one schedule, which this host runs. If some have one, the others join it.
 * 1 = that was a change.
 */
int backup_add(struct cluster *cl, const struct group_names *volumes,
	       const struct backup_request *r, struct meta_backup *out);
/* The files stay. 1 = the volume had a schedule. */
int backup_remove(struct cluster *cl, const char *volume);
/* Removes the schedules whose volumes were all deleted. */
int backup_forget_deleted(struct cluster *cl);

/* *out: the schedule of a volume. -XBD_ENOTFOUND: it has none. */
int backup_find_schedule(struct cluster *cl, const char *volume, struct meta_backup *out);
/* Fills a zeroed list with the schedules that this host should run now. */
int backup_list_due(struct cluster *cl, struct meta_backups *out);
/* Records the result for the status. out->n is 0 if the schedule has ended meanwhile. */
int backup_run(struct cluster *cl, const struct xbd_uuid *schedule, bool is_full,
	       struct backup *out);

struct restore {
	const struct folder *folder;
	const struct backup *backup; /* it can be restored */
	const struct backup_file *file;
	struct volume_request request; /* with the name of the new volume */
};

/* 1: the volume was restored from this backup before. -XBD_EEXISTS: another one has the name. */
int backup_check_target(struct cluster *cl, const struct restore *r);
/* The volume gets its name only when it is complete. */
int backup_restore_volume(struct cluster *cl, const struct restore *r);

#endif
