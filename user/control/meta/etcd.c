/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Metadata in etcd, below etcd.prefix: cluster, node/NAME, volume/NAME. A value is
 *
 *   xbd-meta 1 write=ID crc32c=XXXXXXXX len=N\n
 *   the text, if it is not longer than PART_BYTES
 *
 * and its version the revision that changed it last. ID is random for each put: by it a writer that
 * had to ask a second member knows whether the first has done it.
 *
 * etcd takes no more than 1.5 MiB at once, so a longer text is put first, in pieces under
 * part/KEY/ID/NUMBER. It counts from the transaction on that puts the first line and deletes all
 * other pieces of this key. Every transaction also writes the key "changed", or "changed/relay" if
 * it is for relay/VOLUME: that is all that running exports watch. Intents are nothing to them.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "control/meta/etcd_request.h"
#include "control/meta/lock.h"
#include "sys/io/clock.h"

#define PART_BYTES     ((size_t)512 << 10)
#define HEADER_FORMAT  "xbd-meta 1 write=%016" PRIx64 " crc32c=%08x len=%zu\n"
#define HEADER_MAX     80
#define CHANGED	       "changed"
#define RELAYED	       CHANGED "/relay"
#define UNWATCHED      "noted"
#define BACKOFF_MAX_MS 2000u
#define SCAN_KEYS      80 /* in one reply, which must fit even if all have PART_BYTES */

struct header {
	uint64_t id;
	unsigned crc;
	size_t len;
};

/* What the keys of a record's pieces begin with: of all, of one put, and the key of one piece. */
static struct key name_parts(const char *key)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%s", key);
	return k;
}

static struct key name_parts_of(const char *key, uint64_t id)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%s/%016" PRIx64, key, id);
	return k;
}

static struct key name_part(const char *key, uint64_t id, size_t offset)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%s/%016" PRIx64 "/%03zu", key, id,
		 offset / PART_BYTES);
	return k;
}

static uint64_t revision_of(const json_t *answer)
{
	return etcd_unpack_number(json_object_get(json_object_get(answer, "header"), "revision"));
}

static uint64_t version_of(const json_t *pair)
{
	return etcd_unpack_number(json_object_get(pair, "mod_revision"));
}

/* revision 0: the newest. */
static int read_key(struct etcd *e, const char *key, uint64_t revision, json_t **answer)
{
	return call_etcd(e, "kv/range",
			 json_pack("{s:o, s:o}", "key", pack_key(e, key, ""), "revision",
				   etcd_pack_number(revision)),
			 answer);
}

/* What follows the first line of a pair's value, for free(). NULL = it is no record. */
static char *unpack_value(const json_t *pair, struct header *h)
{
	char want[HEADER_MAX];
	size_t len, n;
	char *value = etcd_unpack_bytes(json_object_get(pair, "value"), &len);

	if (value && sscanf(value, "xbd-meta 1 write=%16" SCNx64 " crc32c=%8x len=%9zu", &h->id,
			    &h->crc, &h->len) == 3) {
		n = (size_t)snprintf(want, sizeof(want), HEADER_FORMAT, h->id, h->crc, h->len);
		if (!strncmp(value, want, n) && h->len <= META_RECORD_MAX &&
		    len == n + (h->len > PART_BYTES ? 0 : h->len))
			return memmove(value, value + n, len - n + 1);
	}
	free(value);
	return NULL;
}

static size_t part_length(const struct header *h, size_t offset)
{
	return h->len - offset < PART_BYTES ? h->len - offset : PART_BYTES;
}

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

static json_t *pack_record(const struct etcd *e, const char *key, const struct header *h,
			   const char *text)
{
	char *value;
	json_t *o;
	int n = asprintf(&value, HEADER_FORMAT "%s", h->id, h->crc, h->len,
			 h->len > PART_BYTES ? "" : text);

	if (n < 0)
		return NULL;
	o = json_pack("{s:o}", "request_put", pack_put(e, key, value, (size_t)n));
	free(value);
	return o;
}

static const char *choose_news(const char *key)
{
	if (!strncmp(key, META_KIND_INTENT "/", sizeof(META_KIND_INTENT)))
		return UNWATCHED;
	return strncmp(key, META_KEY_RELAY, strlen(META_KEY_RELAY)) ? CHANGED : RELAYED;
}

/*
 * If the record has the expected version: put it, or delete it if text is NULL, and delete the
 * pieces of all other puts. Else read it. Whoever deleted any of this put's pieces has deleted the
 * first.
 */
