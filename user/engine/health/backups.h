/* SPDX-License-Identifier: BSD-2-Clause */
/* When a scheduled backup is due, and when it needs attention: see proto/backup.md. Pure. */
#ifndef XBD_HEALTH_BACKUPS_H
#define XBD_HEALTH_BACKUPS_H

#include "engine/health/finding.h"

#define RESTORING_PREFIX "restoring-" /* of a volume that a restore has not completed */
#define RESTORING_RANDOM 8u	      /* characters at the end of its name */

#define BACKUP_SNAPSHOT_PREFIX "xbd-backup-"
#define UNDO_SNAPSHOT_PREFIX   "xbd-undo-"

/* Was the snapshot of this name taken for a backup? */
bool backup_owns_snapshot(const char *name);
/* ... or before a restore or a rollback? Both kinds are deleted when space is short. */
bool undo_owns_snapshot(const char *name);

/* Digests of a schedule's volumes, and of the changes of their keys. 0 = not known. */
struct backup_contents {
	uint32_t members, keys;
};

/* What was last seen in the folder. The numbers are stored. */
struct backup_stock {
	uint32_t damaged; /* backups that cannot be restored */
	bool is_broken;	  /* the newest one is among them, or missing, since the last run */
	enum backup_access { FOLDER_PRESENT, FOLDER_MISSING, FOLDER_HUNG } access;
};

/* Times are seconds since 1970. The texts are borrowed. */
struct backup_state {
	const char *volume, *host, *folder;
	const char *runner;   /* the host on which a run is in progress, or NULL */
	const char *progress; /* of that run, or "" */
	const char *error;    /* of the last run that has reported one, or "" */
	uint64_t since;	      /* of the schedule */
	uint64_t newest;      /* 0 = there is no backup */
	uint64_t started;     /* of the last run */
	uint64_t failures;    /* in a row, including a run in progress */
	uint32_t every_s, at_s;
	struct backup_contents saved, present; /* of the newest backup, and of the volumes */
	struct backup_stock stock;
};

/* The offsets of the local time from UTC, in seconds. */
struct backup_offsets {
	long newest, now;
};

/* It is too soon after a failure. */
bool backup_backs_off(const struct backup_state *b, uint64_t now);
bool backup_is_due(const struct backup_state *b, uint64_t now, struct backup_offsets offsets);
bool backup_is_overdue(const struct backup_state *b, uint64_t now);
/* Why the last run that has ended has failed, or its backup is of no use; NULL = neither. */
const char *backup_explain_failure(const struct backup_state *b);
/* "ok", "waiting", "running", "failed" or "overdue" */
const char *backup_state_word(const struct backup_state *b, uint64_t now);
void diagnose_backup(struct findings *l, const struct backup_state *b, uint64_t now);

#endif
