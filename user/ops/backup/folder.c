/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/folder_private.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/json_text.h"
#include "ops/backup/manifest.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define JSON_BYTES_MAX 65536u
#define DAMAGE_FILE    "damaged.json"
#define HOLD_PREFIX    "reading-"
#define HOLD_S	       86400

const char *folder_join(struct path *p, const struct folder *f, const char *fmt, ...)
{
	const size_t len = (size_t)snprintf(p->text, sizeof(p->text), "%s/", f->path);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(p->text + len, sizeof(p->text) - len, fmt, ap);
	va_end(ap);
	return p->text;
}

int folder_fail(const struct folder *f, const char *verb, const char *path)
{
	return FILE_FAIL(f->cl->why, -errno, verb, path);
}

const char *folder_parse_name(const char *name, uint64_t *time)
{
	struct tm tm = {0};
	const char *rest = strptime(name, NAME_FORMAT, &tm);

	if (!rest || rest - name != BACKUP_NAME_BYTES - 1)
		return NULL;
	if (time)
		*time = (uint64_t)timegm(&tm);
	return rest;
}

bool folder_has_suffix(const char *name, const char *suffix)
{
	const char *rest = folder_parse_name(name, NULL);

	return rest && !strcmp(rest, suffix);
}

int folder_list(const struct folder *f, const char *path, struct entries *out)
{
	int n = scandir(path, &out->at, NULL, alphasort);

	out->n = n < 0 ? 0 : (size_t)n;
	return n < 0 ? folder_fail(f, "read", path) : 0;
}

static void note_damage(struct backup *b, const char *text)
{
	snprintf(b->damage, sizeof(b->damage), "%.*s", (int)sizeof(b->damage) - 1, text);
}

int folder_load_json(const struct folder *f, const char *path, json_t **out)
{
	char *text = foreign_read(path, JSON_BYTES_MAX);

	if (!text)
		return folder_fail(f, "read", path);
	*out = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	free(text);
	return 0;
}

int folder_save_json(const struct folder *f, const char *path, const json_t *o)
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
		return folder_fail(f, "read", path);
	if ((uint64_t)st.st_size == bytes)
		return 0;
	return cluster_fail(f->cl, -XBD_ECORRUPT, "%s has %lld bytes instead of %" PRIu64, path,
			    (long long)st.st_size, bytes);
}

static void read_backup(const struct folder *f, const json_t *heirs, struct backup *b)
{
	json_auto_t *manifest = NULL, *mark = NULL;
	int err = folder_load_json(f, PATH(f, "%s/" MANIFEST_FILE, b->name), &manifest);

	if (!err)
		manifest_decode(manifest, b);
	FOR_EACH (file, *b)
		file->is_inherited = GUARD(
			HEIR_HAS_BACKUPS,
			!xbd_uuid_parse(get_text(heirs, UUID_TEXT(&file->uuid)), &file->uuid));
	FOR_EACH (file, *b)
		if (!f->only || !strcmp(f->only, file->volume))
			err = err ?: check_size(f, STREAM_PATH(f, b, "", file), file->bytes);
	if (err)
		note_damage(b, f->cl->why);
	if (*b->damage || (f->only && b->n > 1) ||
	    folder_load_json(f, PATH(f, "%s/" DAMAGE_FILE, b->name), &mark))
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
	json_auto_t *owner = NULL;
	int err = folder_list(f, f->path, &list);

	folder_free(f);
	if (err)
		return err;
	(void)folder_load_json(f, PATH(f, OWNER_FILE), &owner); /* a restore can do without it */
	f->series.at = calloc(list.n + 1, sizeof(*f->series.at));
	if (!f->series.at)
		return cluster_fail_memory(f->cl);
	FOR_EACH (e, list) {
		struct backup *b = &f->series.at[f->series.n];

		if (!folder_has_suffix((*e)->d_name, ""))
			continue;
		memcpy(b->name, (*e)->d_name, sizeof(b->name));
		(void)folder_parse_name(b->name, &b->time); /* unless its manifest can be read */
		read_backup(f, json_object_get(owner, "heirs"), b);
		f->series.n++;
	}
	return 0;
}

/* File systems and file servers make these, and may deny access to them. */
static bool is_system_folder(const char *name)
{
	return strchr("#@.$", *name) || !strcmp(name, "lost+found") ||
	       !strcmp(name, "System Volume Information");
}

int folder_find(struct folder *f, const char *path)
{
	char real[PATH_MAX], *last;
	bool names_backup;
	int err;

	if (!realpath(path, real))
		return folder_fail(f, "open", path);
	last = strrchr(real, '/');
	names_backup = folder_has_suffix(last + 1, "");
	if (names_backup)
		*last = 0;
	if (strlen(real) >= sizeof(f->path))
		return FILE_FAIL(f->cl->why, -ENAMETOOLONG, "open", path);
	memcpy(f->path, real, strlen(real) + 1);
	err = folder_read(f);
	FOR_EACH (b, f->series)
		if (!strcmp(b->name, last + 1))
			f->named = b;
	if (!err && (names_backup ? f->named != NULL : f->series.n != 0))
		return 0;
	f->is_foreign = !names_backup && access(PATH(f, OWNER_FILE), F_OK) &&
			(errno == ENOENT || errno == ENOTDIR || is_system_folder(last + 1));
	if (err)
		return err;
	return cluster_fail(f->cl, -ENOENT,
			    "%s has no backups: name the folder of a volume, such as DIR/vol0, or "
			    "one backup in it, which must keep its name",
			    path);
}

