/* SPDX-License-Identifier: BSD-2-Clause */
#include <time.h>

#include "base/guard.h"
#include "base/json_text.h"
#include "control/commit/events.h"
#include "control/query/ancestry.h"
#include "control/query/mirrors.h"
#include "ops/backup/backup.h"
#include "ops/backup/snapshots.h"
#include "ops/snapshot_limits.h"
#include "sys/io/file.h"

#define DEFAULT_EVERY_S	   86400u
#define DEFAULT_FULL_EVERY 7u
#define DEFAULT_RETAIN	   2u
#define NAMES_MAX	   (2 * META_BACKUPS_MAX)

struct edit {
	struct cluster *cl;
	const struct group_names *names; /* may be NULL */
	const struct backup_request *request;
	struct meta_backup *result;
	const char *former_host, *host;

	struct meta_volumes volumes;
	struct meta_backups all;
	struct backup_volumes named;
};

static void edit_free(struct edit *e)
{
	meta_volumes_free(&e->volumes);
	meta_backups_free(&e->all);
}

static int find_named(struct edit *e, const char *name)
{
	FOR_EACH (v, e->volumes) {
		if (strcmp(v->name, name))
			continue;
		e->named.at[e->named.n++] = v;
		return ancestry_check_visible(e->cl, v);
	}
	return cluster_fail(e->cl, -XBD_ENOTFOUND, "no volume %s: see \"xbd volume list\"", name);
}

static void keep_volumes(struct meta_backup *b, const struct meta_volumes *all,
			 const struct meta_volume *except)
{
	const struct backup_volumes existing = backup_find_volumes(b, all);

	b->n = 0;
	FOR_EACH (v, existing)
		if (*v != except)
			b->at[b->n++] = (*v)->uuid;
}

/* The schedules are read first, so that a volume that is missing was deleted, and is not new. */
static int load_edit(struct edit *e)
{
	int err = backups_load(e->cl, &e->all) ?: cluster_list_volumes(e->cl, &e->volumes);

	for (unsigned i = 0; !err && e->names && i < e->names->n; i++)
		err = find_named(e, e->names->at[i]);
	FOR_EACH (b, e->all)
		keep_volumes(b, &e->volumes, NULL);
	return err;
}

/* True: that was a change. Beyond the limit, the oldest names are forgotten. */
static bool record_names(struct edit *e)
{
	json_t *names = e->all.names;
	bool has_changed = false;

	FOR_EACH (b, e->all) {
		const struct backup_volumes volumes = backup_find_volumes(b, &e->volumes);

		FOR_EACH (v, volumes) {
			const char *name = (*v)->name, *uuid = UUID_TEXT(&(*v)->uuid);

			if (!strcmp(get_text(names, name), uuid))
				continue;
			(void)json_object_del(names, name);
			has_changed |= !json_object_set_new(names, name, json_string(uuid));
		}
	}
	while (json_object_size(names) > NAMES_MAX + e->volumes.n)
		(void)json_object_del(names, json_object_iter_key(json_object_iter(names)));
	return has_changed;
}

static bool is_name_in_use(const struct edit *e, const char *name)
{
	FOR_EACH (v, e->volumes)
		if (!strcmp(v->name, name))
			return true;
	return false;
}

/* A volume that has taken a former name of v keeps its warning. */
static void forget_names(struct edit *e, const struct meta_volume *v)
{
	const char *name;
	json_t *uuid;
	void *next;

	json_object_foreach_safe(e->all.names, next, name, uuid)
	{
		if (!strcmp(name, v->name) ||
		    (!strcmp(json_string_value(uuid) ?: "", UUID_TEXT(&v->uuid)) &&
		     !GUARD(SUCCESSOR_KEEPS_WARNING, is_name_in_use(e, name))))
			(void)json_object_del(e->all.names, name);
	}
}

/* It raises the revision, so that a restore of older metadata cannot end backups unnoticed. */
static int store_edit(struct edit *e)
{
	struct commit c = {.cl = e->cl, .raises = true};
	char *text;
	int err = cluster_result(e->cl, meta_backups_encode(e->cl->meta, &e->all, &text));

	if (!err) {
		commit_put_text(&c, META_KEY_BACKUPS, text, e->all.version);
		err = commit_apply(&c);
	}
	free(text);
	FOR_EACH (b, e->all)
		if (!err && !b->n)
			(void)intent_remove(e->cl, INTENT_RUNS, &b->id); /* a leftover is ignored */
	return err;
}

