/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Metadata as files: DIR/cluster, DIR/node/NAME, DIR/volume/NAME. A file is
 *
 *   xbd-meta 1 version=N crc32c=XXXXXXXX len=N\n
 *   len bytes of text
 *
 * with the checksum over all of it, the checksum's own digits taken as zeroes. The header has one
 * spelling only, so any changed byte is noticed. A file is replaced by writing ".new", fsync,
 * rename and fsync of the directory; names that begin with a dot are not records. Writers hold a
 * lock on DIR; readers need none, since rename is atomic.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/guard.h"
#include "sys/config/paths.h"
#include "sys/config/text.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "control/meta/backend.h"
#include "control/meta/file_lock.h"

#define HEADER_FORMAT "xbd-meta 1 version=%llu crc32c=%08x len=%zu\n"
#define HEADER_MAX    80
#define LOCK_WAIT_MS  10000

struct file_meta {
	int dir; /* fd */
	bool this_place;
	json_t *locks; /* as in file_lock.h; NULL before the first */
	char place[256];
};

static int format_header(char buf[HEADER_MAX], uint64_t version, uint32_t crc, size_t len)
{
	return snprintf(buf, HEADER_MAX, HEADER_FORMAT, (unsigned long long)version, crc, len);
}

static uint32_t record_checksum(uint64_t version, const char *body, size_t len)
{
	char buf[HEADER_MAX];
	int n = format_header(buf, version, 0, len);

	return crc32c(crc32c(0, buf, (size_t)n), body, len);
}

/* Directory part of a key ("" for the top) and file part. */
static void split_key(const char *key, char dir[META_KEY_MAX], const char **name)
{
	const char *slash = strchr(key, '/');

	XBD_ASSERT(strlen(key) < META_KEY_MAX);
	*name = slash ? slash + 1 : key;
	snprintf(dir, META_KEY_MAX, "%.*s", slash ? (int)(slash - key) : 0, key);
	XBD_ASSERT(**name && **name != '.' && !strchr(*name, '/'));
}

static int file_open(void **ctx, const char *place, const struct meta_options *o, char *why,
		     size_t why_size)
{
	bool create = o->create;
	static const char *const sub[] = {"node", "volume"};
	struct file_meta *fm;
	int err;

	if (strlen(place) >= sizeof(fm->place))
		return text_why(why, why_size, -ENAMETOOLONG, "metadata path is too long");
	fm = calloc(1, sizeof(*fm));
	if (!fm)
		return -ENOMEM;
	snprintf(fm->place, sizeof(fm->place), "%s", place);
	fm->this_place = o->this_place;
	err = create ? path_make_dir(place) : 0;
	if (err) {
		errno = -err;
		goto fail;
	}
	fm->dir = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fm->dir < 0)
		goto fail;
	for (unsigned i = 0; create && i < sizeof(sub) / sizeof(sub[0]); i++) {
		if (path_make_dir_at(fm->dir, sub[i]) && errno != EEXIST) {
			close(fm->dir);
			goto fail;
		}
	}
	*ctx = fm;
	return 0;
fail:
	free(fm);
	return text_why(why, why_size, file_error(-errno), "cannot %s metadata directory %s: %s",
			create ? "create or open" : "open", place, strerror(errno));
}

static void file_close(void *ctx)
{
	struct file_meta *fm = ctx;

	while (json_object_size(fm->locks))
		file_lock_release(fm->dir, fm->locks,
				  json_object_iter_key(json_object_iter(fm->locks)));
	json_decref(fm->locks);
	close(fm->dir);
	free(fm);
}

static int lock_records(struct file_meta *fm, char *why, size_t why_size)
{
	for (int ms = 0; flock(fm->dir, LOCK_EX | LOCK_NB); ms += 20) {
		if (errno != EWOULDBLOCK && errno != EINTR)
			return file_fail(why, why_size, -errno, "lock", fm->place);
		if (ms >= LOCK_WAIT_MS)
			return text_why(why, why_size, -EAGAIN,
					"%s has been locked by another process for more than %d s",
					fm->place, LOCK_WAIT_MS / 1000);
		clock_sleep_ms(20);
	}
	return 0;
}

