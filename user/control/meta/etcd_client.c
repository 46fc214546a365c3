/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/etcd_client.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "io/clock.h"
#include "control/meta/etcd_private.h"

#define FIRST_TRY_MS 1000u
#define PAUSE_MS     200
#define PASSWORD_MAX 256
#define URL_MAX	     (CONF_PATH_MAX + 32)
#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"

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

bool etcd_is_url(const char *url)
{
	size_t scheme = !strncmp(url, "http://", 7) ? 7 : !strncmp(url, "https://", 8) ? 8 : 0;

	return scheme && url[scheme] && !url[scheme + strspn(url + scheme, HOST_LETTERS)];
}

static int parse_members(struct etcd_client *c, const char *urls, char *why, size_t why_size)
{
	char text[CONF_PATH_MAX], *rest = text, *url;

	if (strchr(urls, '@')) /* not repeated: it may hold a password */
		return text_why(why, why_size, -EINVAL,
				"an etcd URL contains a user name: remove it, and set etcd.user "
				"and etcd.password_file");
	snprintf(text, sizeof(text), "%s", urls);
	while ((url = strsep(&rest, ","))) {
		url += strspn(url, " ");
		if (*url && url[strlen(url) - 1] == '/')
			url[strlen(url) - 1] = 0;
		if (!etcd_is_url(url) || c->urls.n == ETCD_URLS_MAX)
			return text_why(why, why_size, -EINVAL,
					"invalid metadata location \"etcd:%s\": use "
					"etcd:http://HOST:2379,http://HOST:2379 or https URLs, "
					"with up to %u members",
					urls, ETCD_URLS_MAX);
		memcpy(c->urls.at[c->urls.n++], url, strlen(url) + 1);
	}
	return 0;
}

static int check_settings(const struct conf_etcd *e, char *why, size_t why_size)
{
	const char *const file[][2] = {{"ca_file", e->ca_file},
				       {"cert_file", e->cert_file},
				       {"key_file", e->key_file},
				       {"password_file", e->password_file}};

	for (unsigned i = 0; i < sizeof(file) / sizeof(file[0]); i++)
		if (file[i][1][0] && access(file[i][1], R_OK))
			return text_why(why, why_size, -EACCES, "etcd.%s: cannot read %s: %s",
					file[i][0], file[i][1], strerror(errno));
	if (!e->user[0] != !e->password_file[0])
		return text_why(
			why, why_size, -EINVAL,
			"etcd.user and etcd.password_file require each other: set both or neither");
	if (e->key_file[0] && !e->cert_file[0])
		return text_why(why, why_size, -EINVAL,
				"etcd.key_file requires etcd.cert_file: set both");
	return 0;
}

int etcd_client_open(struct etcd_client **out, const char *urls, const struct meta_options *o,
		     char *why, size_t why_size)
{
	struct etcd_client *c = calloc(1, sizeof(*c));
	int err;

	if (!c)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	c->conf = *o->etcd;
	c->stop_fd = o->stop_fd ? *o->stop_fd : -1;
	err = parse_members(c, urls, why, why_size);
	if (!err)
		err = check_settings(&c->conf, why, why_size);
	if (!err)
		err = http_open(&c->calls, &c->conf, c->stop_fd, why, why_size);
	if (err) {
		free(c);
		return err;
	}
	*out = c;
	return 0;
}

