/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files that change schedules. */
#ifndef XBD_OPS_BACKUP_SCHEDULE_EDIT_H
#define XBD_OPS_BACKUP_SCHEDULE_EDIT_H

#include "ops/backup/backup.h"

struct schedule_edit {
	struct cluster *cl;
	const struct group_names *names; /* may be NULL */
	const struct backup_request *request;
	struct meta_backup *result;
	const char *former_host, *host;

	struct meta_volumes volumes;
	struct meta_backups all;
	struct backup_volumes named;
};

/* schedule_edit.c: reads, changes and commits them. `change` returns 1 if it has changed e->all,
 * and so does this. */
int schedules_edit(const struct schedule_edit *args, int (*change)(struct schedule_edit *e));
/* Drops the volumes that were deleted, and `except`, which may be NULL. */
void schedule_keep_volumes(struct meta_backup *b, const struct meta_volumes *all,
			   const struct meta_volume *except);
/* True: that was a change. */
bool schedules_record_names(struct schedule_edit *e);
void schedules_forget_names(struct schedule_edit *e, const struct meta_volume *v);
/* 1, or an error. It moves e->all.at. */
int schedules_append(struct schedule_edit *e, const struct meta_backup *b);

/* schedule.c */
bool schedules_equal(const struct meta_backup *a, const struct meta_backup *b);
int schedule_add_volume(struct schedule_edit *e, struct meta_backup *b,
			const struct meta_volume *v);
int schedule_apply_options(struct cluster *cl, const struct backup_request *r,
			   struct meta_backup *b);

/*
 * schedule_folder.c: gives it a folder in the directory, or with NULL checks the one that it has.
 * In another folder it is a new schedule, with another ID. One without volumes gets the mark of
 * meta_backups.for_all.
 */
int schedule_prepare_folder(struct schedule_edit *e, struct meta_backup *b, const char *directory);

#endif
