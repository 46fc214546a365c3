/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/node/node.h"

#include <sys/stat.h>
#include <time.h>

#include "control/commit/commit.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"

static int count_records(struct cluster *cl, struct meta *backup, struct meta_count *n)
{
	int err = meta_count_records(backup, n);

	return err ? cluster_fail(cl, err, "%s", meta_why(backup)) : 0;
}

static bool is_of_other_cluster(struct meta *old, struct meta *snapshot)
{
	struct meta_cluster was, is;

	return !meta_cluster_get(old, &was) && !meta_cluster_get(snapshot, &is) &&
	       !uuid_equal(&was.uuid, &is.uuid);
}

static bool has_placeholder_name(const struct meta_volume *v)
{
	char placeholder[XBD_NAME_MAX + 1];

	rebuild_make_name(&v->uuid, placeholder);
	return !strcmp(placeholder, v->name);
}

/* An adoption without a backup keeps the cluster's UUID. */
static bool has_lost_names(struct meta *old, struct meta *snapshot)
{
	AUTO(meta_volumes) before = {0}, now = {0};

	(void)meta_volume_list(snapshot, &now.at, &now.n);
	FOR_EACH (v, now) {
		const struct meta_volume *was;

		if (!has_placeholder_name(v))
			continue;
		if (!before.at && meta_volume_list(old, &before.at, &before.n))
			return true;
		was = ancestry_find(before.at, before.n, &v->uuid);
		if (was && !has_placeholder_name(was))
			return true;
	}
	return false;
}

int backup_keep_former(struct cluster *cl, struct meta *snapshot, const char *path)
{
	char former[PATH_MAX], when[32] = "";
	struct meta *old = NULL;
	struct stat st;
	struct tm tm;
	int err = 0;

	if (stat(path, &st) || meta_snapshot_load(&old, path, NULL, 0))
		return 0;
	if (GUARD(BACKUP_KEEPS_FORMER,
		  is_of_other_cluster(old, snapshot) || has_lost_names(old, snapshot))) {
		(void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", gmtime_r(&st.st_mtime, &tm));
		snprintf(former, sizeof(former), "%s.former-%s", path, when);
		err = meta_snapshot_save(old, former, cl->why, sizeof(cl->why));
		if (!err)
			cluster_note(cl, "the former metadata backup is kept as %s", former);
	}
	meta_close(old);
	return err;
}

int backup_save_snapshot(struct cluster *cl, struct meta *snapshot, time_t taken, const char *path,
			 struct meta_count *n)
{
	struct meta_intent made = meta_intent_make(INTENT_BACKUP, NULL, NULL);
	int err = count_records(cl, snapshot, n) ?: backup_keep_former(cl, snapshot, path)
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
