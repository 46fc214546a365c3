/* SPDX-License-Identifier: BSD-2-Clause */
/* The schedules of backups, with their volumes and the results of their runs. */
#ifndef XBD_CONTROL_QUERY_BACKUPS_H
#define XBD_CONTROL_QUERY_BACKUPS_H

#include "control/claim.h"
#include "control/meta/backups.h"
#include "control/meta/holder.h"
#include "control/query/nodes.h"
#include "engine/health/backups.h"

#define BACKUP_TIMER "xbd-backup.timer"

/* Opens the metadata, and fills a zeroed list. */
int backups_load(struct cluster *cl, struct meta_backups *out);

/* Those of a schedule that still exist. */
struct backup_volumes {
	unsigned n;
	const struct meta_volume *at[XBD_GROUP_MAX];
};

struct backup_volumes backup_find_volumes(const struct meta_backup *b,
					  const struct meta_volumes *all);
/* Borrows from all arguments. claims: from claims_load, or NULL. It has no `volume` yet. */
struct backup_state backup_read_state(const struct meta_backup *b,
				      const struct meta_intents *intents, const json_t *claims);
/* For backup_state.present. Asks the stores only about encrypted volumes. */
struct backup_contents backup_read_contents(struct cluster *cl, const struct nodes *nodes,
					    const struct backup_volumes *volumes);
/* A host on which a run is in progress, or NULL. except may be NULL. */
const char *backup_find_runner(const struct meta_backup *b, const json_t *claims,
			       const char *except);
/* Does this host run one of the schedules? */
bool backups_run_on(const struct meta_backups *all, const char *host);
/* Should it get a schedule from all->for_all? A mirror's copy gets none until its promotion. */
bool backup_awaits_schedule(const struct meta_backups *all, const struct meta_intents *intents,
			    const struct meta_volume *v);
/* The one that has its folder. */
#define BACKUP_DIRECTORY(b) backup_name_directory(b, (char[META_FOLDER_MAX]){0})
const char *backup_name_directory(const struct meta_backup *b, char directory[META_FOLDER_MAX]);
/* It has no schedule, but the name of a volume that had one. */
bool backup_has_lost_schedule(const struct meta_backups *all, const struct meta_volume *v);
/* Shows a run as in progress, until lock_holder_free. That follows in any case. */
int backup_announce_run(struct cluster *cl, const struct meta_backup *b, const char *host,
			struct lock_holder **out);
/* Adds a text for "xbd backup list" on any host. It does not wait. */
int backup_announce_progress(struct lock_holder *h, const char *host, const char *progress);
/* Shows a restore, by the name of its temporary volume. */
int backup_announce_restore(struct cluster *cl, const char *temporary, const char *host,
			    struct lock_holder **out);
const char *backup_find_restorer(const char *temporary, const json_t *claims);
/* {UUID: {"newest", "state"}}, for each volume with a schedule. NULL = they cannot be read. */
json_t *backups_describe_volumes(struct cluster *cl, uint64_t now);
/* An element of "backups" in "xbd backup list --json". */
json_t *backup_describe(const struct meta_backup *b, const struct backup_volumes *volumes,
			const struct backup_state *state, uint64_t now);

#endif
