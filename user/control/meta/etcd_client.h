/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Calls to an etcd cluster by the JSON gateway of its API v3: any member will do, so one after the
 * other is tried, with user and password if there are any. Neither the password nor the token that
 * it is exchanged for gets into any message.
 */
#ifndef XBD_META_ETCD_CLIENT_H
#define XBD_META_ETCD_CLIENT_H

#include <jansson.h>

#include "control/meta/backend.h"

struct etcd_client;

/* urls: "URL,URL,...". Checks them and the settings, and connects to nobody yet. */
int etcd_client_open(struct etcd_client **out, const char *urls, const struct meta_options *o,
		     char *why, size_t why_size);
void etcd_client_close(struct etcd_client *c);

/* What a failed attempt may have done; ordered by uncertainty. */
enum etcd_effect {
	ETCD_NOT_APPLIED, /* it was not sent, or rejected before it was proposed */
	ETCD_FINISHED,	  /* it may have been applied, but cannot be from now on */
	ETCD_IN_FLIGHT,	  /* it may have been applied, or be applied later */
};

struct etcd_call {
	const char *method;	 /* "kv/range" */
	json_t *request;	 /* the reference is taken; NULL = no memory */
	bool tracked;		 /* `failed` has to account for every attempt */
	bool lacks_header;	 /* as etcd 3.4's replies about alarms and defragmentation do */
	json_t *answer;		 /* out, on success: a new reference */
	enum etcd_effect failed; /* out, also on success: the most uncertain failed attempt */
};

/* 0, META_EUNREACHABLE, -EACCES, -EIO if etcd refuses it, -ECANCELED or -ENOMEM. */
int etcd_client_call(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size);
/* A member's Prometheus metrics, until the next call; "" = none. NULL: the last one used. */
const char *etcd_client_metrics(struct etcd_client *c, const char *member);

struct etcd_watch {
	const json_t *ranges; /* each with "key" and "range_end" */
	uint64_t revision;    /* changes count after it */
	unsigned wait_ms;
	int wake_fd; /* as in meta_await_news */
};

/*
 * Waits until keys have changed, and appends them to `keys`, in base64. 0, also after the timeout:
 * the watch stays open, with its first ranges. -ECANCELED: it was woken. -EPIPE: it has ended, and
 * changes may have been missed; after a failure the next member is used.
 */
int etcd_client_watch(struct etcd_client *c, const struct etcd_watch *w, json_t *keys);
void etcd_client_end_watch(struct etcd_client *c);

/* Keys and values are base64 in JSON, numbers of 64 bits are strings, and zero is left out. */
json_t *etcd_pack_bytes(const char *bytes, size_t len);
/* NUL-terminated, for free(). NULL = no memory, or not base64. */
char *etcd_unpack_bytes(const json_t *text, size_t *len);
json_t *etcd_pack_number(uint64_t n);
uint64_t etcd_unpack_number(const json_t *text);

#endif
