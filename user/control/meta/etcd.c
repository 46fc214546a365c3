/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Metadata in etcd, below etcd.prefix: cluster, node/NAME, volume/NAME. A value is
 *
 *   xbd-meta 1 write=ID crc32c=XXXXXXXX len=N\n
 *   the text, if it is not longer than PART_BYTES
 *
 * and its version the revision that changed it last. ID is random for each transaction: by it a
 * writer that had to ask a second member knows whether the first has done it.
 *
 * etcd takes no more than 1.5 MiB at once, so a longer text is put first, in pieces under
 * part/KEY/ID/NUMBER. It counts from the transaction on that puts the first line and deletes all
 * other pieces of this key. Every transaction also writes the key "changed", or "changed/relay" if
 * it is for relay/VOLUME. Agents and older exports watch these, and so ignore intents and events.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "base/json_items.h"
#include "base/minmax.h"
#include "control/meta/etcd_record.h"
#include "control/meta/lock.h"

/* As they were at `revision`: a writer may have replaced them since. One that is missing or of
 * another length stays zeroes, which the checksum finds. */
static int read_parts(struct etcd *e, const char *key, const struct header *h, uint64_t revision,
		      char *text)
{
	for (size_t at = 0, len; at < h->len; at += PART_BYTES) {
		json_t *answer;
		char *part;
		int err = read_key(e, name_part(key, h->id, at).text, revision, &answer);

		if (err)
			return err;
		part = etcd_unpack_bytes(json_object_get(first_pair(answer), "value"), &len);
		if (part && len == part_length(h, at))
			memcpy(text + at, part, len);
		free(part);
		json_decref(answer);
	}
	return 0;
}

static int unpack_record(struct etcd *e, const char *key, const json_t *pair, uint64_t revision,
			 char **out)
{
	struct header h;
	char *text = unpack_value(pair, &h);
	int err = 0;

	if (text && h.len > PART_BYTES) {
		free(text);
		text = calloc(1, h.len + 1);
		err = text ? read_parts(e, key, &h, revision, text) : -ENOMEM;
	}
	if (!err && (!text || strlen(text) != h.len || crc32c(0, text, h.len) != h.crc))
		err = text_why(e->why, e->why_size, -XBD_ECORRUPT,
			       "the key %s%s in etcd is corrupt, or was not written by xbd; "
			       "restore it from a backup",
			       e->prefix, key);
	if (err)
		free(text);
	else
		*out = text;
	return err;
}

static int etcd_get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
		    size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	json_t *answer;
	int err = read_key(e, key, 0, &answer);

	if (err)
		return err;
	etcd_keep_locks(e);
	if (first_pair(answer))
		err = unpack_record(e, key, first_pair(answer), revision_of(answer), text);
	else
		err = text_why(why, why_size, -XBD_ENOTFOUND, "no %s%s in etcd", e->prefix, key);
	if (!err)
		*version = version_of(first_pair(answer));
	json_decref(answer);
	return err;
}

static int etcd_list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	json_t *request = pack_range(e, prefix), *answer, *pairs;
	size_t skip = strlen(e->prefix) + strlen(prefix) + 1, len;
	int err;

	json_object_set_new(request, "keys_only", json_true());
	err = call_etcd(e, "kv/range", request, &answer);
	pairs = json_object_get(answer, "kvs");
	for (size_t i = 0; !err && i < json_array_size(pairs); i++) {
		char *key =
			etcd_unpack_bytes(json_object_get(json_array_get(pairs, i), "key"), &len);

		if (!key || len < skip ||
		    json_array_append_new(names, json_string_nocheck(key + skip)))
			err = -ENOMEM;
		free(key);
	}
	json_decref(answer);
	return err;
}

static int scan_pair(struct etcd *e, const char *key, const json_t *pair, uint64_t revision,
		     meta_found_fn *found, void *arg)
{
	char *text = NULL;
	int err;

	if (strchr(key, '/') && text_name(strchr(key, '/') + 1, "name", NULL, 0))
		return 0;
	err = unpack_record(e, key, pair, revision, &text);
	if (!err)
		err = found(arg, key, text, version_of(pair));
	free(text);
	return err;
}

/* Records are mostly small. If a large page fails, it may have been too long for a reply. */
static int read_range(struct etcd *e, json_t *request, size_t *limit, json_t **answer)
{
	int err;

	for (;; *limit = SCAN_KEYS) {
		if (json_object_set_new(request, "limit", etcd_pack_number(*limit)))
			return -ENOMEM;
		err = call_etcd(e, "kv/range", json_incref(request), answer);
		if (err != META_EUNREACHABLE || *limit == SCAN_KEYS)
			break;
	}
	if (json_is_true(json_object_get(*answer, "more")))
		*limit = clamp_u64(*limit * SCAN_BYTES / (json_dumpb(*answer, NULL, 0, 0) + 1),
				   SCAN_KEYS, SCAN_KEYS_MAX);
	return err;
}

/* Leaves the cursor after the last of them. */
static int scan_pairs(struct etcd *e, const json_t *range, struct meta_cursor *c,
		      meta_found_fn *found, void *arg)
{
	size_t skip = strlen(e->prefix), len;
	int err = 0;

	FOR_ITEMS (pair, json_object_get(range, "kvs")) {
		char *key = err ? NULL : etcd_unpack_bytes(json_object_get(pair, "key"), &len);

		if (key && len > skip) {
			err = scan_pair(e, key + skip, pair, c->revision, found, arg);
			snprintf(c->after, sizeof(c->after), "%s", key + skip);
		} else {
			err = err ?: -ENOMEM;
		}
		free(key);
	}
	return err;
}

