/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/folder.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/json_text.h"
#include "base/minmax.h"
#include "ops/backup/manifest.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define SKEW_S	       3600u
#define JSON_BYTES_MAX 65536u
#define OWNER_FILE     "xbd-backups.json"
#define MANIFEST_FILE  "backup.json"
#define DAMAGE_FILE    "damaged.json"
#define STREAM_SUFFIX  ".xbd"
#define UNFINISHED     ".unfinished" /* the suffix of a backup that is written or deleted */
#define NAME_FORMAT    "%Y-%m-%dT%H%M%SZ"

struct path {
	char text[PATH_MAX];
};

/* These live until the end of the statement's block. */
#define PATH(f, ...) (join_path(&(struct path){0}, f, __VA_ARGS__))
#define STREAM_PATH(f, b, state, file)                                                             \
	PATH(f, "%s%s/%s" STREAM_SUFFIX, (b)->name, state, (file)->volume)

__attribute__((format(printf, 3, 4))) static const char *
join_path(struct path *p, const struct folder *f, const char *fmt, ...)
{
	const size_t len = (size_t)snprintf(p->text, sizeof(p->text), "%s/", f->path);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(p->text + len, sizeof(p->text) - len, fmt, ap);
	va_end(ap);
	return p->text;
}

static int fail_file(const struct folder *f, const char *verb, const char *path)
{
	return FILE_FAIL(f->cl->why, -errno, verb, path);
}

/* Returns what follows the time in a directory's name, or NULL. time may be NULL. */
static const char *parse_name(const char *name, uint64_t *time)
{
	struct tm tm = {0};
	const char *rest = strptime(name, NAME_FORMAT, &tm);

	if (!rest || rest - name != BACKUP_NAME_BYTES - 1)
		return NULL;
	if (time)
		*time = (uint64_t)timegm(&tm);
	return rest;
}

static bool has_suffix(const char *name, const char *suffix)
{
	const char *rest = parse_name(name, NULL);

	return rest && !strcmp(rest, suffix);
}

struct entries {
	struct dirent **at;
	size_t n;
};

static void entries_free(struct entries *list)
{
	FOR_EACH (e, *list)
		free(*e);
	free(list->at);
}

static int list_entries(const struct folder *f, const char *path, struct entries *out)
{
	int n = scandir(path, &out->at, NULL, alphasort);

	out->n = n < 0 ? 0 : (size_t)n;
	return n < 0 ? fail_file(f, "read", path) : 0;
}

static void note_damage(struct backup *b, const char *text)
{
	snprintf(b->damage, sizeof(b->damage), "%.*s", (int)sizeof(b->damage) - 1, text);
}

static int load_json(const struct folder *f, const char *path, json_t **out)
{
	char *text = foreign_read(path, JSON_BYTES_MAX);

	if (!text)
		return fail_file(f, "read", path);
	*out = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	free(text);
	return 0;
}

static int save_json(const struct folder *f, const char *path, const json_t *o)
{
	struct new_file file;
	int err = o ? file_begin(&file, AT_FDCWD, path, NULL, 0600) : -ENOMEM;

	if (!err) {
		(void)json_dumpf(o, file.out, JSON_INDENT(1)); /* the commit reports an error */
		(void)fputc('\n', file.out);
		err = file_commit(&file, 0);
	}
	return err ? FILE_FAIL(f->cl->why, err, "write", path) : 0;
}

static int check_size(const struct folder *f, const char *path, uint64_t bytes)
{
	struct stat st;

	if (stat(path, &st))
		return fail_file(f, "read", path);
	if ((uint64_t)st.st_size == bytes)
		return 0;
	return cluster_fail(f->cl, -XBD_ECORRUPT, "%s has %lld bytes instead of %" PRIu64, path,
			    (long long)st.st_size, bytes);
}

static void read_backup(const struct folder *f, struct backup *b)
{
	json_auto_t *manifest = NULL, *mark = NULL;
	int err = load_json(f, PATH(f, "%s/" MANIFEST_FILE, b->name), &manifest);

	if (!err)
		manifest_decode(manifest, b);
	FOR_EACH (file, *b)
		err = err ?: check_size(f, STREAM_PATH(f, b, "", file), file->bytes);
	if (err)
		note_damage(b, f->cl->why);
	if (*b->damage || load_json(f, PATH(f, "%s/" DAMAGE_FILE, b->name), &mark))
		return;
	b->is_marked = true;
	note_damage(b, json_string_value(json_object_get(mark, "cause")) ?: "it is damaged");
}

void folder_free(struct folder *f)
{
	free(f->series.at);
	f->series = (struct series){0};
	f->named = NULL;
}

