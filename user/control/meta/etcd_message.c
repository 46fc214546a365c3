/* SPDX-License-Identifier: BSD-2-Clause */
/* Single requests to etcd's JSON gateway, and the meaning of its replies. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "control/meta/etcd_private.h"
#include "sys/config/json_input.h"

#define REPLY_VALUES_MAX 500000u /* a key has up to six */

/* Status codes of gRPC. */
enum { CODE_DENIED = 7, CODE_UNAUTHENTICATED = 16 };

json_t *etcd_pack_bytes(const char *bytes, size_t len)
{
	unsigned char *text = malloc((len + 2) / 3 * 4 + 1);
	json_t *o;

	if (!text)
		return NULL;
	EVP_EncodeBlock(text, (const unsigned char *)bytes, (int)len);
	o = json_string_nocheck((char *)text);
	free(text);
	return o;
}

char *etcd_unpack_bytes(const json_t *o, size_t *len)
{
	const char *text = json_is_string(o) ? json_string_value(o) : "";
	size_t have = strlen(text);
	char *bytes = malloc(have + 1);
	int n = bytes ? EVP_DecodeBlock((unsigned char *)bytes, (const unsigned char *)text,
					(int)have)
		      : -1;

	if (n < 0) {
		free(bytes);
		return NULL;
	}
	for (size_t i = 1; i <= 2 && i <= have && n && text[have - i] == '='; i++)
		n--;
	bytes[n] = 0;
	*len = (size_t)n;
	return bytes;
}

json_t *etcd_pack_number(uint64_t n)
{
	return json_sprintf("%" PRIu64, n);
}

uint64_t etcd_unpack_number(const json_t *o)
{
	return json_is_string(o) ? strtoull(json_string_value(o), NULL, 10) : 0;
}

/*
 * etcd's errors whose effect is known; after any other the request counts as in flight. They are
 * matched by text, since their status codes differ between versions.
 */
static const struct {
	const char *text;
	int err;
	enum etcd_effect effect;
} known_errors[] = {
	{"user name is empty", -EKEYEXPIRED, ETCD_NOT_APPLIED},
	{"revision of auth store is old", -EKEYEXPIRED, ETCD_NOT_APPLIED},
	{"authentication failed", -EACCES, ETCD_NOT_APPLIED},
	{"no leader", -ETIMEDOUT, ETCD_NOT_APPLIED},
	{"too many requests", -ETIMEDOUT, ETCD_NOT_APPLIED},
	{"not supported for learner", -ECONNREFUSED, ETCD_NOT_APPLIED},
	{"not capable", -ECONNREFUSED, ETCD_NOT_APPLIED},
	{"unhealthy cluster", -EIO, ETCD_NOT_APPLIED},
	{"not enough started members", -EIO, ETCD_NOT_APPLIED},
	{"can only promote", -EIO, ETCD_NOT_APPLIED},
	{"membership: ", -EIO, ETCD_NOT_APPLIED},
	{"request is too large", -EIO, ETCD_NOT_APPLIED},
	{"larger than max", -EIO, ETCD_NOT_APPLIED},
	{"too many operations", -EIO, ETCD_NOT_APPLIED},
	/* also the reply to the transaction that crosses the quota, which is applied */
	{"database space exceeded", -EIO, ETCD_FINISHED},
};

/* The reply is not etcd's: it comes from a proxy or another service. */
static int classify_foreign_reply(struct etcd_client *c, const struct http_answer *a,
				  enum etcd_effect *effect)
{
	if (a->status >= 300 && a->status <= 405)
		*effect = ETCD_NOT_APPLIED;
	if (strstr(a->body, "CommonName"))
		return text_why(c->said, sizeof(c->said), -EACCES,
				"with etcd authentication enabled, etcd.cert_file must not have a "
				"common name");
	return text_why(c->said, sizeof(c->said), a->status >= 500 ? -ECONNRESET : -ECONNREFUSED,
			"HTTP status %ld, not an etcd reply: check that this is etcd's client "
			"port, that the scheme is right, and that enable-grpc-gateway is on",
			a->status);
}

/*
 * The reply is an error. -ECONNRESET, -ETIMEDOUT: the member may serve soon; -ECONNREFUSED: it does
 * not serve; -EKEYEXPIRED: log in again; -EACCES, -EIO: it refuses this request. *effect
 * is set if it is known.
 */
static int classify_refusal(struct etcd_client *c, const struct http_answer *a, const json_t *o,
			    enum etcd_effect *effect)
{
	const char *message = json_string_value(json_object_get(o, "message"));
	json_int_t code = json_integer_value(json_object_get(o, "code"));

	if (!message)
		return classify_foreign_reply(c, a, effect);
	snprintf(c->said, sizeof(c->said), "%s", message);
	if (code == CODE_UNAUTHENTICATED || code == CODE_DENIED) {
		*effect = ETCD_NOT_APPLIED;
		return code == CODE_DENIED ? -EACCES : -EKEYEXPIRED;
	}
	for (size_t i = 0; i < sizeof(known_errors) / sizeof(known_errors[0]); i++)
		if (strstr(message, known_errors[i].text)) {
			*effect = known_errors[i].effect;
			return known_errors[i].err;
		}
	/* 499: cancelled */
	return a->status >= 499 || a->status == 408 ? -ECONNRESET : -EIO;
}

static void note_failure(struct etcd_call *call, enum etcd_effect effect)
{
	if (effect > call->failed)
		call->failed = effect;
}

int etcd_send(struct etcd_client *c, const char *member, const struct etcd_call *call,
	      struct http_request r)
{
	char url[ETCD_REQUEST_URL_MAX], *body = json_dumps(call->request, JSON_COMPACT);
	int err;

	snprintf(url, sizeof(url), "%s/v3/%s", member, call->method);
	r.url = url;
	r.body = body;
	err = body ? http_begin(c->calls, &r) : -ENOMEM;
	free(body);
	return err ? text_why(c->said, sizeof(c->said), err, "out of memory") : 0;
}

int etcd_take_reply(struct etcd_client *c, struct etcd_call *call, int err,
		    const struct http_answer *a)
{
	enum etcd_effect effect = ETCD_IN_FLIGHT;
	json_t *o;

	if (err == -ECONNRESET || err == -ECANCELED)
		note_failure(call, ETCD_IN_FLIGHT);
	if (err)
		return text_why(c->said, sizeof(c->said), err, "%s", a->why);
	o = json_read_text(a->body, REPLY_VALUES_MAX, JSON_DISABLE_EOF_CHECK);
	if (json_is_object(json_object_get(o, "result"))) { /* the first message of a stream */
		json_t *stream = o;

		o = json_incref(json_object_get(stream, "result"));
		json_decref(stream);
	}
	if (a->status == 200 &&
	    (json_object_get(o, "header") || (json_is_object(o) && call->lacks_header))) {
		call->answer = o;
		return 0;
	}
	err = classify_refusal(c, a, o, &effect);
	note_failure(call, effect);
	json_decref(o);
	return err;
}

int etcd_post(struct etcd_client *c, const char *member, struct etcd_call *call,
	      unsigned timeout_ms)
{
	struct http_answer a;
	int err = etcd_send(c, member, call,
			    (struct http_request){.token = c->token,
						  .timeout_ms = timeout_ms,
						  .at_most_once = call->tracked});

	return err ?: etcd_take_reply(c, call, http_finish(c->calls, &a), &a);
}
