/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One record of the directory backend. Its file is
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
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/guard.h"
#include "control/meta/events.h"
#include "sys/config/paths.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "control/meta/clients.h"
#include "control/meta/file.h"

#define HEADER_FORMAT "xbd-meta 1 version=%llu crc32c=%08x len=%zu\n"
#define HEADER_MAX    80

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
	XBD_ASSERT(**name && !strchr(*name, '/'));
}

/* A whole file, NUL-terminated. */
static int read_all(int fd, char **out, size_t *len)
{
	struct stat st;
	size_t have = 0;
	char *buf;

	if (fstat(fd, &st))
		return -errno;
	if (st.st_size > META_RECORD_MAX)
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

static int is_record(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

int file_list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size)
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

int file_get(void *ctx, const char *key, char **text, uint64_t *version, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	int fd = foreign_open(fm->dir, key, O_RDONLY, 0), err;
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

struct file_owner file_find_daemons(void)
{
	struct passwd entry, *daemons = NULL;
	char texts[4096];

	if (getpwnam_r("xbd", &entry, texts, sizeof(texts), &daemons) || !daemons)
		return (struct file_owner){(uid_t)-1, (gid_t)-1};
	return (struct file_owner){daemons->pw_uid, daemons->pw_gid};
}

/* Whatever the umask: the daemons read what root writes. Secrets are as private as the key. */
static void set_access(int fd, bool has_secrets)
{
	if (has_secrets && !geteuid()) {
		const struct file_owner daemons = file_find_daemons();

		if (daemons.uid != (uid_t)-1 && fchown(fd, daemons.uid, daemons.gid))
			return;
	}
	(void)fchmod(fd, has_secrets ? 0600 : 0644);
}

static int write_record(int dir, const char *name, const char *text, uint64_t version,
			bool has_secrets, bool *visible)
{
	char head[HEADER_MAX];
	size_t len = strlen(text);
	int n = format_header(head, version, record_checksum(version, text, len), len);
	struct new_file f;
	int err = file_begin(&f, dir, name, ".new", 0600);

	if (err)
		return err;
	set_access(f.fd, has_secrets);
	fprintf(f.out, "%.*s%s", n, head, text);
	err = file_commit(&f, 0);
	*visible = f.visible;
	return err;
}

static int open_subdir(struct file_meta *fm, const char *dir)
{
	int fd = openat(fm->dir, *dir ? dir : ".", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int file_store(struct file_meta *fm, const char *key, const char *text, uint64_t version,
	       bool *visible)
{
	char dir[META_KEY_MAX];
	const char *name;
	int fd, err;

	split_key(key, dir, &name);
	if ((!strcmp(dir, META_KIND_INTENT) || !strcmp(dir, META_KIND_EVENT)) &&
	    !path_make_dir_at(fm->dir, dir))
		(void)fsync(fm->dir);
	fd = open_subdir(fm, dir);
	if (fd < 0)
		return fd;
	err = text ? write_record(fd, name, text, version, !strcmp(key, META_KEY_CLIENTS), visible)
		   : file_remove(fd, name, visible);
	close(fd);
	return err;
}
