/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The file is JSON: {"xbd-records": 1, "records": {KEY: TEXT, ...}, "crc32c": N}, the checksum over
 * all keys and texts in their order, each with its NUL.
 */
#include "control/meta/snapshot.h"

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "sys/config/json_input.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "control/meta/addresses.h"
#include "control/meta/backups.h"
#include "control/meta/clients.h"
#include "control/meta/networks.h"
#include "control/meta/private.h"
#include "control/meta/revision.h"
#include "control/meta/sites.h"

#define MAGIC "xbd-records"

/* Far more than a cluster has: each volume and node is one value. */
static const struct json_limit backup_limit = {1u << 30, 100000, "\"" MAGIC "\""};

static void snapshot_close(void *ctx)
{
	json_decref(ctx);
}

static int snapshot_get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
			size_t why_size)
{
	const char *found = json_string_value(json_object_get(ctx, key));

	if (!found)
		return text_why(why, why_size, -XBD_ENOTFOUND, "no %s in this copy", key);
	*text = strdup(found);
	*version = 1;
	return *text ? 0 : -ENOMEM;
}

static int snapshot_transact(void *ctx, struct meta_txn *t, char *why, size_t why_size)
{
	return text_why(why, why_size, -EROFS,
			"a backup or cached copy of the metadata is read-only");
}

/* The keys were inserted in sorted order. */
static int snapshot_list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size)
{
	size_t len = strlen(prefix);
	const char *key;
	json_t *text;

	json_object_foreach(ctx, key, text)
	{
		if (!strncmp(key, prefix, len) && key[len] == '/' &&
		    json_array_append_new(names, json_string(key + len + 1)))
			return -ENOMEM;
	}
	return 0;
}

static int snapshot_read_page(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg,
			      char *why, size_t why_size)
{
	const char *wanted = *c->keys++, *key;
	const bool is_kind = meta_is_kind(wanted);
	const size_t len = strlen(wanted);
	json_t *text;
	int err = 0;

	json_object_foreach(ctx, key, text)
	{
		if (!err && json_is_string(text) && !strncmp(key, wanted, len) &&
		    (is_kind ? !text_name(key + len, "name", NULL, 0) : !key[len]))
			err = found(arg, key, json_string_value(text), 1);
	}
	return err;
}

static const struct meta_backend_ops snapshot_ops = {
	.close = snapshot_close,
	.get = snapshot_get,
	.transact = snapshot_transact,
	.list = snapshot_list,
	.read_page = snapshot_read_page,
};

bool meta_is_snapshot(const struct meta *m)
{
	return m->ops == &snapshot_ops;
}

/* Takes the reference. */
static int wrap_records(struct meta **out, json_t *records, const char *place)
{
	struct meta *m = calloc(1, sizeof(*m));

	if (!m) {
		json_decref(records);
		return -ENOMEM;
	}
	m->ops = &snapshot_ops;
	m->ctx = records;
	snprintf(m->place, sizeof(m->place), "%s", place);
	*out = m;
	return 0;
}

struct taking {
	struct meta *m;
	json_t *records;
};

static int add_record(void *taking, const char *key, const char *text, uint64_t version)
{
	const struct taking *t = taking;

	if (json_object_set_new(t->records, key, json_string(text)))
		return meta_fail(t->m, -XBD_ECORRUPT, "%s/%s is not valid UTF-8", t->m->place, key);
	return 0;
}

static int take_record(struct meta *m, const char *key, void *records)
{
	uint64_t version;
	char *text;
	int err = meta_get_optional(m, key, &text, &version);

	if (text)
		err = add_record(&(struct taking){m, records}, key, text, version);
	free(text);
	return err;
}

static int take_list(struct meta *m, const char *const *keys, json_t *records)
{
	return meta_scan_keys(m, keys, add_record, &(struct taking){m, records});
}

/* Without the number, so that not every change of the cluster rewrites all cached copies. */
static int take_renames(struct meta *m, json_t *records)
{
	struct meta_revision r;
	int err = meta_revision_get(m, &r);
	char *text;

	r.at.number = 0;
	memset(r.at.stamp, 0, sizeof(r.at.stamp));
	text = meta_revision_encode(&r.at);
	err = err
		      ?: text ? add_record(&(struct taking){m, records}, META_KEY_REVISION, text, 0)
			      : -ENOMEM;
	free(text);
	return err;
}