/* change returns 1 if it has changed e->all, and so does this. */
static int run_edit(const struct edit *args, int (*change)(struct edit *e))
{
	for (int tries = 1;; tries++) {
		AUTO(edit) e = *args;
		int res = load_edit(&e) ?: change(&e);

		if (res <= 0)
			return res;
		(void)record_names(&e);
		res = store_edit(&e);
		if ((res != -XBD_ESTALE && res != -XBD_EEXISTS) || tries == CLUSTER_PUT_TRIES)
			return res ?: 1;
	}
}

static int find_common_schedule(struct edit *e, struct meta_backup **out)
{
	const struct meta_volume *first = NULL;

	FOR_EACH (v, e->named) {
		struct meta_backup *b = meta_backups_find(&e->all, &(*v)->uuid);

		if (b && first && b != *out)
			return cluster_fail(
				e->cl, -XBD_EEXISTS,
				"volumes %s and %s have different schedules: add --each, "
				"or run \"xbd backup remove %s\" first",
				first->name, (*v)->name, (*v)->name);
		if (b) {
			first = *v;
			*out = b;
		}
	}
	return 0;
}

static int add_volume(struct edit *e, struct meta_backup *b, const struct meta_volume *v)
{
	const struct meta_backups only = {.at = b, .n = 1};
	struct xbd_book_mirror m = {0};

	XBD_ASSERT(v);
	if (meta_backups_find(&only, &v->uuid))
		return 0;
	if (b->n == XBD_GROUP_MAX)
		return cluster_fail(e->cl, -E2BIG, "a group can have at most %u volumes",
				    XBD_GROUP_MAX);
	b->at[b->n++] = v->uuid;
	if (!mirror_read(e->cl, v, &m) && xbd_mirror_is_copy(&m))
		return cluster_fail(
			e->cl, -EMEDIUMTYPE,
			"volume %s is the copy of a mirror: back it up at the primary site",
			v->name);
	return limits_check_shards(e->cl, v);
}

static bool is_in_directory(const char *folder, const char *directory)
{
	const size_t len = strlen(directory);

	return !strncmp(folder, directory, len) && strrchr(folder, '/') == folder + len;
}

/* In another folder it is a new schedule, which has no backup yet. */
static int choose_folder(struct edit *e, struct meta_backup *b)
{
	const struct meta_volume *first = ancestry_find(e->volumes.at, e->volumes.n, &b->at[0]);
	const char *given = e->request->directory;
	char directory[PATH_MAX];
	json_auto_t *text = NULL;

	XBD_ASSERT(first);
	if (!realpath(given, directory))
		return FILE_FAIL(e->cl->why, -errno, "open", given);
	if (is_in_directory(b->folder, directory))
		return 0;
	text = json_string(directory);
	if (!text || (size_t)snprintf(b->folder, sizeof(b->folder), "%s/%s", directory,
				      first->name) >= sizeof(b->folder))
		return cluster_fail(
			e->cl, -EINVAL,
			"--to: the path must be UTF-8, and have less than %u bytes with "
			"the volume's name",
			META_FOLDER_MAX);
	FOR_EACH (other, e->all)
		if (other->n && !strcmp(other->folder, b->folder))
			return cluster_fail(
				e->cl, -XBD_EEXISTS,
				"another schedule writes to %s: choose another directory",
				b->folder);
	b->owner = first->uuid;
	b->since = (uint64_t)time(NULL);
	return cluster_new_uuid(e->cl, &b->id);
}

/* If the folder of a schedule is missing, its file system is probably not mounted. */
static int prepare_folder(struct edit *e, struct meta_backup *b)
{
	const struct xbd_uuid before = b->id;
	struct folder f = {.cl = e->cl};
	int err = e->request->directory ? choose_folder(e, b) : 0;

	if (err)
		return err;
	if (!*b->folder)
		return cluster_fail(e->cl, -EDOM, "a new schedule needs --to DIRECTORY");
	memcpy(f.path, b->folder, sizeof(b->folder));
	return uuid_equal(&before, &b->id) ? folder_check_owner(&f, &b->owner)
					   : folder_create(&f, &b->owner);
}

static int apply_options(struct cluster *cl, const struct backup_request *r, struct meta_backup *b)
{
	b->every_s = r->every_s ?: b->every_s ?: DEFAULT_EVERY_S;
	b->full_every = r->full_every ?: b->full_every ?: DEFAULT_FULL_EVERY;
	b->retain = r->retain ?: b->retain ?: DEFAULT_RETAIN;
	b->at_s = r->at_s ? *r->at_s : b->at_s;
	b->limit = r->limit ? *r->limit : b->limit;
	event_name_host(cl->conf, b->host);
	b->retain_s = r->retain ? 0 : r->retain_s ?: b->retain_s;
	if (!b->retain_s)
		return 0;
	if (r->retain_s && r->retain_s < b->every_s)
		return cluster_fail(cl, -EDOM, RETAIN_TOO_SHORT);
	b->retain = series_count_chains(b->retain_s, b->full_every, b->every_s);
	if (b->retain <= BACKUP_CHAINS_MAX)
		return 0;
	return cluster_fail(cl, -EDOM,
			    "--retain: that time takes more than %u chains: raise --full-every",
			    BACKUP_CHAINS_MAX);
}