static json_t *pack_change(const struct etcd *e, const char *key, const struct header *h,
			   const char *text, uint64_t expected)
{
	struct key all = name_parts(key), own = name_parts_of(key, h->id);
	json_t *whole = pack_compare(e, name_part(key, h->id, 0).text,
				     h->len > PART_BYTES ? "GREATER" : "EQUAL", 0);
	json_t *change =
		text ? pack_record(e, key, h, text)
		     : json_pack("{s:{s:o}}", "request_delete_range", "key", pack_key(e, key, ""));
	const char *news = choose_news(key);
	json_t *compare = json_pack("[o, o]", pack_compare(e, key, "EQUAL", expected), whole);
	json_t *success =
		json_pack("[o, {s:o}, {s:{s:o, s:o}}, {s:{s:o, s:o}}]", change, "request_put",
			  pack_put(e, news, key, strlen(key)), "request_delete_range", "key",
			  pack_key(e, all.text, "/"), "range_end", pack_key(e, own.text, "/"),
			  "request_delete_range", "key", pack_key(e, own.text, "0"), "range_end",
			  pack_key(e, all.text, "0"));
	json_t *failure =
		json_pack("[{s:{s:o}}, {s:{s:o}}]", "request_range", "key", pack_key(e, key, ""),
			  "request_range", "key", pack_key(e, META_KEY_MOVED, ""));

	if (!e->this_place &&
	    json_array_append_new(compare, pack_compare(e, META_KEY_MOVED, "EQUAL", 0))) {
		json_decref(compare);
		compare = NULL;
	}
	return json_pack("{s:o, s:o, s:o}", "compare", compare, "success", success, "failure",
			 failure);
}

static json_t *pair_found(const json_t *answer, size_t index)
{
	return first_pair(json_object_get(
		json_array_get(json_object_get(answer, "responses"), index), "response_range"));
}

/* Is the stored record the result of this very change? */
static bool is_done_already(const json_t *pair, const struct header *h, bool deletes)
{
	struct header found;
	char *text = pair ? unpack_value(pair, &found) : NULL;
	bool same = text && found.id == h->id;

	free(text);
	return deletes ? !pair : same;
}

static int explain_unsure(struct etcd *e, const char *key, const char *cause)
{
	return text_why(e->why, e->why_size, META_EUNSURE,
			"%s may or may not have been changed; check, and repeat the command if "
			"needed: %.350s",
			key, cause);
}

/* The transaction failed with `err`, but may have been applied: read the record to find out. */
static int resolve_failure(struct etcd *e, const char *key, const struct header *h, bool deletes,
			   enum etcd_effect effect, int err, uint64_t *version)
{
	char cause[META_WHY_MAX];
	json_t *answer;
	const json_t *found;

	snprintf(cause, sizeof(cause), "%s", e->why);
	if (err == META_EUNREACHABLE || err == -ECANCELED || read_key(e, key, 0, &answer))
		return explain_unsure(e, key, cause);
	found = first_pair(answer);
	if (is_done_already(found, h, deletes)) {
		*version = version_of(found);
		err = text_why(e->why, e->why_size, 0, "%s was changed despite an error: %.350s",
			       key, cause);
	} else if (effect == ETCD_IN_FLIGHT || version_of(found) != *version) {
		/* it can still be applied, or another writer may have built on it */
		err = explain_unsure(e, key, cause);
	}
	json_decref(answer);
	return err;
}

static int commit_change(struct etcd *e, const char *key, const struct header *h, const char *text,
			 uint64_t *version)
{
	struct etcd_call call = {"kv/txn", pack_change(e, key, h, text, *version), .tracked = true};
	int err = etcd_client_call(e->client, &call, e->why, e->why_size);
	const json_t *found = pair_found(call.answer, 0);
	bool in_doubt = call.failed != ETCD_NOT_APPLIED;

	if (err)
		return in_doubt ? resolve_failure(e, key, h, !text, call.failed, err, version)
				: err;
	if (json_is_true(json_object_get(call.answer, "succeeded")))
		*version = revision_of(call.answer);
	else if ((text || in_doubt) &&
		 is_done_already(found, h, !text)) /* a proxy may retry, too */
		*version = version_of(found);
	else if (in_doubt)
		err = explain_unsure(e, key, "a request to etcd failed, and its retry conflicted");
	else if (!e->this_place && pair_found(call.answer, 1))
		err = text_why(e->why, e->why_size, -EROFS, META_WHY_MOVED);
	else
		err = !*version && found ? -XBD_EEXISTS : -XBD_ESTALE;
	json_decref(call.answer);
	return err;
}

