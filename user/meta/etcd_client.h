/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Calls to an etcd cluster by the JSON gateway of its API v3: any member will do, so one after the
 * other is tried, with user and password if there are any. Neither the password nor the token that
 * it is exchanged for gets into any message.
 */
#ifndef XBD_META_ETCD_CLIENT_H
#define XBD_META_ETCD_CLIENT_H

#include <jansson.h>

#include "meta/backend.h"

struct etcd_client;

/* urls: "URL,URL,...". Checks them and the settings, and connects to nobody yet. */
int etcd_client_open(struct etcd_client **out, const char *urls, const struct meta_options *o,
		     char *why, size_t why_size);
void etcd_client_close(struct etcd_client *c);

struct etcd_call {
	const char *method; /* "kv/range" */
	json_t *request;    /* the reference is taken; NULL = no memory */
	json_t *answer;	    /* out, on success: a new reference */
	bool repeated;	    /* out: a member that did not answer may have done it, or may yet */
};

/* 0, META_EUNREACHABLE, -EACCES, -EIO if etcd refuses it, -ECANCELED or -ENOMEM. */
int etcd_client_call(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size);
/*
 * Wait until a key in `range` ("key" and "range_end") changes after `revision`, or wait_ms are
 * over, or the watch breaks: which of them it was is found out by reading. A watch that saw nothing
 * is kept for the next call.
 */
void etcd_client_watch(struct etcd_client *c, const json_t *range, uint64_t revision,
		       unsigned wait_ms);

/* Keys and values are base64 in JSON, numbers of 64 bits are strings, and zero is left out. */
json_t *etcd_pack_bytes(const char *bytes, size_t len);
/* NUL-terminated, for free(). NULL = no memory, or not base64. */
char *etcd_unpack_bytes(const json_t *text, size_t *len);
json_t *etcd_pack_number(uint64_t n);
uint64_t etcd_unpack_number(const json_t *text);

#endif
