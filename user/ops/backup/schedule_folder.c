/* SPDX-License-Identifier: BSD-2-Clause */
/* Which folder a schedule gets. */
#include <time.h>

#include "base/guard.h"
#include "base/json_items.h"
#include "ops/backup/schedule_edit.h"
#include "ops/backup/snapshots.h"
#include "sys/io/file.h"

#define FOR_ALL_MARK ".xbd-all" /* tells the directory from an empty mount point */

static const struct backup_file *find_file(const struct backup *b, const struct xbd_uuid *snapshot)
{
	FOR_EACH (file, *b)
		if (uuid_equal(&file->snapshot, snapshot))
			return file;
	return NULL;
}

/* NULL = no backup of the folder has this snapshot. */
static const struct backup *find_source(struct folder *f, const struct xbd_uuid *snapshot)
{
	if (!folder_read(f))
		FOR_EACH (b, f->series)
			if (find_file(b, snapshot))
				return b;
	return NULL;
}

static bool has_volume(const struct meta_backup *b, const struct meta_volume *v)
{
	return meta_backups_find(&(struct meta_backups){.at = (struct meta_backup *)b, .n = 1},
				 &v->uuid);
}

/* Under the pattern for all volumes, nobody names the rest of a group. */
static bool is_partner(const struct schedule_edit *e, const struct meta_backup *b,
		       const struct backup *source, const struct meta_volume *v)
{
	FOR_EACH (file, *source)
		if (b->is_for_all && b->n < XBD_GROUP_MAX && !strcmp(file->volume, v->name))
			return backup_awaits_schedule(&e->all, &(struct meta_intents){0}, v);
	return false;
}

static int inherit_folder(struct schedule_edit *e, struct meta_backup *b, const struct folder *f,
			  const struct backup *source)
{
	struct xbd_uuid former[XBD_GROUP_MAX], heirs[XBD_GROUP_MAX], snapshot;
	unsigned n = 0;

	FOR_EACH (v, e->volumes) {
		const bool is_member = has_volume(b, v);
		const int res = is_member || is_partner(e, b, source, v)
					? backup_find_restored(e->cl, v, &snapshot)
					: 0;
		const struct backup_file *file = res > 0 ? find_file(source, &snapshot) : NULL;

		if (res < 0)
			return res;
		if (!file)
			continue;
		if (!is_member)
			b->at[b->n++] = v->uuid;
		former[n] = file->uuid;
		heirs[n++] = v->uuid;
	}
	memcpy(b->folder, f->path, sizeof(b->folder));
	return folder_pass_on(f, &b->owner, former, heirs, n);
}

static bool is_in_use(const struct schedule_edit *e, const char *folder)
{
	FOR_EACH (other, e->all)
		if (other->n && !strcmp(other->folder, folder))
			return true;
	return false;
}

/* Returns 1 if v was restored from this folder, under its name, and continues it now. */
static int try_heritage(struct schedule_edit *e, struct meta_backup *b, const struct meta_volume *v,
			const struct xbd_uuid *snapshot, const char *path)
{
	AUTO(folder) f = {.cl = e->cl};
	const struct backup_file *file;
	const struct backup *source;
	int err;

	if (strlen(path) >= sizeof(b->folder) || is_in_use(e, path))
		return 0;
	memcpy(f.path, path, strlen(path) + 1);
	source = find_source(&f, snapshot);
	file = source ? find_file(source, snapshot) : NULL;
	if (!file || strcmp(file->volume, v->name) || uuid_equal(&file->uuid, &v->uuid))
		return 0;
	if (GUARD(HEIR_SPARES_WRITER, f.series.at[f.series.n - 1].time > v->created)) {
		cluster_note(
			e->cl,
			"volume %s does not continue %s, which has got backups since the restore",
			v->name, path);
		return 0;
	}
	err = inherit_folder(e, b, &f, source);
	if (!err)
		cluster_note(e->cl,
			     "volume %s continues the backups in %s; a former schedule that still "
			     "runs fails from now on",
			     v->name, path);
	return err ?: 1;
}

/* A folder keeps its name when its volume is renamed. Returns as try_heritage. */
static int find_heritage(struct schedule_edit *e, struct meta_backup *b,
			 const struct meta_volume *v, const char *directory)
{
	json_auto_t *paths = NULL, *usual = json_sprintf("%s/%s", directory, v->name);
	struct xbd_uuid snapshot;
	int res = backup_find_restored(e->cl, v, &snapshot);

	if (res <= 0 || !usual)
		return res < 0 ? res : 0;
	res = try_heritage(e, b, v, &snapshot, json_string_value(usual));
	if (res)
		return res;
	paths = folder_list_below(e->cl, directory);
	FOR_ITEMS (path, paths)
		if (!res && !json_equal(path, usual))
			res = try_heritage(e, b, v, &snapshot, json_string_value(path));
	return res;
}

static int claim_folder(struct schedule_edit *e, const struct meta_backup *b)
{
	struct folder f = {.cl = e->cl};

	if (is_in_use(e, b->folder))
		return cluster_fail(e->cl, -XBD_EEXISTS,
				    "another schedule writes to %s: choose another directory",
				    b->folder);
	memcpy(f.path, b->folder, sizeof(b->folder));
	return folder_create(&f, &b->owner);
}

static int try_name(struct schedule_edit *e, struct meta_backup *b, const char *directory,
		    const char *name)
{
	json_auto_t *text = json_string(directory);

	if (!text || (size_t)snprintf(b->folder, sizeof(b->folder), "%s/%s", directory, name) >=
			     sizeof(b->folder))
		return cluster_fail(
			e->cl, -EINVAL,
			"--to: the path must be UTF-8, and have less than %u bytes with "
			"the volume's name",
			META_FOLDER_MAX);
	return claim_folder(e, b);
}

/* Nobody is there to rename the folder of an earlier volume when a new one gets its schedule. */
static int choose_folder(struct schedule_edit *e, struct meta_backup *b, const char *directory)
{
	const struct backup_volumes volumes = backup_find_volumes(b, &e->volumes);
	const char *name = volumes.n ? volumes.at[0]->name : FOR_ALL_MARK;
	char unique[XBD_NAME_MAX + 16];
	int res;

	b->owner = volumes.n ? volumes.at[0]->uuid : (struct xbd_uuid){0};
	b->since = (uint64_t)time(NULL);
	snprintf(unique, sizeof(unique), "%s.%.8s", name, UUID_TEXT(&b->owner));
	res = volumes.n && !*b->folder ? find_heritage(e, b, volumes.at[0], directory) : 0;
	res = res ?: try_name(e, b, directory, name);
	if (res == -XBD_EEXISTS && b->is_for_all)
		res = try_name(e, b, directory, unique);
	return res < 0 ? res : cluster_new_uuid(e->cl, &b->id);
}

/* If the folder of a schedule is missing, its file system is probably not mounted. */
int schedule_prepare_folder(struct schedule_edit *e, struct meta_backup *b, const char *directory)
{
	struct folder f = {.cl = e->cl};
	char real[PATH_MAX];

	if (directory && !realpath(directory, real))
		return FILE_FAIL(e->cl->why, -errno, "open", directory);
	if (directory && (!*b->folder || strcmp(BACKUP_DIRECTORY(b), real)))
		return choose_folder(e, b, real);
	if (!*b->folder)
		return cluster_fail(e->cl, -EDOM, "a new schedule needs --to DIRECTORY");
	memcpy(f.path, b->folder, sizeof(b->folder));
	return folder_check_owner(&f, &b->owner);
}
