/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the etcd backend: its state, and the parts of requests. */
#ifndef XBD_META_ETCD_REQUEST_H
#define XBD_META_ETCD_REQUEST_H

#include <stdio.h>

#include "base/assert.h"
#include "control/meta/etcd_client.h"

struct etcd {
	struct etcd_client *client;
	char prefix[sizeof(((struct conf_etcd *)NULL)->prefix)];
	bool this_place;
	uint64_t changed, relayed; /* versions of these keys when they were read last */
	uint64_t revision;	   /* of etcd then; 0 = it is not known how things are */
	json_t *focus;		   /* as by meta_focus; NULL = none */
	char first[XBD_NAME_MAX + 1], last[XBD_NAME_MAX + 1]; /* of the watched names */
	int64_t refreshed_ms;				      /* when a watch with a focus began */
	size_t volume_page; /* keys that the last scan has asked for at once; 0 = there was none */
	uint64_t lease;	    /* of this process's locks; 0 = none */
	int64_t renewed_ms;
	unsigned lock_ttl_s;
	bool lease_lost;
	uint64_t backoff_ms; /* after the last change, if it met a conflict */
	char *why;	     /* of the call under way */
	size_t why_size;
};

/* A key of etcd, without the prefix. */
struct key {
	char text[META_KEY_MAX + 48];
};

/* etcd_lock.c: as in struct meta_backend_ops. */
int etcd_lock(void *ctx, const char *name, const char *text, char *why, size_t why_size);
int etcd_list_locks(void *ctx, json_t *texts, char *why, size_t why_size);
int etcd_list_locks_between(void *ctx, const char *first, const char *end, json_t *texts, char *why,
			    size_t why_size);
int etcd_renew_locks(void *ctx, char *why, size_t why_size);
/* Keeps the locks of a command that a busy etcd slows down. */
void etcd_keep_locks(struct etcd *e);
/* Returns -ENOLCK. */
int etcd_fail_unlocked(struct etcd *e);
void etcd_end_locks(struct etcd *e);
/* etcd_watch.c */
int etcd_watch(void *ctx, unsigned wait_ms, int wake_fd, char *why, size_t why_size);
void etcd_focus(void *ctx, json_t *volumes);
/* etcd_check.c */
void etcd_check(void *ctx, struct meta_server *out);
int etcd_list_members(void *ctx, unsigned timeout_ms, struct etcd_members *out, char *why,
		      size_t why_size);

static inline struct etcd *begin_call(void *ctx, char *why, size_t why_size)
{
	struct etcd *e = ctx;

	e->why = why;
	e->why_size = why_size;
	return e;
}

static inline json_t *pack_key(const struct etcd *e, const char *key, const char *tail)
{
	char text[sizeof(e->prefix) + sizeof(struct key) + 8];
	int n = snprintf(text, sizeof(text), "%s%s%s", e->prefix, key, tail);

	XBD_ASSERT(n < (int)sizeof(text));
	return etcd_pack_bytes(text, (size_t)n);
}

/* All keys below "KEY/": '0' is the character after '/'. */
static inline json_t *pack_range(const struct etcd *e, const char *key)
{
	return json_pack("{s:o, s:o}", "key", pack_key(e, key, "/"), "range_end",
			 pack_key(e, key, "0"));
}

static inline int call_etcd(struct etcd *e, const char *method, json_t *request, json_t **answer)
{
	struct etcd_call call = {.method = method, .request = request};
	int err = etcd_client_call(e->client, &call, e->why, e->why_size);

	if (answer)
		*answer = call.answer;
	else
		json_decref(call.answer);
	return err;
}

static inline json_t *first_pair(const json_t *range)
{
	return json_array_get(json_object_get(range, "kvs"), 0);
}

static inline json_t *pack_put(const struct etcd *e, const char *key, const char *value, size_t len)
{
	return json_pack("{s:o, s:o}", "key", pack_key(e, key, ""), "value",
			 etcd_pack_bytes(value, len));
}

static inline json_t *pack_compare(const struct etcd *e, const char *key, const char *result,
				   uint64_t version)
{
	return json_pack("{s:o, s:s, s:s, s:o}", "key", pack_key(e, key, ""), "target", "MOD",
			 "result", result, "mod_revision", etcd_pack_number(version));
}

static inline struct key name_lock(const char *name)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), META_KIND_LOCK "/%s", name);
	return k;
}

/* Compares the key's lease with that of this process's locks. */
static inline json_t *pack_is_leased(const struct etcd *e, const char *key)
{
	return json_pack("{s:o, s:s, s:s, s:o}", "key", pack_key(e, key, ""), "target", "LEASE",
			 "result", "EQUAL", "lease", etcd_pack_number(e->lease));
}

#endif
