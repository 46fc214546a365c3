/* SPDX-License-Identifier: BSD-2-Clause */
/* Creates a folder, adds backups to it, and deletes them. */
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "ops/backup/folder_private.h"
#include "ops/backup/manifest.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define SKEW_S 3600u

static int sync_directory(const struct folder *f, const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = fd < 0 ? -errno : file_sync(fd);

	if (fd >= 0)
		close(fd);
	return err ? FILE_FAIL(f->cl->why, err, "write", path) : 0;
}

int folder_create(const struct folder *f, const struct xbd_uuid *owner)
{
	json_auto_t *o = json_pack("{s:s}", "volume", UUID_TEXT(owner));
	AUTO(entries) list = {0};
	int err;

	if (mkdir(f->path, 0700) && errno != EEXIST)
		return folder_fail(f, "create", f->path);
	err = folder_check_owner(f, owner);
	if (err != -ENOENT)
		return err;
	err = folder_list(f, f->path, &list);
	FOR_EACH (e, list)
		if (GUARD(FOLDER_NOT_ADOPTED,
			  folder_has_suffix((*e)->d_name, ""))) /* retention would delete it */
			return cluster_fail(f->cl, -XBD_EEXISTS,
					    "%s has backups of an unknown volume: rename that "
					    "folder, or choose another directory",
					    f->path);
	err = err ?: folder_save_json(f, PATH(f, OWNER_FILE), o);
	return err ?: sync_directory(f, PATH(f, ".."));
}

int folder_pass_on(const struct folder *f, const struct xbd_uuid *owner,
		   const struct xbd_uuid *former, const struct xbd_uuid *heirs, unsigned n)
{
	json_auto_t *old = NULL, *o = json_pack("{s:s, s:{}}", "volume", UUID_TEXT(owner), "heirs");
	json_t *map = json_object_get(o, "heirs"), *heir;
	int err = folder_load_json(f, PATH(f, OWNER_FILE), &old);
	const char *key;

	(void)json_object_update(map, json_object_get(old, "heirs"));
	for (unsigned i = 0; i < n; i++) {
		json_object_foreach(map, key, heir)
		{
			if (!strcmp(json_string_value(heir) ?: "", UUID_TEXT(&former[i])))
				(void)json_string_set(heir, UUID_TEXT(&heirs[i]));
		}
		json_object_set_new(map, UUID_TEXT(&former[i]), json_string(UUID_TEXT(&heirs[i])));
		(void)json_object_del(map, UUID_TEXT(&heirs[i]));
	}
	return err ?: folder_save_json(f, PATH(f, OWNER_FILE), o);
}

/* Once its directory exists, a later run removes that. Until then this one may have hung. */
static int check_newest(const struct folder *f, const struct backup *b)
{
	AUTO(entries) list = {0};
	const int err = folder_list(f, f->path, &list);

	FOR_EACH (e, list)
		if (folder_has_suffix((*e)->d_name, "") && strcmp((*e)->d_name, b->name) >= 0)
			return cluster_fail(f->cl, -ERR_LOCKED,
					    "another process has just written a backup to %s",
					    f->path);
	return err;
}

int folder_begin(const struct folder *f, struct backup *b, uint64_t now)
{
	uint64_t newest = 0;
	struct tm tm;
	time_t time;

	if (f->series.n) /* the names order the series, also after the clock was set back */
		(void)folder_parse_name(f->series.at[f->series.n - 1].name, &newest);
	time = (time_t)max_u64(now, newest + 1);
	if (newest > now + SKEW_S)
		cluster_note(f->cl,
			     "%s has a backup from the future, so the new one is named after that: "
			     "check the clock",
			     f->path);
	if (!gmtime_r(&time, &tm) || !strftime(b->name, sizeof(b->name), NAME_FORMAT, &tm))
		return cluster_fail(f->cl, -ERANGE, "the time is out of range: check the clock");
	if (mkdir(PATH(f, "%s" UNFINISHED, b->name), 0700))
		return folder_fail(f, "write to", f->path);
	return GUARD(BACKUP_IS_NEWEST, check_newest(f, b));
}

static int move_backup(const struct folder *f, const char *from, const char *to)
{
	int err = file_move(from, to);

	return err ? FILE_FAIL(f->cl->why, err, "rename", from) : 0;
}