static bool is_same_schedule(const struct meta_backup *a, const struct meta_backup *b)
{
	return uuid_equal(&a->id, &b->id) && a->n == b->n && !strcmp(a->host, b->host) &&
	       a->every_s == b->every_s && a->at_s == b->at_s && a->full_every == b->full_every &&
	       a->retain == b->retain && a->retain_s == b->retain_s && a->limit == b->limit;
}

static int append_schedule(struct edit *e, const struct meta_backup *b)
{
	struct meta_backup *grown;

	if (e->all.n == META_BACKUPS_MAX)
		return cluster_fail(e->cl, -E2BIG,
				    "a cluster can have %u backup schedules: use groups",
				    META_BACKUPS_MAX);
	grown = reallocarray(e->all.at, e->all.n + 1, sizeof(*grown));
	if (!grown)
		return cluster_fail_memory(e->cl);
	e->all.at = grown;
	grown[e->all.n++] = *b;
	return 1;
}

static int add_schedule(struct edit *e)
{
	struct meta_backup *old = NULL, *b = e->result;
	int err = find_common_schedule(e, &old);

	*b = old ? *old : (struct meta_backup){0};
	FOR_EACH (v, e->named)
		err = err ?: add_volume(e, b, *v);
	err = err ?: apply_options(e->cl, e->request, b) ?: prepare_folder(e, b);
	if (err || (old && is_same_schedule(old, b)))
		return err;
	if (old && uuid_equal(&old->id, &b->id)) {
		*old = *b;
		return 1;
	}
	if (old)
		old->n = 0;
	return append_schedule(e, b);
}

int backup_add(struct cluster *cl, const struct group_names *volumes,
	       const struct backup_request *r, struct meta_backup *out)
{
	XBD_ASSERT(volumes->n);
	return run_edit(&(struct edit){cl, volumes, r, out}, add_schedule);
}

static int remove_volume(struct edit *e)
{
	const struct meta_volume *v = e->named.at[0];
	struct meta_backup *b = meta_backups_find(&e->all, &v->uuid);
	const bool has_changed = b || backup_has_lost_schedule(&e->all, v);

	if (b)
		keep_volumes(b, &e->volumes, v);
	forget_names(e, v);
	return has_changed;
}

int backup_remove(struct cluster *cl, const char *volume)
{
	struct group_names names = {.n = 1};
	int res;

	snprintf(names.at[0], sizeof(names.at[0]), "%s", volume);
	res = run_edit(&(struct edit){cl, &names}, remove_volume);
	if (res >= 0 && backup_drop_snapshots(cl, volume, NULL) < 0)
		cluster_note(cl, "repeat the command to delete the last backup's snapshot: %s",
			     cl->why);
	return res;
}

static int follow_volumes(struct edit *e)
{
	FOR_EACH (b, e->all)
		if (!b->n)
			return 1;
	return record_names(e);
}

int backup_follow_volumes(struct cluster *cl)
{
	int res = run_edit(&(struct edit){cl}, follow_volumes);

	return res < 0 ? res : 0;
}

static int rename_host(struct edit *e)
{
	bool has_changed = false;

	FOR_EACH (b, e->all)
		if (!strcmp(b->host, e->former_host)) {
			snprintf(b->host, sizeof(b->host), "%s", e->host);
			has_changed = true;
		}
	return has_changed;
}

int backup_rename_host(struct cluster *cl, const char *former, const char *name)
{
	int res = run_edit(&(struct edit){cl, .former_host = former, .host = name}, rename_host);

	return res < 0 ? res : 0;
}

int backup_find_schedule(struct cluster *cl, const char *volume, struct meta_backup *out)
{
	AUTO(meta_backups) all = {0};
	AUTO(meta_volume) v = {0};
	int err = cluster_get_volume(cl, volume, &v) ?: backups_load(cl, &all);
	const struct meta_backup *b = meta_backups_find(&all, &v.uuid);

	if (err)
		return err;
	if (!b)
		return cluster_fail(
			cl, -XBD_ENOTFOUND,
			"volume %s has no schedule: run \"xbd backup add %s --to DIRECTORY\"",
			volume, volume);
	*out = *b;
	return 0;
}