int folder_read(struct folder *f)
{
	AUTO(entries) list = {0};
	int err = list_entries(f, f->path, &list);

	folder_free(f);
	if (err)
		return err;
	f->series.at = calloc(list.n + 1, sizeof(*f->series.at));
	if (!f->series.at)
		return cluster_fail_memory(f->cl);
	FOR_EACH (e, list) {
		struct backup *b = &f->series.at[f->series.n];

		if (!has_suffix((*e)->d_name, ""))
			continue;
		memcpy(b->name, (*e)->d_name, sizeof(b->name));
		read_backup(f, b);
		f->series.n++;
	}
	return 0;
}

int folder_find(struct folder *f, const char *path)
{
	char real[PATH_MAX], *last;
	bool names_backup;
	int err;

	if (!realpath(path, real))
		return fail_file(f, "open", path);
	last = strrchr(real, '/');
	names_backup = has_suffix(last + 1, "");
	if (names_backup)
		*last = 0;
	if (strlen(real) >= sizeof(f->path))
		return FILE_FAIL(f->cl->why, -ENAMETOOLONG, "open", path);
	memcpy(f->path, real, strlen(real) + 1);
	err = folder_read(f);
	FOR_EACH (b, f->series)
		if (names_backup && !strcmp(b->name, last + 1))
			f->named = b;
	if (err || (names_backup ? f->named != NULL : f->series.n != 0))
		return err;
	return cluster_fail(f->cl, -ENOENT,
			    "%s has no backups: name the folder of a volume, such as DIR/vol0, or "
			    "one backup in it",
			    path);
}

int folder_check_chain(const struct folder *f, const struct backup *b)
{
	const struct backup *start = series_find_start(&f->series, b);

	if (series_can_restore(&f->series, b))
		return 0;
	if (!*start->damage)
		return cluster_fail(f->cl, -XBD_ECORRUPT, "it needs backup %s, which is missing",
				    start->base);
	if (start == b)
		return cluster_fail(f->cl, -XBD_ECORRUPT, "%s", b->damage);
	return cluster_fail(f->cl, -XBD_ECORRUPT, "it needs backup %s: %s", start->name,
			    start->damage);
}

int folder_open_stream(const struct folder *f, const struct backup *b,
		       const struct backup_file *file, int flags)
{
	const bool is_new = flags == O_WRONLY;
	const char *path = STREAM_PATH(f, b, is_new ? UNFINISHED : "", file);
	int fd = open(path, flags | O_CLOEXEC | (is_new ? O_CREAT | O_EXCL : 0), 0600);

	return fd < 0 ? fail_file(f, is_new ? "create" : "open", path) : fd;
}

static int verify_stream(const struct folder *f, const char *path, const struct backup_file *file)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), err;
	struct stream s = {0};

	if (fd < 0)
		return fail_file(f, "open", path);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* else the cache would be checked */
	err = stream_verify(f->cl, fd, &s);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	close(fd);
	if (err)
		return cluster_fail(f->cl, err, "%s: %s", path, f->cl->why);
	if (s.header.start || !uuid_equal(&s.header.snapshot, &file->snapshot))
		return cluster_fail(f->cl, -XBD_ECORRUPT, "%s is the stream of another backup",
				    path);
	return 0;
}

/* The mark makes the next run begin a new chain. A read-only folder gets none. */
int folder_verify(const struct folder *f, struct backup *b)
{
	json_auto_t *mark = NULL;
	int err = 0;

	if (*b->damage && !b->is_marked)
		return 0;
	FOR_EACH (file, *b)
		err = err ?: verify_stream(f, STREAM_PATH(f, b, "", file), file);
	if (err == -EINTR || err == -ENOMEM)
		return err;
	note_damage(b, err ? f->cl->why : "");
	mark = json_pack("{s:o?}", "cause", json_string(b->damage));
	if (err)
		(void)save_json(f, PATH(f, "%s/" DAMAGE_FILE, b->name), mark);
	else if (b->is_marked)
		(void)unlink(PATH(f, "%s/" DAMAGE_FILE, b->name));
	b->is_marked = false;
	return 0;
}

static int sync_directory(const struct folder *f, const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = fd < 0 ? -errno : file_sync(fd);

	if (fd >= 0)
		close(fd);
	return err ? FILE_FAIL(f->cl->why, err, "write", path) : 0;
}