int folder_commit(const struct folder *f, const struct backup *b)
{
	json_auto_t *manifest = manifest_encode(b);
	int err = 0;

	FOR_EACH (file, *b)
		err = err
			      ?: GUARD(BACKUP_READ_BACK,
				       folder_verify_stream(f, STREAM_PATH(f, b, UNFINISHED, file),
							    file));
	err = err
		      ?: folder_save_json(f, PATH(f, "%s" UNFINISHED "/" MANIFEST_FILE, b->name),
					  manifest);
	return err ?: move_backup(f, PATH(f, "%s" UNFINISHED, b->name), PATH(f, "%s", b->name));
}

/* File servers add directories of their own, such as @eaDir. */
static int remove_directory(const struct folder *f, const char *path)
{
	foreign_remove_tree(path);
	return rmdir(path) && errno != ENOENT ? folder_fail(f, "delete", path) : 0;
}

/* A hold may have arrived just before the rename. */
static int settle_unfinished(const struct folder *f, const char *name)
{
	if (!GUARD(RETENTION_LOOKS_AGAIN, folder_is_held(f, name)))
		return remove_directory(f, PATH(f, "%s", name));
	return move_backup(f, PATH(f, "%s", name),
			   PATH(f, "%.*s", (int)BACKUP_NAME_BYTES - 1, name));
}

static int settle_all_unfinished(const struct folder *f)
{
	AUTO(entries) list = {0};
	int err = folder_list(f, f->path, &list);

	FOR_EACH (e, list)
		if (folder_has_suffix((*e)->d_name, UNFINISHED))
			err = settle_unfinished(f, (*e)->d_name) ?: err;
	return err;
}

static void find_holds(struct folder *f, struct retention r)
{
	for (size_t i = f->series.n; i--;) {
		struct backup *b = &f->series.at[i];

		b->is_held = series_is_expired(&f->series, b, r) && folder_is_held(f, b->name);
	}
}

static bool has_expired(const struct series *s, struct retention r)
{
	FOR_EACH (b, *s)
		if (series_is_expired(s, b, r))
			return true;
	return false;
}

/* Nothing is deleted on the strength of file sizes alone. */
static int verify_newest_chain(struct folder *f, struct retention r, const struct backup *fresh)
{
	for (size_t i = f->series.n; i-- && has_expired(&f->series, r);) {
		struct backup *b = &f->series.at[i];
		int err;

		if (*b->base || *b->damage)
			continue;
		err = fresh && !strcmp(b->name, fresh->name) ? 0 : folder_verify(f, b);
		if (err || !*b->damage)
			return err;
	}
	return 0;
}

/* The newest go first, so that those that remain after a crash can be restored. */
static int retire_expired(struct folder *f, struct retention r)
{
	for (size_t i = f->series.n; i--;) {
		struct backup *b = &f->series.at[i];
		char retired[sizeof(b->name) + sizeof(UNFINISHED)];
		int err;

		if (!series_is_expired(&f->series, b, r))
			continue;
		snprintf(retired, sizeof(retired), "%s" UNFINISHED, b->name);
		err = move_backup(f, PATH(f, "%s", b->name), PATH(f, "%s", retired));
		if (err)
			return err;
		b->is_held = GUARD(RETENTION_LOOKS_AGAIN, folder_is_held(f, retired));
	}
	return 0;
}

int folder_clean(struct folder *f, struct retention r, const struct backup *fresh)
{
	struct failure left;
	int err;

	(void)settle_all_unfinished(f); /* a held backup must return before its bases are judged */
	err = folder_read(f);
	if (err)
		return err;
	find_holds(f, r);
	err = GUARD(RETENTION_VERIFIES, verify_newest_chain(f, r, fresh)) ?: retire_expired(f, r);
	if (err)
		return err;
	FOR_EACH (b, f->series)
		if (b->is_held && fresh)
			cluster_note(f->cl,
				     "backup %s is kept for a restore that began within a day",
				     PATH(f, "%s", b->name));
	err = settle_all_unfinished(f);
	/* What cannot be deleted must not stop new backups. */
	left = cluster_save_failure(f->cl, fresh ? err : 0);
	return folder_read(f) ?: cluster_restore_failure(f->cl, &left);
}