void etcd_client_close(struct etcd_client *c)
{
	if (!c)
		return;
	http_close(c->calls);
	http_close(c->watch);
	free(c->token);
	free(c);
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
	char url[URL_MAX], *body = json_dumps(call->request, JSON_COMPACT);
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
	o = json_loads(a->body, JSON_DISABLE_EOF_CHECK, NULL);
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

static int post_request(struct etcd_client *c, const char *member, struct etcd_call *call,
			unsigned timeout_ms)
{
	struct http_answer a;
	int err = etcd_send(c, member, call,
			    (struct http_request){.token = c->token,
						  .timeout_ms = timeout_ms,
						  .at_most_once = call->tracked});

	return err ?: etcd_take_reply(c, call, http_finish(c->calls, &a), &a);
}

/* The first line of its file; read each time, so that it can be changed. */
static json_t *read_password(const char *path)
{
	char line[PASSWORD_MAX];
	FILE *f = fopen(path, "re");
	json_t *o = f && fgets(line, sizeof(line), f) ? json_stringn(line, strcspn(line, "\r\n"))
						      : NULL;

	if (f)
		fclose(f);
	explicit_bzero(line, sizeof(line));
	return o;
}

static int log_in(struct etcd_client *c, const char *member, unsigned timeout_ms)
{
	json_t *request = json_pack("{s:s, s:o}", "name", c->conf.user, "password",
				    read_password(c->conf.password_file));
	struct etcd_call call = {.method = "auth/authenticate", .request = request};
	const char *token;
	int err;

	if (!request)
		return text_why(c->said, sizeof(c->said), -EACCES,
				"cannot read a password from the first line of etcd.password_file");
	free(c->token);
	c->token = NULL;
	err = post_request(c, member, &call, timeout_ms);
	json_decref(request);
	if (err == -EIO && strstr(c->said, "not enabled")) /* hosts are set up before etcd is */
		err = 0;
	token = json_string_value(json_object_get(call.answer, "token"));
	if (token && !strpbrk(token, "\r\n"))
		c->token = strdup(token);
	json_decref(call.answer);
	c->logged_in = !err;
	return err;
}

/* A token ends when it is not used for a while, and with the member that gave it. */
int etcd_try_member(struct etcd_client *c, const char *member, struct etcd_call *call,
		    unsigned timeout_ms)
{
	int err = -EKEYEXPIRED;

	for (int tries = 0; tries < 3 && err == -EKEYEXPIRED; tries++) {
		err = c->conf.user[0] && !c->logged_in ? log_in(c, member, timeout_ms) : 0;
		if (!err)
			err = post_request(c, member, call, timeout_ms);
		if (err == -EKEYEXPIRED)
			c->logged_in = false;
	}
	return err == -EKEYEXPIRED ? -EACCES : err;
}

/* How long one member may take in the first round; twice as long in each further one. */
static int64_t choose_patience(const struct etcd_client *c)
{
	if (c->urls.n == 1)
		return c->conf.timeout_ms;
	return (int64_t)max_u64(c->conf.timeout_ms / 10, FIRST_TRY_MS);
}

static int explain_failure(const struct etcd_client *c, int err, char *why, size_t why_size)
{
	const char *member = c->urls.at[c->current];

	if (err == META_EUNREACHABLE)
		return text_why(why, why_size, err,
				"the metadata cannot be reached: no etcd member serves it (%s: "
				"%s); a majority of the members must be running",
				member, c->said);
	if (err == -EACCES)
		return text_why(why, why_size, err,
				"etcd at %s denied access (%s): etcd.user and etcd.password_file "
				"must name a user that may read and write %s",
				member, c->said, c->conf.prefix);
	return text_why(why, why_size, err, "etcd at %s: %s", member, c->said);
}

/*
 * Any failure may be specific to one member, so all are tried. Unless one of them refuses the
 * request itself, rounds continue while a member may serve soon: electing a leader takes seconds.
 */
static int try_members(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size)
{
	int64_t end = clock_now_ms() + c->conf.timeout_ms, left;
	struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};
	int result = explain_failure(c, META_EUNREACHABLE, why, why_size);

	for (int64_t each = choose_patience(c);; each *= each < end - clock_now_ms() ? 2 : 1) {
		bool hope = false;

		for (unsigned i = 0; i < c->urls.n && (left = end - clock_now_ms()) > 0; i++) {
			int err = etcd_try_member(c, c->urls.at[c->current], call,
						  (unsigned)(each < left ? each : left));

			if (!err)
				return 0;
			if (err == -ECANCELED || err == -ENOMEM)
				return explain_failure(c, err, why, why_size);
			if (err == -EACCES || err == -EIO)
				result = explain_failure(c, err, why, why_size);
			else if (result == META_EUNREACHABLE)
				explain_failure(c, result, why, why_size);
			hope |= err != -ECONNREFUSED;
			c->current = (c->current + 1) % c->urls.n;
		}
		if (result != META_EUNREACHABLE || !hope || end - clock_now_ms() < 2L * PAUSE_MS)
			return result;
		if (poll(&stop, 1, PAUSE_MS) > 0)
			return explain_failure(c, -ECANCELED, why, why_size);
	}
}

int etcd_client_call(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size)
{
	char failure[META_WHY_MAX];
	int err;

	call->answer = NULL;
	call->failed = ETCD_NOT_APPLIED;
	if (!call->request)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	err = try_members(c, call, failure, sizeof(failure));
	json_decref(call->request);
	call->request = NULL;
	return err ? text_why(why, why_size, err, "%s", failure) : 0;
}

const char *etcd_client_metrics(struct etcd_client *c)
{
	char url[URL_MAX];
	struct http_answer a;

	snprintf(url, sizeof(url), "%s/metrics", c->urls.at[c->current]);
	if (http_begin(c->calls, &(struct http_request){url, "", NULL, FIRST_TRY_MS}) ||
	    http_finish(c->calls, &a))
		return "";
	return a.status == 200 ? a.body : "";
}

static bool begin_watch(struct etcd_client *c, const json_t *range, uint64_t revision)
{
	json_t *o = json_pack("{s:{s:O, s:O, s:o}}", "create_request", "key",
			      json_object_get(range, "key"), "range_end",
			      json_object_get(range, "range_end"), "start_revision",
			      etcd_pack_number(revision + 1));
	char url[URL_MAX], *body = o ? json_dumps(o, JSON_COMPACT) : NULL;
	struct http_request r = {url, body, c->token, 0};

	snprintf(url, sizeof(url), "%s/v3/watch", c->urls.at[c->current]);
	c->watched = c->current;
	c->watching = body && (c->watch || !http_open(&c->watch, &c->conf, c->stop_fd, NULL, 0)) &&
		      !http_begin(c->watch, &r);
	json_decref(o);
	free(body);
	return c->watching;
}

/* The answer is a line for each message. The first says that the watch is made, or is not. */
static bool has_news(const char *body)
{
	const char *end = strchr(body, '\n');

	return (end && end[1]) || strstr(body, "\"canceled\"") || strstr(body, "\"error\"");
}

/* Did a watch end for another reason than an event? */
static bool has_failed(const char *body)
{
	return !strstr(body, "\"events\"");
}

void etcd_client_watch(struct etcd_client *c, const json_t *range, uint64_t revision,
		       unsigned wait_ms)
{
	int64_t end = clock_now_ms() + wait_ms, left;
	struct http_answer a = {.body = ""};

	if ((!c->watching || c->watched != c->current) && !begin_watch(c, range, revision))
		return;
	while (c->watching && (left = end - clock_now_ms()) > 0)
		c->watching =
			http_wait(c->watch, (unsigned)left, &a) == -EAGAIN && !has_news(a.body);
	if (!c->watching && has_failed(a.body))
		c->current = (c->current + 1) % c->urls.n;
}