static bool has_backups(const struct folder *f, const char *name)
{
	AUTO(entries) list = {0};

	/* One that cannot be read is reported by its reader. */
	if (folder_list(f, PATH(f, "%s", name), &list))
		return !access(PATH(f, "%s/", name), F_OK);
	FOR_EACH (e, list)
		if (folder_has_suffix((*e)->d_name, ""))
			return true;
	return false;
}

json_t *folder_list_below(struct cluster *cl, const char *directory)
{
	AUTO(folder) f = {.cl = cl};
	AUTO(entries) list = {0};
	json_t *paths = json_array();

	if (folder_find(&f, directory) && f.is_foreign)
		(void)folder_list(&f, f.path, &list);
	FOR_EACH (e, list)
		if (!is_system_folder((*e)->d_name) && has_backups(&f, (*e)->d_name))
			json_array_append_new(paths,
					      json_string_nocheck(PATH(&f, "%s", (*e)->d_name)));
	return paths;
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

	return fd < 0 ? folder_fail(f, is_new ? "create" : "open", path) : fd;
}

int folder_verify_stream(const struct folder *f, const char *path, const struct backup_file *file)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), err;
	struct stream s = {0};

	if (fd < 0)
		return folder_fail(f, "open", path);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* else the cache would be checked */
	err = stream_verify(f->cl, fd, &s);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	close(fd);
	if (err)
		return cluster_fail(f->cl, err, "%s: %s", path, f->cl->why);
	if (GUARD(VERIFY_OWN_STREAM,
		  s.header.start || !uuid_equal(&s.header.snapshot, &file->snapshot)))
		return cluster_fail(f->cl, -XBD_ECORRUPT, "%s is the stream of another backup",
				    path);
	return 0;
}

/* The mark makes the next run begin a new chain. A read-only folder gets none. */
void folder_mark_damage(const struct folder *f, struct backup *b)
{
	const struct failure cause = cluster_save_failure(f->cl, 0);
	json_auto_t *mark = NULL;

	note_damage(b, cause.why);
	b->is_marked = false;
	mark = json_pack("{s:o?}", "cause", json_string(b->damage));
	(void)GUARD(DAMAGE_IS_MARKED,
		    folder_save_json(f, PATH(f, "%s/" DAMAGE_FILE, b->name), mark));
	cluster_restore_failure(f->cl, &cause);
}

int folder_verify(const struct folder *f, struct backup *b)
{
	int err = 0;

	if (*b->damage && !b->is_marked)
		return 0;
	FOR_EACH (file, *b)
		err = err ?: folder_verify_stream(f, STREAM_PATH(f, b, "", file), file);
	if (err == -EINTR || err == -ENOMEM)
		return err;
	if (err) {
		folder_mark_damage(f, b);
	} else if (b->is_marked) {
		(void)unlink(PATH(f, "%s/" DAMAGE_FILE, b->name));
		b->is_marked = false;
		*b->damage = 0;
	}
	return 0;
}

bool folder_has_deleted(const struct folder *f, const struct backup *b)
{
	return access(PATH(f, "%s", b->name), F_OK) && errno == ENOENT &&
	       !access(PATH(f, OWNER_FILE), F_OK);
}

#define HOLD_PATH(f, b, id) PATH(f, "%s/" HOLD_PREFIX "%08x", (b)->name, id)

/* The file server sets the time of the file, so the reader's clock does not matter. */
int folder_hold(const struct folder *f, const struct backup *b, uint32_t id)
{
	const char *path = HOLD_PATH(f, b, id);
	struct new_file file;
	int err = file_begin(&file, AT_FDCWD, path, NULL, 0600) ?: file_commit(&file, 0);

	return err ? FILE_FAIL(f->cl->why, err, "write", path) : 0;
}

void folder_release(const struct folder *f, const struct backup *b, uint32_t id)
{
	(void)unlink(HOLD_PATH(f, b, id));
}

bool folder_is_held(const struct folder *f, const char *directory)
{
	AUTO(entries) list = {0};
	struct stat st;

	(void)folder_list(f, PATH(f, "%s", directory), &list);
	FOR_EACH (e, list)
		if (!strncmp((*e)->d_name, HOLD_PREFIX, strlen(HOLD_PREFIX)) &&
		    !stat(PATH(f, "%s/%s", directory, (*e)->d_name), &st) &&
		    llabs(time(NULL) - st.st_mtime) < HOLD_S)
			return true;
	return false;
}

int folder_check_owner(const struct folder *f, const struct xbd_uuid *owner)
{
	json_auto_t *o = NULL;
	int err = folder_load_json(f, PATH(f, OWNER_FILE), &o);

	if (err == -ENOENT)
		return cluster_fail(
			f->cl, err,
			"%s is missing: mount its file system, or if the folder is lost, "
			"remove the schedule and add it again",
			PATH(f, OWNER_FILE));
	if (err || !GUARD(FOLDER_OF_SCHEDULE, strcmp(get_text(o, "volume"), UUID_TEXT(owner))))
		return err;
	return cluster_fail(f->cl, -XBD_EEXISTS,
			    "%s has the backups of another volume of this name: rename that "
			    "folder, or choose another directory",
			    f->path);
}
