/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Scheduled backups to a directory (proto/backup.md). The calls block, and fail with cl->why.
 *
 *	schedule.c   adds and removes schedules; schedule_*.c: its parts
 *	timer.c      runs those that are due, in a process for each file system
 *	run.c        writes one backup; snapshots.c: the snapshots on which the next one builds
 *	stock.c      tells the status what a folder has
 *	restore.c    creates volumes from backups; restore_plan.c: whether and where
 *	replace.c    restores into existing volumes; image.c: into a file; chain.c: what all read
 *	folder.c     reads the files; folder_write.c: changes them; manifest.c: their description
 *	series.c     sans-I/O: chains and retention; choice.c: the backups that a restore takes
 */
#ifndef XBD_OPS_BACKUP_BACKUP_H
#define XBD_OPS_BACKUP_BACKUP_H

#include "control/query/backups.h"
#include "ops/backup/folder.h"
#include "ops/snapshot/group.h"
#include "ops/volume/request.h"

#define BACKUP_CHAINS_MAX 1000u

/* 0 or NULL = unchanged, or the default for a new schedule. */
struct backup_request {
	const char *directory;
	uint32_t every_s, full_every;
	uint32_t retain, retain_s; /* at most one */
	const uint32_t *at_s;
	const uint64_t *limit;
};

/*
 * Gives the volumes one schedule, which this host runs. If some have one, the others join it.
 * 1 = that was a change.
 */
int backup_add(struct cluster *cl, const struct group_names *volumes,
	       const struct backup_request *r, struct meta_backup *out);
/* The same for each volume without a schedule of its own, also later ones. *out: their pattern. */
int backup_add_all(struct cluster *cl, const struct backup_request *r, struct meta_backup *out);
/* For the timer of the pattern's host. 1 = a volume has got a schedule. */
int backup_add_missing(struct cluster *cl, struct meta_backup pattern);
/* The schedules that were made from it stay. 1 = there was one. */
int backup_remove_pattern(struct cluster *cl);
/* The files stay. 1 = the volume had a schedule, or had lost one. */
int backup_remove(struct cluster *cl, const char *volume);
/* Removes the schedules whose volumes were all deleted, and records the names of the others. */
int backup_follow_volumes(struct cluster *cl);
int backup_rename_host(struct cluster *cl, const char *former, const char *name);
/* *out: the schedule of a volume. -XBD_ENOTFOUND: it has none. */
int backup_find_schedule(struct cluster *cl, const char *volume, struct meta_backup *out);

/* Records the result for the status. out->n is 0 if the schedule has ended meanwhile. */
int backup_run(struct cluster *cl, const struct xbd_uuid *schedule, bool is_full,
	       struct backup *out);

struct backup_result {
	int err;
	char why[CLUSTER_WHY_MAX];
	struct backup backup;
};

struct backup_timer {
	struct cluster *cl;
	bool is_full;
	void (*report)(struct backup_timer *t, const struct meta_backup *schedule,
		       const struct backup_result *r);
};

/*
 * Checks the folders of this host's schedules, and runs those that are due. It repeats that
 * every minute for as long as a run lasts.
 */
int backup_run_due(struct backup_timer *t);

/* newest: the time of the last backup that was reported as complete, or 0. */
struct backup_stock backup_take_stock(const struct series *s, uint64_t newest);
/* A broken backup stays so until the next one. */
int backup_record_stock(struct cluster *cl, const struct meta_backup *b, struct backup_stock stock);
/*
 * For any reader: tells the folder's schedule, if this cluster has one, of damage. True: the newest
 * backup of that schedule is missing. Keeps cl->why.
 */
bool backup_report_stock(const struct folder *f);

struct restore {
	struct folder *folder;
	const struct backup *backup; /* it can be restored */
	const struct backup_file *file;
	struct volume_request request; /* with the name of the new volume */
	bool may_replace, force;
	bool replaces;		     /* after backup_plan_restore: the volume exists */
	bool is_done;		     /* out */
	char undo[XBD_NAME_MAX + 1]; /* out: the snapshot of the content that was replaced */

	/* private */
	uint32_t hold; /* 0 = it has none */
	struct xbd_uuid replaced;
	char temporary[XBD_NAME_MAX + 1];
	struct lock_holder *announcement;
};

struct restores {
	struct restore *at;
	size_t n;
	int64_t renew_ms; /* private */
};

enum restore_target {
	TARGET_IS_FREE, /* or it is to be replaced */
	TARGET_IS_RESTORED,
	TARGET_WAS_WRITTEN, /* after its restore from this backup; cl->why explains */
};

/*
 * Returns enum restore_target, or an error: -XBD_EEXISTS if another volume has the name. Completes
 * the request with the placement that the volume had.
 */
int backup_plan_restore(struct cluster *cl, struct restore *r);
/* For a replacement: changes the name of a backup's volume to the one that it has now. */
int backup_follow_rename(struct cluster *cl, const struct xbd_uuid *volume,
			 char name[XBD_NAME_MAX + 1]);
/* Keeps retention from the backups, until each is restored. If that fails, they stay for a day. */
void backup_hold_all(struct cluster *cl, struct restores *all);
/* group: a part of all. Its volumes get their names only when all of them are complete. */
int backup_restore_group(struct cluster *cl, struct restores *all, struct restores group);
/* Returns err, and makes cl->why name the volume. */
int backup_blame(struct cluster *cl, const struct restore *r, int err);
/* For backup_restore_group. *is_damaged: a backup is the cause of the error. */
int backup_replace_group(struct cluster *cl, struct restores *all, struct restores group,
			 bool *is_damaged);
/* Writes a new raw image of *size bytes, with the settings' key. It needs no plan or hold. */
int backup_restore_image(struct cluster *cl, struct restore *r, const char *path, uint64_t *size);

#endif
