/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Transactions in a directory. The writer holds a lock on the directory while it compares the
 * versions and replaces the files one by one. Several writes are listed in DIR/.redo first, from
 * which the next process finishes them after a crash.
 *
 * Older releases ignore that file, and may change the records before it is replayed. It is dropped
 * then, which is safe by the order of the steps. An announced transaction has no such file: its
 * intent is what all releases finish, and they check first whether it is still wanted.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "base/guard.h"
#include "base/json_text.h"
#include "sys/io/file.h"
#include "sys/io/lock.h"
#include "control/meta/file.h"

#define LOCK_WAIT_MS 10000
/*
 * [{"key": KEY, "from": VERSION, "was": CRC32C, "to": VERSION, "text": TEXT}]; a deletion has no
 * text. Older releases start each record at version 1, so the old text's checksum is compared, too.
 */
#define REDO ".redo"

static int lock_records(struct file_meta *fm, struct lock *lock, char *why, size_t why_size)
{
	int err = lock_take(lock, LOCK_WAIT_MS);

	if (err == -EWOULDBLOCK)
		return text_why(why, why_size, -EAGAIN,
				"%s has been locked by another process for more than %d s",
				fm->place, LOCK_WAIT_MS / 1000);
	return err ? file_fail(why, why_size, err, "lock", fm->place) : 0;
}

int file_check_place(const struct file_meta *fm, char *why, size_t why_size)
{
	struct stat opened, named;

	if (!fstat(fm->dir, &opened) && !stat(fm->place, &named) && opened.st_ino == named.st_ino)
		return 0;
	return text_why(why, why_size, -ENOLCK, "%s was removed or replaced", fm->place);
}

static const char *text_of(const json_t *write)
{
	return json_string_value(json_object_get(write, "text"));
}

static uint64_t version_in(const json_t *write, const char *field)
{
	return (uint64_t)json_integer_value(json_object_get(write, field));
}

static int apply_write(struct file_meta *fm, const json_t *write, bool *visible)
{
	bool is_visible = false;
	int err = file_store(fm, get_text(write, "key"), text_of(write), version_in(write, "to"),
			     &is_visible);

	*visible |= is_visible || !err;
	return err;
}

static uint32_t sum_text(const char *text)
{
	return text ? crc32c(0, text, strlen(text)) : 0;
}

enum progress { WRITE_PENDING, WRITE_DONE, WRITE_OVERTAKEN };

static int find_progress(struct file_meta *fm, const json_t *write, enum progress *out, char *why,
			 size_t why_size)
{
	uint64_t version = 0;
	char *text = NULL;
	int err = file_get(fm, get_text(write, "key"), &text, &version, why, why_size);

	*out = WRITE_OVERTAKEN;
	if (version == version_in(write, "from") &&
	    !GUARD(REDO_SAME_TEXT, sum_text(text) != version_in(write, "was")))
		*out = WRITE_PENDING;
	else if (version == version_in(write, "to") &&
		 (!text || !strcmp(text, get_text(write, "text"))))
		*out = WRITE_DONE;
	free(text);
	return err == -XBD_ENOTFOUND ? 0 : err;
}

/* *done: how many writes were applied; 0 also if the rest must not be. */
static int count_done(struct file_meta *fm, const json_t *writes, size_t *done, char *why,
		      size_t why_size)
{
	*done = 0;
	for (size_t i = 0; i < json_array_size(writes); i++) {
		enum progress p;
		int err = find_progress(fm, json_array_get(writes, i), &p, why, why_size);

		if (err)
			return err;
		if (p == WRITE_DONE && *done == i) {
			++*done;
		} else if (GUARD(REDO_NOT_OVERTAKEN, p != WRITE_PENDING)) {
			*done = 0;
			break;
		}
	}
	return 0;
}

/* A transaction of which nothing is visible has not happened. */
static int replay(struct file_meta *fm, char *why, size_t why_size)
{
	json_auto_t *writes = NULL;
	bool visible = false;
	uint64_t version;
	char *text = NULL;
	size_t done = 0;
	int err = file_get(fm, REDO, &text, &version, why, why_size);

	if (err == -XBD_ENOTFOUND)
		return 0;
	writes = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	err = err ?: count_done(fm, writes, &done, why, why_size);
	if (err && err != -XBD_ECORRUPT)
		return err;
	if (err || GUARD(REDO_BEGUN, !done))
		done = json_array_size(writes);
	for (err = 0; !err && done < json_array_size(writes); done++)
		err = apply_write(fm, json_array_get(writes, done), &visible);
	err = err ?: file_remove(fm->dir, REDO, &visible);
	if (!err)
		return 0;
	return text_why(why, why_size, err == -EROFS ? err : file_error(err),
			"cannot finish an interrupted change in %s: %s", fm->place,
			xbd_strerror(err));
}

void file_recover(struct file_meta *fm)
{
	struct lock lock = {.fd = fm->dir};
	char why[META_WHY_MAX];

	if (faccessat(fm->dir, REDO, F_OK, 0) || lock_try(&lock))
		return;
	(void)replay(fm, why, sizeof(why));
	lock_release(&lock);
}