int folder_check_owner(const struct folder *f, const struct xbd_uuid *owner)
{
	json_auto_t *o = NULL;
	int err = load_json(f, PATH(f, OWNER_FILE), &o);

	if (err == -ENOENT)
		return cluster_fail(
			f->cl, err,
			"%s is missing: mount its file system, or if the folder is lost, "
			"remove the schedule and add it again",
			PATH(f, OWNER_FILE));
	if (err || !strcmp(get_text(o, "volume"), UUID_TEXT(owner)))
		return err;
	return cluster_fail(
		f->cl, -XBD_EEXISTS,
		"%s has the backups of another volume of this name: move that folder out of "
		"its directory, or choose another one",
		f->path);
}

int folder_create(const struct folder *f, const struct xbd_uuid *owner)
{
	json_auto_t *o = json_pack("{s:s}", "volume", UUID_TEXT(owner));
	AUTO(entries) list = {0};
	int err;

	if (mkdir(f->path, 0700) && errno != EEXIST)
		return fail_file(f, "create", f->path);
	err = folder_check_owner(f, owner);
	if (err != -ENOENT)
		return err;
	err = list_entries(f, f->path, &list);
	FOR_EACH (e, list)
		if (has_suffix((*e)->d_name, "")) /* retention would delete it */
			return cluster_fail(
				f->cl, -XBD_EEXISTS,
				"%s has backups of an unknown volume: move that folder out of its "
				"directory, or choose another one",
				f->path);
	return err ?: save_json(f, PATH(f, OWNER_FILE), o) ?: sync_directory(f, PATH(f, ".."));
}

int folder_begin(const struct folder *f, struct backup *b, uint64_t now)
{
	uint64_t newest = 0;
	struct tm tm;
	time_t time;

	if (f->series.n) /* the names order the series, also after the clock was set back */
		(void)parse_name(f->series.at[f->series.n - 1].name, &newest);
	time = (time_t)max_u64(now, newest + 1);
	if (newest > now + SKEW_S)
		cluster_note(f->cl,
			     "%s has a backup from the future, so the new one is named after that: "
			     "check the clock",
			     f->path);
	if (!gmtime_r(&time, &tm) || !strftime(b->name, sizeof(b->name), NAME_FORMAT, &tm))
		return cluster_fail(f->cl, -ERANGE, "the time is out of range: check the clock");
	if (mkdir(PATH(f, "%s" UNFINISHED, b->name), 0700))
		return fail_file(f, "write to", f->path);
	return 0;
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
		err = err ?: verify_stream(f, STREAM_PATH(f, b, UNFINISHED, file), file);
	err = err ?: save_json(f, PATH(f, "%s" UNFINISHED "/" MANIFEST_FILE, b->name), manifest);
	return err ?: move_backup(f, PATH(f, "%s" UNFINISHED, b->name), PATH(f, "%s", b->name));
}

/* Root must not follow a link that a user of the file server has placed. */
static int remove_directory(const struct folder *f, const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), err;
	AUTO(entries) list = {0};

	if (fd < 0)
		return fail_file(f, "delete", path);
	err = list_entries(f, path, &list);
	FOR_EACH (e, list)
		(void)unlinkat(fd, (*e)->d_name, 0); /* rmdir reports what remains */
	close(fd);
	return err || !rmdir(path) ? err : fail_file(f, "delete", path);
}

static int remove_unfinished(const struct folder *f)
{
	AUTO(entries) list = {0};
	int err = list_entries(f, f->path, &list);

	FOR_EACH (e, list)
		if (has_suffix((*e)->d_name, UNFINISHED))
			err = remove_directory(f, PATH(f, "%s", (*e)->d_name)) ?: err;
	return err;
}

static bool has_expired(const struct series *s, uint32_t retain)
{
	FOR_EACH (b, *s)
		if (series_is_expired(s, b, retain))
			return true;
	return false;
}

/* Nothing is deleted on the strength of file sizes alone. */
static int verify_newest_chain(struct folder *f, uint32_t retain, const struct backup *fresh)
{
	for (size_t i = f->series.n; i-- && has_expired(&f->series, retain);) {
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

int folder_clean(struct folder *f, uint32_t retain, const struct backup *fresh)
{
	int err = folder_read(f) ?: verify_newest_chain(f, retain, fresh);

	/* The newest go first, so that those that remain after a crash can be restored. */
	for (size_t i = f->series.n; !err && i--;) {
		const struct backup *b = &f->series.at[i];

		if (series_is_expired(&f->series, b, retain))
			err = move_backup(f, PATH(f, "%s", b->name),
					  PATH(f, "%s" UNFINISHED, b->name));
	}
	err = err ?: folder_read(f);
	if (err)
		return err;
	err = remove_unfinished(f);
	return fresh ? err : 0; /* what cannot be deleted must not stop new backups */
}
