/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/node/node.h"

#include <time.h>

#include "control/commit/commit.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"

static int count_records(struct cluster *cl, struct meta *backup, struct meta_count *n)
{
	int err = meta_count_records(backup, n);

	return err ? cluster_fail(cl, err, "%s", meta_why(backup)) : 0;
}

int backup_save_snapshot(struct cluster *cl, struct meta *snapshot, time_t taken, const char *path,
			 struct meta_count *n)
{
	struct meta_intent made = meta_intent_make(INTENT_BACKUP, NULL, NULL);
	int err = count_records(cl, snapshot, n)
			  ?: meta_snapshot_save(snapshot, path, cl->why, sizeof(cl->why));

	made.since = (uint64_t)taken;
	if (!err && taken) /* for status; a backup needs only read access */
		(void)intent_store(cl, &made);
	return err;
}

int backup_save(struct cluster *cl, const char *path, struct meta_count *n)
{
	struct meta *backup = NULL;
	time_t taken = time(NULL);
	int err = cluster_open(cl, false);

	err = err ?: cluster_result(cl, meta_snapshot_take(cl->meta, NULL, &backup));
	err = err ?: backup_save_snapshot(cl, backup, taken, path, n);
	meta_close(backup);
	return err;
}

/* Older versions raise no revision. What they changed can be seen here for the last time. */
static void record_losses(struct cluster *cl, struct meta *backup)
{
	AUTO(meta_volumes) old = {0}, now = {0};

	if (commit_apply(&(struct commit){.cl = cl, .raises = true}))
		return;
	(void)(meta_volume_list(backup, &old.at, &old.n) ?: cluster_list_volumes(cl, &now));
	FOR_EACH (v, now) {
		const struct meta_volume *was = ancestry_find(old.at, old.n, &v->uuid);
		struct commit c = {.cl = cl};
		char placeholder[XBD_NAME_MAX + 1];

		rebuild_make_name(&v->uuid, placeholder);
		if (!was || !strcmp(was->name, v->name) || !strcmp(placeholder, v->name))
			continue;
		commit_list_rename(&c, &v->uuid, v->name);
		(void)commit_apply(&c);
	}
}

static int restore_records(struct cluster *cl, struct meta *backup, bool force)
{
	int err = meta_restore(cl->meta, backup, false, cl->why, sizeof(cl->why));

	if (err != -XBD_EEXISTS)
		return err;
	if (GUARD(RESTORE_NEEDS_FORCE, !force))
		return cluster_fail(cl, err,
				    "%s: nothing was changed; save it with \"xbd meta backup\", "
				    "then use --force to replace it",
				    cl->why);
	record_losses(cl, backup);
	return meta_restore(cl->meta, backup, true, cl->why, sizeof(cl->why));
}

int backup_restore(struct cluster *cl, const char *path, bool force, struct meta_count *n)
{
	struct meta *backup = NULL;
	int err = meta_snapshot_load(&backup, path, cl->why, sizeof(cl->why));

	err = err ?: count_records(cl, backup, n) ?: cluster_open(cl, true);
	err = err ?: restore_records(cl, backup, force);
	meta_close(backup);
	return err;
}
