/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Lists in a directory, which keeps no earlier revisions. A version never recurs, so two equal
 * readings in a row show the records as they were at any instant between them. The reader picks one
 * outside a commit, by taking the writers' lock for a moment.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/json_items.h"
#include "control/meta/file.h"
#include "control/meta/private.h"
#include "sys/io/lock.h"

#define READINGS_UNLOCKED 4u /* then the writers must wait, or a long list might never end */
#define READINGS_MAX	  100u
#define LOCK_WAIT_MS	  500u

struct reading {
	struct file_meta *fm;
	json_t *records;
	bool is_torn;
	char *why;
	size_t why_size;
};

static int read_record(struct reading *r, const char *key, bool is_listed)
{
	uint64_t version;
	char *text = NULL;
	int err = file_get(r->fm, key, &text, &version, r->why, r->why_size);

	if (err == -XBD_ENOTFOUND) {
		r->is_torn |= is_listed;
		return 0;
	}
	err = err ?: meta_records_add(r->records, key, text, version);
	free(text);
	return err;
}

static struct timespec find_change_time(const struct file_meta *fm, const char *kind)
{
	struct stat st;

	return fstatat(fm->dir, kind, &st, 0) ? (struct timespec){0} : st.st_ctim;
}

/* A large directory is listed by several system calls, which can miss both names of a record. */
static int read_kind(struct reading *r, const char *prefix)
{
	char kind[META_KEY_MAX], key[META_KEY_MAX];
	json_auto_t *names = json_array();
	struct timespec before, after;
	int err;

	snprintf(kind, sizeof(kind), "%.*s", (int)strlen(prefix) - 1, prefix);
	before = find_change_time(r->fm, kind);
	err = file_list(r->fm, kind, names, r->why, r->why_size);
	after = find_change_time(r->fm, kind);
	r->is_torn |= before.tv_sec != after.tv_sec || before.tv_nsec != after.tv_nsec;
	FOR_ITEMS (name, names) {
		/* An editor's backup file, for example, is no record. */
		if (err || text_name(json_string_value(name), "name", NULL, 0))
			continue;
		snprintf(key, sizeof(key), "%s%s", prefix, json_string_value(name));
		err = read_record(r, key, true);
	}
	return err;
}

static int read_keys(struct reading *r, const char *const *keys)
{
	int err = 0;

	for (; !err && *keys; keys++)
		err = meta_is_kind(*keys) ? read_kind(r, *keys) : read_record(r, *keys, false);
	return err;
}

/* True: the lock is kept. A writer that hangs delays only one list, which may show half its commit.
 */
static bool await_writer(struct file_meta *fm, struct lock *lock, bool keeps)
{
	fm->has_hung_writer = lock_take(lock, fm->has_hung_writer ? 0 : LOCK_WAIT_MS);
	if (!fm->has_hung_writer && !keeps)
		lock_release(lock);
	return !fm->has_hung_writer && keeps;
}

int file_read_page(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg, char *why,
		   size_t why_size)
{
	struct file_meta *fm = ctx;
	struct lock lock = {.fd = fm->dir};
	bool is_locked = false, is_stable = false;
	json_auto_t *last = NULL;
	int err = 0;

	for (unsigned n = 0; !err && !is_stable && n < READINGS_MAX; n++) {
		struct reading r = {fm, json_array(), .why = why, .why_size = why_size};

		if (n && !is_locked)
			is_locked = await_writer(fm, &lock, n >= READINGS_UNLOCKED);
		err = read_keys(&r, c->keys);
		is_stable = !GUARD(FILE_LIST_STABLE, r.is_torn || !json_equal(r.records, last));
		json_decref(last);
		last = r.records;
	}
	if (is_locked)
		lock_release(&lock);
	if (err)
		return err;
	if (!is_stable)
		return text_why(why, why_size, -EAGAIN,
				"%s changes too often to be listed: repeat the command", fm->place);
	why[0] = 0; /* a missing key is no warning */
	while (*c->keys)
		c->keys++;
	return meta_records_report(last, found, arg);
}
