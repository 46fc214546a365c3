/* SPDX-License-Identifier: BSD-2-Clause */
/* When a scheduled backup is due, and when it needs attention: see proto/backup.md. Pure. */
#ifndef XBD_HEALTH_BACKUPS_H
#define XBD_HEALTH_BACKUPS_H

#include "engine/health/finding.h"

#define RESTORING_PREFIX "restoring-" /* of a volume that a restore has not completed */

/* Times are seconds since 1970. The texts are borrowed. */
struct backup_state {
	const char *volume, *host;
	const char *runner; /* the host on which a run is in progress, or NULL */
	const char *error;  /* of the last run that has reported one, or "" */
	uint64_t since;	    /* of the schedule */
	uint64_t newest;    /* 0 = there is no backup */
	uint64_t started;   /* of the last run */
	uint64_t failures;  /* in a row, including a run in progress */
	uint32_t every_s, at_s;
};

/* utc_offset_s: of the local time. */
bool backup_is_due(const struct backup_state *b, uint64_t now, long utc_offset_s);
bool backup_is_overdue(const struct backup_state *b, uint64_t now);
/* Why the last run that has ended has failed; NULL = it has not. */
const char *backup_explain_failure(const struct backup_state *b);
/* "ok", "waiting", "running", "failed" or "overdue" */
const char *backup_state_word(const struct backup_state *b, uint64_t now);
void diagnose_backup(struct findings *l, const struct backup_state *b, uint64_t now);

#endif