/* A whole file, NUL-terminated. */
static int read_all(int fd, char **out, size_t *len)
{
	struct stat st;
	size_t have = 0;
	char *buf;

	if (fstat(fd, &st))
		return -errno;
	if (!S_ISREG(st.st_mode) || st.st_size > META_RECORD_MAX)
		return -EINVAL;
	buf = malloc((size_t)st.st_size + 1);
	if (!buf)
		return -ENOMEM;
	while (have < (size_t)st.st_size) {
		ssize_t n = read(fd, buf + have, (size_t)st.st_size - have);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0) {
			free(buf);
			return n < 0 ? -errno : -EIO;
		}
		have += (size_t)n;
	}
	buf[have] = 0;
	*out = buf;
	*len = have;
	return 0;
}

/* Check a file's bytes; moves the text to their start. NULL = good, else what is wrong. */
static const char *unpack_record(char *buf, size_t len, uint64_t *version)
{
	char want[HEADER_MAX];
	unsigned long long v;
	size_t body;
	unsigned crc;
	int n;

	if (sscanf(buf, "xbd-meta 1 version=%20llu crc32c=%8x len=%9zu\n", &v, &crc, &body) != 3)
		return "its header is corrupt or has an unsupported format";
	n = format_header(want, v, crc, body);
	if (len < (size_t)n || memcmp(buf, want, (size_t)n) || !v)
		return "its header is corrupt";
	if (len != (size_t)n + body)
		return "its length is wrong";
	if (GUARD(FILE_CHECKSUM, record_checksum(v, buf + n, body) != crc) ||
	    memchr(buf + n, 0, body))
		return "checksum mismatch";
	memmove(buf, buf + n, body + 1);
	*version = v;
	return NULL;
}

static int file_get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
		    size_t why_size)
{
	struct file_meta *fm = ctx;
	int fd = openat(fm->dir, key, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), err;
	const char *wrong;
	size_t len = 0;
	char *buf = NULL;

	if (fd < 0 && errno == ENOENT)
		return text_why(why, why_size, -XBD_ENOTFOUND, "no %s in %s", key, fm->place);
	if (fd < 0)
		return text_why(why, why_size, file_error(-errno), "cannot read %s/%s: %s",
				fm->place, key, strerror(errno));
	err = read_all(fd, &buf, &len);
	close(fd);
	if (!buf)
		return text_why(why, why_size, file_error(err), "cannot read %s/%s: %s", fm->place,
				key, xbd_strerror(err));
	wrong = unpack_record(buf, len, version);
	if (wrong) {
		free(buf);
		return text_why(why, why_size, -XBD_ECORRUPT,
				"%s/%s is corrupt: %s; restore this file from a backup", fm->place,
				key, wrong);
	}
	*text = buf;
	return 0;
}

static int check_version(struct file_meta *fm, const char *key, uint64_t expected, char *why,
			 size_t why_size)
{
	uint64_t stored = 0;
	char *text = NULL;
	int err = file_get(fm, key, &text, &stored, why, why_size);

	free(text);
	if (err && err != -XBD_ENOTFOUND)
		return err;
	if (stored == expected)
		return 0;
	return expected ? -XBD_ESTALE : -XBD_EEXISTS;
}

static int write_record(int dir, const char *name, const char *text, uint64_t version,
			bool *visible)
{
	char head[HEADER_MAX];
	size_t len = strlen(text);
	int n = format_header(head, version, record_checksum(version, text, len), len);
	struct new_file f;
	int err = file_begin(&f, dir, name, ".new", 0644);

	if (err)
		return err;
	(void)fchmod(f.fd, 0644); /* whatever the umask: the service reads what root writes */
	fprintf(f.out, "%.*s%s", n, head, text);
	err = file_commit(&f, 0);
	*visible = f.visible;
	return err;
}

