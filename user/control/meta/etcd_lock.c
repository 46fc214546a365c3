/* SPDX-License-Identifier: BSD-2-Clause */
/* The locks of lock.h in etcd: keys lock/NAME, all attached to one lease of their holder. */
#include <string.h>

#include "base/guard.h"
#include "sys/io/clock.h"
#include "control/meta/etcd_request.h"
#include "control/meta/lock.h"

#define RENEW_MS (META_LOCK_TTL_S * 1000 / 5)

static json_t *pack_lease(const struct etcd *e)
{
	return json_pack("{s:o}", "ID", etcd_pack_number(e->lease));
}

static int grant_lease(struct etcd *e)
{
	json_t *answer;
	int64_t asked_ms = clock_now_ms();
	int err = call_etcd(e, "lease/grant",
			    json_pack("{s:o}", "TTL", etcd_pack_number(e->lock_ttl_s)), &answer);

	e->lease = etcd_unpack_number(json_object_get(answer, "ID"));
	e->renewed_ms = asked_ms;
	json_decref(answer);
	return err;
}

static int renew_lease(struct etcd *e)
{
	int64_t asked_ms = clock_now_ms();
	json_t *answer;
	int err;

	if (!e->lease || asked_ms - e->renewed_ms < RENEW_MS)
		return 0;
	err = call_etcd(e, "lease/keepalive", pack_lease(e), &answer);
	if (!err && !etcd_unpack_number(json_object_get(answer, "TTL"))) {
		e->lease = 0;
		e->lease_lost = true;
	}
	e->renewed_ms = err ? e->renewed_ms : asked_ms;
	json_decref(answer);
	return err;
}

void etcd_keep_locks(struct etcd *e)
{
	char *why = e->why;
	size_t why_size = e->why_size;

	(void)renew_lease(begin_call(e, NULL, 0));
	begin_call(e, why, why_size);
}

int etcd_fail_unlocked(struct etcd *e)
{
	return text_why(e->why, e->why_size, -ENOLCK,
			"its locks in etcd have expired: this process or etcd stalled for %u s",
			e->lock_ttl_s);
}

int etcd_renew_locks(void *ctx, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	int err = renew_lease(e);

	return GUARD(ETCD_LEASE_LOST, e->lease_lost) ? etcd_fail_unlocked(e) : err;
}

/* Takes the references. *found: the key's pair if the comparison fails, a new reference. */
static int change_lock(struct etcd *e, const char *key, json_t *compare, json_t *change,
		       json_t **found)
{
	json_t *answer;
	int err = call_etcd(e, "kv/txn",
			    json_pack("{s:[o], s:[o], s:[{s:{s:o}}]}", "compare", compare,
				      "success", change, "failure", "request_range", "key",
				      pack_key(e, key, "")),
			    &answer);
	const json_t *reply = json_array_get(json_object_get(answer, "responses"), 0);

	*found = json_incref(first_pair(json_object_get(reply, "response_range")));
	json_decref(answer);
	return err;
}

static int release_lock(struct etcd *e, const char *key)
{
	json_t *found = NULL;
	int err = change_lock(
		e, key, pack_is_leased(e, key),
		json_pack("{s:{s:o}}", "request_delete_range", "key", pack_key(e, key, "")),
		&found);

	json_decref(found);
	if (err) { /* it must not stay for as long as this process lives: let all of them expire */
		e->lease = 0;
		e->lease_lost = true;
	}
	return err;
}

int etcd_lock(void *ctx, const char *name, const char *text, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);
	json_t *put, *found = NULL;
	const struct key key = name_lock(name);
	int err;

	if (!text)
		return e->lease ? release_lock(e, key.text) : 0;
	err = renew_lease(e);
	if (!err && !e->lease)
		err = grant_lease(e);
	if (err)
		return err;
	put = pack_put(e, key.text, text, strlen(text));
	json_object_set_new(put, "lease", etcd_pack_number(e->lease));
	err = change_lock(e, key.text, pack_compare(e, key.text, "EQUAL", 0),
			  json_pack("{s:o}", "request_put", put), &found);
	/* a request that is sent twice finds its own lock */
	if (found &&
	    GUARD(ETCD_LOCK_TAKEN, etcd_unpack_number(json_object_get(found, "lease")) != e->lease))
		err = -EBUSY;
	json_decref(found);
	return err;
}

static int list_locks(struct etcd *e, json_t *range, json_t *texts)
{
	size_t skip = strlen(e->prefix) + sizeof(META_KIND_LOCK), i, len;
	json_t *answer, *pair;
	int err = call_etcd(e, "kv/range", range, &answer);

	json_array_foreach(json_object_get(answer, "kvs"), i, pair)
	{
		char *text = etcd_unpack_bytes(json_object_get(pair, "value"), &len);
		char *key = etcd_unpack_bytes(json_object_get(pair, "key"), &len);

		if (text && key && len > skip)
			json_object_set_new(texts, key + skip, json_string_nocheck(text));
		free(text);
		free(key);
	}
	json_decref(answer);
	return err;
}

int etcd_list_locks(void *ctx, json_t *texts, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);

	return list_locks(e, pack_range(e, META_KIND_LOCK), texts);
}

int etcd_list_locks_between(void *ctx, const char *first, const char *end, json_t *texts, char *why,
			    size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);

	return list_locks(e,
			  json_pack("{s:o, s:o}", "key", pack_key(e, name_lock(first).text, ""),
				    "range_end", pack_key(e, name_lock(end).text, "")),
			  texts);
}

void etcd_end_locks(struct etcd *e)
{
	if (e->lease)
		(void)call_etcd(begin_call(e, NULL, 0), "lease/revoke", pack_lease(e), NULL);
}
