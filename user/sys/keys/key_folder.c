/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/keys/key_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/minmax.h"
#include "sys/config/paths.h"
#include "sys/config/text.h"
#include "sys/io/file.h"

struct search {
	key_check_fn *check;
	void *ctx;
	struct wrapping_key key;
	bool is_denied; /* a file cannot be read */
};

static int try_file(struct search *s, const struct key_source *in, const char *name)
{
	char path[sizeof(s->key.origin)];
	const struct key_source file = {path, "", in->volume};
	struct stat st;

	if (*name == '.' || !wrapping_key_join(in, name, path, sizeof(path)))
		return -EKEYREJECTED;
	if (access(path, R_OK))
		s->is_denied |= errno == EACCES;
	else if (!stat(path, &st) && S_ISREG(st.st_mode) &&
		 !wrapping_key_load(&s->key, &file, NULL, 0))
		return s->check(s->ctx, &s->key);
	return -EKEYREJECTED;
}

static int try_files(struct search *s, const struct key_source *in)
{
	struct dirent **files = NULL;
	const int n = scandir(in->path, &files, NULL, alphasort);
	int err = -EKEYREJECTED;

	s->is_denied = n < 0 && errno == EACCES;
	for (int i = 0; i < n; i++) {
		if (err == -EKEYREJECTED)
			err = try_file(s, in, files[i]->d_name);
		free(files[i]);
	}
	free(files);
	return err;
}

int key_folder_search(struct wrapping_key *k, const struct key_source *source, key_check_fn *check,
		      void *ctx, char *why, size_t why_size)
{
	const int unloaded = wrapping_key_load(k, source, why, why_size);
	struct search s = {check, ctx};
	int err = unloaded ? -EKEYREJECTED : check(ctx, k);

	if (err == -EKEYREJECTED && wrapping_key_is_in_directory(source)) {
		err = try_files(&s, source);
		if (!err)
			*k = s.key;
		wrapping_key_wipe(&s.key);
	}
	if (err != -EKEYREJECTED)
		return err;
	if (s.is_denied && (!unloaded || unloaded == -ENOKEY))
		return text_why(
			why, why_size, -EACCES,
			"no key for volume %s among the files in %s that this user may read",
			source->volume, source->path);
	return unloaded ?: err;
}

bool key_folder_lacks(const struct key_source *s)
{
	return wrapping_key_is_in_directory(s) && !wrapping_key_has_file(s);
}

static int write_key(const struct wrapping_key *k, size_t len)
{
	struct new_file f;
	int err = file_begin(&f, AT_FDCWD, k->origin, NULL, 0600);

	if (err)
		return err;
	err = file_write_all(f.fd, k->b, len); /* a buffer would keep a copy */
	if (!err)
		return file_commit(&f, FILE_EXCLUSIVE);
	file_abort(&f);
	return err;
}

/* A file of an earlier key may still be needed for backups. */
static int add_key(struct wrapping_key *k, const struct key_source *s, char *why, size_t why_size)
{
	const size_t len = clamp_u64(k->len + 1, WRAPPING_KEY_MIN, WRAPPING_KEY_MAX);
	char uuid[XBD_UUID_TEXT], name[XBD_UUID_TEXT + 16];
	int err = -EEXIST;

	XBD_ASSERT(wrapping_key_is_in_directory(s));
	xbd_uuid_text(&s->uuid, uuid);
	memset(k->b + k->len, '\n', len - k->len);
	for (unsigned n = 0; err == -EEXIST; n++) {
		snprintf(name, sizeof(name), n ? "%s.%u" : "%s", uuid, n);
		err = wrapping_key_join(s, name, k->origin, sizeof(k->origin)) ? write_key(k, len)
									       : -ENAMETOOLONG;
	}
	return err ? file_fail(why, why_size, err, "write the key", k->origin) : 0;
}

/* Another directory that is missing is probably not mounted. */
int key_folder_generate(struct wrapping_key *k, const struct key_source *s, char *why,
			size_t why_size)
{
	uint8_t secret[WRAPPING_KEY_MIN];
	int err = xbd_random(secret, sizeof(secret));

	text_hex_format(secret, sizeof(secret), (char *)k->b);
	k->len = 2 * sizeof(secret);
	explicit_bzero(secret, sizeof(secret));
	if (!err && !strcmp(s->path, KEY_FOLDER_DEFAULT))
		err = path_make_dir(s->path);
	return err ? file_fail(why, why_size, err, "create a key in", s->path)
		   : add_key(k, s, why, why_size);
}

int key_folder_keep(struct wrapping_key *k, const struct key_source *s, char *why, size_t why_size)
{
	char start[XBD_UUID_TEXT];

	if (!wrapping_key_is_in_directory(s) || !strcmp(basename(k->origin), s->volume))
		return 0;
	snprintf(start, sizeof(start), "%.*s", XBD_UUID_TEXT - 1, basename(k->origin));
	if (!xbd_uuid_parse(start, &(struct xbd_uuid){0}))
		return 0;
	return add_key(k, s, why, why_size) ?: 1;
}