static json_t *pack_read(const struct etcd *e, const char *key, uint64_t revision)
{
	struct key kind;
	json_t *request;

	snprintf(kind.text, sizeof(kind.text), "%.*s", (int)strlen(key) - 1, key);
	request = meta_is_kind(key) ? pack_range(e, kind.text)
				    : json_pack("{s:o}", "key", pack_key(e, key, ""));
	if (!json_object_set_new(request, "revision", etcd_pack_number(revision)))
		return request;
	json_decref(request);
	return NULL;
}

/* With its NUL, a key is the first one after itself. */
static json_t *pack_successor(const struct etcd *e, const char *key)
{
	char text[sizeof(e->prefix) + META_CURSOR_MAX];

	return etcd_pack_bytes(text,
			       (size_t)snprintf(text, sizeof(text), "%s%s", e->prefix, key) + 1);
}

static int read_next_of_kind(struct etcd *e, struct meta_cursor *c, meta_found_fn *found, void *arg)
{
	json_auto_t *request = pack_read(e, *c->keys, c->revision), *answer = NULL;
	size_t *limit = strcmp(*c->keys, "volume/") ? &c->page_keys : &e->volume_page;
	int err;

	*limit = *limit ?: SCAN_KEYS;
	if (*c->after && json_object_set_new(request, "key", pack_successor(e, c->after)))
		return -ENOMEM;
	err = read_range(e, request, limit, &answer);
	c->revision = c->revision ?: revision_of(answer);
	err = err ?: scan_pairs(e, answer, c, found, arg);
	if (!json_is_true(json_object_get(answer, "more"))) {
		c->keys++;
		c->after[0] = 0;
	}
	return err;
}

static int read_rest(struct etcd *e, struct meta_cursor *c, meta_found_fn *found, void *arg)
{
	json_auto_t *reads = json_array(), *answer = NULL;
	int err;

	for (; *c->keys; c->keys++)
		if (json_array_append_new(reads, json_pack("{s:o}", "request_range",
							   pack_read(e, *c->keys, c->revision))))
			return -ENOMEM;
	err = call_etcd(e, "kv/txn", json_pack("{s:O}", "success", reads), &answer);
	c->revision = c->revision ?: revision_of(answer);
	FOR_ITEMS (reply, json_object_get(answer, "responses"))
		err = err ?: scan_pairs(e, json_object_get(reply, "response_range"), c, found, arg);
	return err;
}

/* Volumes need pages. Other kinds fit into one reply, which saves round trips if there are more. */
static int etcd_read_page(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg,
			  char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	const bool is_paged =
		!strcmp(*c->keys, "volume/") || (!c->keys[1] && meta_is_kind(*c->keys));
	int err = (is_paged ? read_next_of_kind : read_rest)(e, c, found, arg);

	/* etcd refuses a revision that it has compacted, or that a restore has taken back. */
	return err == -EIO && c->revision ? -ESTALE : err;
}

static int etcd_scan_versions(void *ctx, const char *first, const char *last, meta_found_fn *found,
			      void *arg, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	size_t skip = strlen(e->prefix), i, len;
	json_t *answer, *pair;
	/* A space sorts before all characters of names. */
	int err = call_etcd(e, "kv/range",
			    json_pack("{s:o, s:o, s:b}", "key", pack_key(e, first, ""), "range_end",
				      pack_key(e, last, " "), "keys_only", true),
			    &answer);

	json_array_foreach(json_object_get(answer, "kvs"), i, pair)
	{
		char *key = err ? NULL : etcd_unpack_bytes(json_object_get(pair, "key"), &len);

		if (key && len > skip && strchr(key + skip, '/'))
			err = found(arg, key + skip, NULL, version_of(pair));
		else
			err = err ?: -ENOMEM;
		free(key);
	}
	json_decref(answer);
	return err;
}

static int etcd_open(void **ctx, const char *place, const struct meta_options *o, char *why,
		     size_t why_size)
{
	size_t len = strlen(o->etcd->prefix);
	struct etcd *e;
	int err;

	if (!len || o->etcd->prefix[len - 1] != '/')
		return text_why(why, why_size, -EINVAL,
				"etcd.prefix must end with a slash, as in /xbd/");
	e = calloc(1, sizeof(*e));
	if (!e)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	e->this_place = o->this_place;
	e->lock_ttl_s = o->lock_ttl_s ?: META_LOCK_TTL_S;
	memcpy(e->prefix, o->etcd->prefix, len);
	err = etcd_client_open(&e->client, place, o, why, why_size);
	if (err)
		free(e);
	else
		*ctx = e;
	return err;
}

static void etcd_close(void *ctx)
{
	struct etcd *e = ctx;

	etcd_end_locks(e);
	etcd_client_close(e->client);
	json_decref(e->focus);
	free(e);
}

const struct meta_backend_ops meta_backend_etcd = {
	.open = etcd_open,
	.close = etcd_close,
	.get = etcd_get,
	.transact = etcd_transact,
	.list = etcd_list,
	.read_page = etcd_read_page,
	.scan_versions = etcd_scan_versions,
	.lock = etcd_lock,
	.list_locks = etcd_list_locks,
	.renew_locks = etcd_renew_locks,
	.check = etcd_check,
	.list_members = etcd_list_members,
	.watch = etcd_watch,
	.focus = etcd_focus,
	.list_locks_between = etcd_list_locks_between,
};