/* sums: of the stored texts, by step. */
static int check_conditions(struct file_meta *fm, struct meta_txn *t, uint32_t *sums, char *why,
			    size_t why_size)
{
	bool has_conflict = false;

	if (!fm->this_place && GUARD(FILE_FROZEN, !faccessat(fm->dir, META_KEY_MOVED, F_OK, 0)))
		return text_why(why, why_size, -EROFS, META_WHY_MOVED);
	if (t->lock && GUARD(FILE_LOCK_HELD, !json_object_get(fm->locks, t->lock) ||
						     file_check_place(fm, why, why_size)))
		return text_why(why, why_size, -ENOLCK, "%s was removed or replaced", fm->place);
	for (struct meta_step *s = t->at; s < t->at + t->n; s++) {
		uint64_t stored = 0;
		char *text = NULL;
		int err = file_get(fm, s->key, &text, &stored, why, why_size);

		sums[s - t->at] = sum_text(text);
		free(text);
		if (err && err != -XBD_ENOTFOUND)
			return err;
		s->has_conflict = GUARD(FILE_VERSION, stored != s->version);
		has_conflict |= s->has_conflict;
	}
	why[0] = 0; /* a record that is not there yet is no warning */
	return has_conflict ? -XBD_ESTALE : 0;
}

/* A new record starts at a random version, so that it does not pass for a deleted one. */
static uint64_t choose_version(uint64_t old)
{
	uint32_t random = 0;

	if (!old)
		(void)GUARD(FILE_NEW_VERSION, xbd_random(&random, sizeof(random)));
	return old + random + 1;
}

static json_t *pack_write(const char *key, uint64_t from, uint64_t to, const char *text)
{
	return json_pack("{s:s, s:I, s:I, s:o*}", "key", key, "from", (json_int_t)from, "to",
			 (json_int_t)to, "text", text ? json_string_nocheck(text) : NULL);
}

/* Sets the new versions. */
static int list_writes(struct meta_txn *t, const uint32_t *sums, json_t *writes, bool *is_announced)
{
	json_t *end = NULL;
	bool failed = false;

	for (struct meta_step *s = t->at; s < t->at + t->n; s++) {
		uint64_t to = s->text ? choose_version(s->version) : 0;
		json_t *write;

		if (s->action == META_EXPECT)
			continue;
		write = pack_write(s->key, s->version, to, s->text);
		failed |= json_object_set_new(write, "was", json_integer(sums[s - t->at])) ||
			  (s->text && !text_of(write));
		if (s->action == META_ANNOUNCE) {
			*is_announced = true;
			end = pack_write(s->key, to, 0, NULL);
			failed |= json_array_insert_new(writes, 0, write) != 0;
		} else {
			failed |= json_array_append_new(writes, write) != 0;
		}
		s->version = to;
	}
	if (*is_announced)
		failed |= json_array_append_new(writes, end) != 0;
	return failed ? -ENOMEM : 0;
}

static int write_redo(struct file_meta *fm, const json_t *writes)
{
	char *text = json_dumps(writes, JSON_COMPACT);
	int err = text ? file_store(fm, REDO, text, 1, &(bool){false}) : -ENOMEM;

	free(text);
	return err;
}

static int explain_failure(struct file_meta *fm, const json_t *write, int err, bool visible,
			   char *why, size_t why_size)
{
	const char *key = get_text(write, "key");

	if (visible)
		return text_why(why, why_size, META_EUNSURE,
				"%s/%s may or may not have been changed (%s): check its file "
				"system, then repeat the command if needed",
				fm->place, key, xbd_strerror(err));
	return text_why(why, why_size, err == -EROFS ? err : file_error(err), "cannot %s %s/%s: %s",
			text_of(write) ? "write" : "delete", fm->place, key, xbd_strerror(err));
}

static int apply_steps(struct file_meta *fm, struct meta_txn *t, const uint32_t *sums, char *why,
		       size_t why_size)
{
	json_auto_t *writes = json_array();
	bool is_announced = false, visible = false, has_redo;
	size_t i = 0;
	int err = list_writes(t, sums, writes, &is_announced);

	if (err)
		return text_why(why, why_size, err, "out of memory");
	has_redo = !is_announced && GUARD(FILE_REDO, json_array_size(writes) > 1);
	if (has_redo)
		err = write_redo(fm, writes);
	if (err == -ENOSPC || err == -EDQUOT) /* a deletion may make room, and the order is safe */
		err = 0;
	for (; !err && i < json_array_size(writes); i += !err)
		err = apply_write(fm, json_array_get(writes, i), &visible);
	if (has_redo && !(err && visible)) /* if it stays, its replay changes nothing */
		(void)file_remove(fm->dir, REDO, &(bool){false});
	return err ? explain_failure(fm, json_array_get(writes, i), err, visible, why, why_size)
		   : 0;
}

static bool has_writes(const struct meta_txn *t)
{
	for (unsigned i = 0; i < t->n; i++)
		if (t->at[i].action != META_EXPECT)
			return true;
	return false;
}

/* A mere check reads like any reader, and does not wait for a writer that hangs. */
int file_transact(void *ctx, struct meta_txn *t, char *why, size_t why_size)
{
	uint32_t sums[META_STEPS_MAX] = {0};
	struct file_meta *fm = ctx;
	struct lock lock = {.fd = fm->dir};
	int err;

	if (!has_writes(t)) {
		file_recover(fm);
		return check_conditions(fm, t, sums, why, why_size);
	}
	if ((err = lock_records(fm, &lock, why, why_size)))
		return err;
	err = replay(fm, why, why_size) ?: check_conditions(fm, t, sums, why, why_size);
	err = err ?: apply_steps(fm, t, sums, why, why_size);
	lock_release(&lock);
	return err;
}