static int open_subdir(struct file_meta *fm, const char *dir)
{
	int fd = openat(fm->dir, *dir ? dir : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

/* *visible: readers may see the change, even if this fails. */
static int replace_file(struct file_meta *fm, const char *key, const char *text, uint64_t version,
			bool *visible)
{
	char dir[META_KEY_MAX];
	const char *name;
	int fd, err;

	split_key(key, dir, &name);
	if (!strcmp(dir, META_KIND_INTENT) && !path_make_dir_at(fm->dir, dir))
		(void)fsync(fm->dir);
	fd = open_subdir(fm, dir);
	if (fd < 0)
		return fd;
	err = text ? write_record(fd, name, text, version, visible)
		   : file_remove(fd, name, visible);
	close(fd);
	return err;
}

static int file_change(void *ctx, const char *key, const char *text, uint64_t *version, char *why,
		       size_t why_size)
{
	struct file_meta *fm = ctx;
	int err = lock_records(fm, why, why_size);
	bool visible = false;

	if (err)
		return err;
	if (!fm->this_place && GUARD(FILE_FROZEN, !faccessat(fm->dir, META_KEY_MOVED, F_OK, 0)))
		err = text_why(why, why_size, -EROFS, META_WHY_MOVED);
	else
		err = GUARD(FILE_VERSION, check_version(fm, key, *version, why, why_size));
	if (!err) {
		why[0] = 0; /* a record that is not there yet is no warning */
		err = replace_file(fm, key, text, *version + 1, &visible);
		if (err && visible)
			err = text_why(why, why_size, META_EUNSURE,
				       "%s/%s may or may not have been changed (%s): check its "
				       "file system, then repeat the command if needed",
				       fm->place, key, xbd_strerror(err));
		else if (err)
			err = text_why(why, why_size, err == -EROFS ? err : file_error(err),
				       "cannot %s %s/%s: %s", text ? "write" : "delete", fm->place,
				       key, xbd_strerror(err));
	}
	flock(fm->dir, LOCK_UN);
	*version += !err;
	return err;
}

static int is_record(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

static int file_list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	struct dirent **entry = NULL;
	int n = scandirat(fm->dir, prefix, &entry, is_record, alphasort), err = 0;

	if (n < 0 && errno != ENOENT)
		return text_why(why, why_size, file_error(-errno), "cannot read %s/%s: %s",
				fm->place, prefix, strerror(errno));
	for (int i = 0; i < n; i++) {
		if (json_array_append_new(names, json_string_nocheck(entry[i]->d_name)))
			err = -ENOMEM;
		free(entry[i]);
	}
	free(entry);
	return err;
}

static int file_lock(void *ctx, const char *name, const char *text, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	int err = 0;

	if (!fm->locks)
		fm->locks = json_object();
	if (text)
		err = file_lock_take(fm->dir, fm->locks, name, text);
	else
		file_lock_release(fm->dir, fm->locks, name);
	if (err == -EBUSY || err == -EROFS) /* callers act on these */
		return text_why(why, why_size, err, "cannot write to %s: %s", fm->place,
				strerror(-err));
	return err ? file_fail(why, why_size, err, "write to", fm->place) : 0;
}

static int file_list_locks(void *ctx, json_t *texts, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	int err = file_lock_list(fm->dir, texts);

	return err ? text_why(why, why_size, file_error(err),
			      "cannot read %s/" META_KIND_LOCK ": %s", fm->place, strerror(-err))
		   : 0;
}

static int file_renew_locks(void *ctx, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	struct stat opened, named;

	if (!json_object_size(fm->locks) ||
	    (!fstat(fm->dir, &opened) && !stat(fm->place, &named) && opened.st_ino == named.st_ino))
		return 0;
	return text_why(why, why_size, -ENOLCK, "%s was removed or replaced", fm->place);
}

const struct meta_backend_ops meta_backend_file = {
	.open = file_open,
	.close = file_close,
	.get = file_get,
	.change = file_change,
	.list = file_list,
	.lock = file_lock,
	.list_locks = file_list_locks,
	.renew_locks = file_renew_locks,
};