int meta_snapshot_begin(struct meta *m, struct meta **out)
{
	json_t *records = json_object();
	int err = take_renames(m, records);

	if (!err)
		return wrap_records(out, records, m->place);
	json_decref(records);
	return err;
}

int meta_snapshot_finish(struct meta *m, struct meta *snapshot)
{
	XBD_ASSERT(meta_is_snapshot(snapshot));
	return take_list(m, (const char *[]){"node/", META_KEY_NETWORKS, META_KEY_ADDRESSES, NULL},
			 snapshot->ctx);
}

void meta_snapshot_finish_from(const struct meta *older, struct meta *snapshot)
{
	XBD_ASSERT(meta_is_snapshot(older) && meta_is_snapshot(snapshot));
	json_object_update_missing(snapshot->ctx, older->ctx);
}

/* The keys have the same order as from meta_snapshot_take, so that the files are equal. */
struct meta *meta_snapshot_add(const struct meta *common, const char *volume, const char *text)
{
	char key[META_KEY_MAX];
	struct meta *m = NULL;
	json_t *records;

	XBD_ASSERT(meta_is_snapshot(common));
	snprintf(key, sizeof(key), "volume/%s", volume);
	records = json_pack("{s:O, s:s}", META_KEY_REVISION,
			    json_object_get(common->ctx, META_KEY_REVISION), key, text);
	if (json_object_update_missing(records, common->ctx))
		json_decref(records);
	else
		(void)wrap_records(&m, records, common->place);
	return m;
}

bool meta_snapshot_equal(const struct meta *a, const struct meta *b)
{
	XBD_ASSERT(meta_is_snapshot(a) && meta_is_snapshot(b));
	return json_equal(a->ctx, b->ctx);
}

/* All at one revision: after a restore, a schedule or grant without its volume would be dropped. */
static int take_cluster(struct meta *m, json_t *records)
{
	static const char *const keys[] = {
		"volume/",	  META_KEY_REVISION, "node/", META_KEY_NETWORKS, META_KEY_SITES,
		META_KEY_CLIENTS, META_KEY_BACKUPS,  "again", "cluster",	 NULL};

	return take_list(m, keys, records);
}

/* One volume is read in an order in which its record is no older than the renames, and its nodes
 * are there. */
int meta_snapshot_take(struct meta *m, const char *volume, struct meta **out)
{
	struct meta *snapshot = NULL;
	int err = volume ? meta_snapshot_begin(m, &snapshot)
			 : wrap_records(&snapshot, json_object(), m->place);

	if (!err && volume)
		err = meta_visit(m, "volume", volume, take_record, snapshot->ctx)
			      ?: meta_snapshot_finish(m, snapshot);
	else if (!err)
		err = take_cluster(m, snapshot->ctx);
	if (err)
		meta_close(snapshot);
	else
		*out = snapshot;
	return err;
}

static uint32_t sum_records(json_t *records)
{
	uint32_t crc = 0;
	const char *key;
	json_t *text;

	json_object_foreach(records, key, text)
	{
		crc = crc32c(crc, key, strlen(key) + 1);
		if (json_is_string(text))
			crc = crc32c(crc, json_string_value(text), json_string_length(text) + 1);
	}
	return crc;
}

/* is_copy: a cached copy, in the directory of the daemons' user. */
static FILE *open_file(const char *path, bool is_copy)
{
	int fd = is_copy ? foreign_open(AT_FDCWD, path, O_RDONLY, 0)
			 : open(path, O_RDONLY | O_CLOEXEC);
	FILE *f = fd < 0 ? NULL : fdopen(fd, "r");

	if (fd >= 0 && !f)
		close(fd);
	return f;
}

static int read_file(const char *path, bool is_copy, json_t **file)
{
	FILE *f = open_file(path, is_copy);
	int err;

	*file = NULL;
	if (!f)
		return -errno;
	err = json_read_stream(f, backup_limit, JSON_REJECT_DUPLICATES, file);
	fclose(f);
	if (err && err != -EINVAL && err != -EFBIG)
		return err;
	return json_integer_value(json_object_get(*file, MAGIC)) == 1 ? 0 : -XBD_EFORMAT;
}