/* Callers retry a conflict at once. Among many writers, nearly all attempts would be wasted. */
static void back_off(struct etcd *e, int err, int64_t began_ms, uint64_t random)
{
	uint64_t took_ms = min_u64((uint64_t)(clock_now_ms() - began_ms) + 1, BACKOFF_MAX_MS);

	e->backoff_ms =
		err == -XBD_ESTALE ? backoff_next(e->backoff_ms, took_ms, BACKOFF_MAX_MS) : 0;
	if (e->backoff_ms)
		clock_sleep_ms(random % e->backoff_ms);
}

static int etcd_change(void *ctx, const char *key, const char *text, uint64_t *version, char *why,
		       size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	struct header h = {.len = text ? strlen(text) : 0};
	int64_t began_ms = clock_now_ms();
	int err = xbd_random(&h.id, sizeof(h.id));

	if (err)
		return text_why(e->why, e->why_size, err, "cannot get random numbers");
	h.crc = text ? crc32c(0, text, h.len) : 0;
	for (size_t at = 0; h.len > PART_BYTES && at < h.len && !err; at += PART_BYTES)
		err = call_etcd(
			e, "kv/put",
			pack_put(e, name_part(key, h.id, at).text, text + at, part_length(&h, at)),
			NULL);
	if (!err)
		err = commit_change(e, key, &h, text, version);
	/* Only where etcd has refused; the next change of this key deletes other leftovers. */
	if (h.len > PART_BYTES && (err == -XBD_ESTALE || err == -XBD_EEXISTS || err == -EIO))
		(void)call_etcd(begin_call(e, NULL, 0), "kv/deleterange",
				pack_range(e, name_parts_of(key, h.id).text), NULL);
	back_off(e, err, began_ms, h.id);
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

	if (text_name(strchr(key, '/') + 1, "name", NULL, 0))
		return 0;
	err = unpack_record(e, key, pair, revision, &text);
	if (!err)
		err = found(arg, key, text, version_of(pair));
	free(text);
	return err;
}

static int etcd_scan(void *ctx, const char *prefix, meta_found_fn *found, void *arg, char *why,
		     size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	json_t *request = pack_range(e, prefix), *answer, *pair;
	int err = json_object_set_new(request, "limit", etcd_pack_number(SCAN_KEYS)) ? -ENOMEM : 0;
	size_t i, len;

	for (bool more = true; more && !err;) {
		err = call_etcd(e, "kv/range", json_incref(request), &answer);
		more = json_is_true(json_object_get(answer, "more"));
		json_array_foreach(json_object_get(answer, "kvs"), i, pair)
		{
			char *key =
				err ? NULL : etcd_unpack_bytes(json_object_get(pair, "key"), &len);

			if (!key || len <= strlen(e->prefix) + strlen(prefix)) {
				err = err ? err : -ENOMEM;
			} else {
				err = scan_pair(e, key + strlen(e->prefix), pair,
						revision_of(answer), found, arg);
				/* with its NUL: the first key after it */
				json_object_set_new(request, "key", etcd_pack_bytes(key, len + 1));
			}
			free(key);
		}
		json_decref(answer);
	}
	json_decref(request);
	return err;
}

/* Versions are compared for being other, not higher: etcd may have been restored from a backup. */
static int etcd_watch(void *ctx, unsigned wait_ms, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	uint64_t changed = 0, relayed = 0;
	json_t *range = json_pack("{s:o, s:o}", "key", pack_key(e, CHANGED, ""), "range_end",
				  pack_key(e, CHANGED, "0"));
	json_t *name = pack_key(e, CHANGED, ""), *answer, *pair;
	int err, news = e->revision ? 0 : META_CHANGED | META_RELAYED;
	size_t i;

	if (e->revision)
		etcd_client_watch(e->client, range, e->revision, wait_ms);
	err = call_etcd(e, "kv/range", range, &answer);
	json_array_foreach(json_object_get(answer, "kvs"), i, pair)
	{
		if (json_equal(json_object_get(pair, "key"), name))
			changed = version_of(pair);
		else
			relayed = version_of(pair);
	}
	news |= (changed != e->changed ? META_CHANGED : 0) |
		(relayed != e->relayed ? META_RELAYED : 0);
	e->revision = revision_of(answer);
	e->changed = changed;
	e->relayed = relayed;
	json_decref(answer);
	json_decref(name);
	return err ? err : news;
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
	free(e);
}

const struct meta_backend_ops meta_backend_etcd = {
	.open = etcd_open,
	.close = etcd_close,
	.get = etcd_get,
	.change = etcd_change,
	.list = etcd_list,
	.scan = etcd_scan,
	.lock = etcd_lock,
	.list_locks = etcd_list_locks,
	.renew_locks = etcd_renew_locks,
	.check = etcd_check,
	.list_members = etcd_list_members,
	.watch = etcd_watch,
};