static int load_file(struct meta **out, const char *path, bool is_copy, char *why, size_t why_size)
{
	char reason[META_WHY_MAX];
	json_t *file;
	int err = read_file(path, is_copy, &file);
	json_t *records = json_object_get(file, "records");

	if (err == -XBD_EFORMAT)
		text_why(why, why_size, err,
			 "%s was not created by \"xbd meta backup\", or is truncated", path);
	else if (err)
		err = file_fail(why, why_size, err, "read", path);
	else if (meta_fields_strip(&meta_backup_schema, file, reason, sizeof(reason)) < 0)
		err = text_why(why, why_size, -XBD_EFORMAT, "%s: %s", path, reason);
	else if (!json_is_object(records) ||
		 json_integer_value(json_object_get(file, "crc32c")) != sum_records(records))
		err = text_why(why, why_size, -XBD_ECORRUPT,
			       "%s is corrupt: checksum mismatch; use another backup", path);
	else
		err = wrap_records(out, json_incref(records), path);
	json_decref(file);
	return err;
}

int meta_snapshot_load(struct meta **out, const char *path, char *why, size_t why_size)
{
	return load_file(out, path, false, why, why_size);
}

static bool has_secrets(const json_t *file)
{
	return json_object_get(json_object_get(file, "records"), META_KEY_CLIENTS);
}

/* The daemons read a copy that root has written. The programs of their group may, unless it has
 * secrets. */
static void give_to_directory(int fd, const char *path, bool is_secret)
{
	char dir[PATH_MAX];
	struct stat st;

	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') - path + 1), path);
	if (!stat(dir, &st) && !fchown(fd, geteuid() ? (uid_t)-1 : st.st_uid, st.st_gid))
		(void)fchmod(fd, is_secret ? 0600 : 0640);
}

/* A new backup is private. Without secrets, one that replaces another keeps the mode that its owner
 * has chosen. */
static int replace_file(const char *path, const json_t *file, bool own, const struct stat *old)
{
	char *text = json_dumps(file, JSON_INDENT(1));
	struct new_file f;
	int err = text ? file_begin(&f, AT_FDCWD, path, NULL, 0600) : -ENOMEM;

	if (!err) {
		if (own)
			give_to_directory(f.fd, path, has_secrets(file));
		else if (S_ISREG(old->st_mode) && old->st_uid == geteuid() && !has_secrets(file))
			(void)fchmod(f.fd, old->st_mode & 0666);
		fprintf(f.out, "%s\n", text);
		err = file_commit(&f, 0);
	}
	free(text);
	return err;
}

/* own: the name is xbd's, so whatever has it may go. */
static int save_file(const struct meta *snapshot, const char *path, bool own, char *why,
		     size_t why_size)
{
	json_t *old = NULL, *file = json_pack("{s:i, s:O, s:I}", MAGIC, 1, "records", snapshot->ctx,
					      "crc32c", (json_int_t)sum_records(snapshot->ctx));
	const mode_t closed = has_secrets(file) ? S_IRWXG | S_IRWXO : own ? S_IRWXO : 0;
	struct stat st = {0};
	int err = 0;

	XBD_ASSERT(meta_is_snapshot(snapshot));
	if (!lstat(path, &st) &&
	    (!S_ISREG(st.st_mode) || (st.st_size && read_file(path, own, &old))) && !own)
		err = text_why(why, why_size, -EEXIST,
			       "%s exists and is not a metadata backup: choose another file", path);
	else if ((!json_equal(old, file) || st.st_mode & closed) &&
		 (err = file ? replace_file(path, file, own, &st) : -ENOMEM))
		err = file_fail(why, why_size, err, "write", path);
	json_decref(old);
	json_decref(file);
	return err;
}

int meta_snapshot_save(const struct meta *snapshot, const char *path, char *why, size_t why_size)
{
	return save_file(snapshot, path, false, why, why_size);
}

int meta_copy_save(json_t *records, const char *path, char *why, size_t why_size)
{
	return save_file(&(struct meta){.ops = &snapshot_ops, .ctx = records}, path, true, why,
			 why_size);
}

int meta_copy_load(struct meta **out, const char *path)
{
	return load_file(out, path, true, NULL, 0);
}
