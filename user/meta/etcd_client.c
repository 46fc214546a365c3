/* SPDX-License-Identifier: BSD-2-Clause */
#include "meta/etcd_client.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "meta/http.h"

#define MEMBERS_MAX  9u
#define FIRST_TRY_MS 1000u
#define PAUSE_MS     200
#define PASSWORD_MAX 256
#define URL_MAX	     (CONF_PATH_MAX + 32)
#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"

/* Status codes of gRPC. */
enum { CODE_DENIED = 7, CODE_UNAUTHENTICATED = 16 };

struct etcd_client {
	struct conf_etcd conf;
	int stop_fd;
	char urls[CONF_PATH_MAX]; /* cut into the members */
	const char *member[MEMBERS_MAX];
	unsigned nmembers, current;
	struct http *calls, *watch;
	bool watching;
	unsigned watched; /* member */
	bool logged_in;
	char *token;	/* NULL: none is needed */
	char said[256]; /* by the last member that was tried */
};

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

static int64_t now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

static bool is_url(const char *url)
{
	size_t scheme = !strncmp(url, "http://", 7) ? 7 : !strncmp(url, "https://", 8) ? 8 : 0;

	return scheme && url[scheme] && !url[scheme + strspn(url + scheme, HOST_LETTERS)];
}

static int parse_members(struct etcd_client *c, const char *urls, char *why, size_t why_size)
{
	char *rest = c->urls, *url;

	if (strchr(urls, '@')) /* not repeated: it may hold a password */
		return text_why(why, why_size, -EINVAL,
				"a URL of etcd names a user: take that out, and set etcd.user and "
				"etcd.password_file");
	snprintf(c->urls, sizeof(c->urls), "%s", urls);
	while ((url = strsep(&rest, ","))) {
		url += strspn(url, " ");
		if (*url && url[strlen(url) - 1] == '/')
			url[strlen(url) - 1] = 0;
		if (!is_url(url) || c->nmembers == MEMBERS_MAX)
			return text_why(why, why_size, -EINVAL,
					"metadata location \"etcd:%s\" is not understood: write "
					"etcd:http://HOST:2379,http://HOST:2379 or the same with "
					"https, with up to %u members",
					urls, MEMBERS_MAX);
		c->member[c->nmembers++] = url;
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
		return text_why(why, why_size, -EINVAL,
				"etcd.user and etcd.password_file go together: set both or none");
	if (e->key_file[0] && !e->cert_file[0])
		return text_why(why, why_size, -EINVAL,
				"etcd.key_file is of no use without etcd.cert_file: set that, too");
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

/* etcd has answered, but not with what was asked for. -ECONNRESET: another member may do better. */
static int classify_refusal(struct etcd_client *c, const struct http_answer *a, const json_t *o)
{
	const char *message = json_string_value(json_object_get(o, "message"));
	json_int_t code = json_integer_value(json_object_get(o, "code"));

	if (!message && strstr(a->body, "CommonName"))
		return text_why(c->said, sizeof(c->said), -EACCES,
				"where etcd has users, etcd.cert_file must not have a common name");
	if (!message)
		return text_why(c->said, sizeof(c->said),
				a->status >= 500 ? -ECONNRESET : -ECONNREFUSED,
				"HTTP status %ld without an answer of etcd: is it its port for "
				"clients, with the right scheme, and enable-grpc-gateway on?",
				a->status);
	snprintf(c->said, sizeof(c->said), "%s", message);
	if (code == CODE_UNAUTHENTICATED || strstr(message, "user name is empty") ||
	    strstr(message, "revision of auth store is old"))
		return -EKEYEXPIRED;
	if (code == CODE_DENIED || strstr(message, "authentication failed"))
		return -EACCES;
	if (strstr(message, "no leader")) /* it has not begun */
		return -ETIMEDOUT;
	return a->status >= 500 || a->status == 408 || strstr(message, "too many requests")
		       ? -ECONNRESET
		       : -EIO;
}

/* One request to the current member. Errors as of http_wait and classify_refusal. */
static int post_request(struct etcd_client *c, const char *method, const json_t *request,
			unsigned timeout_ms, json_t **answer)
{
	char url[URL_MAX], *body = json_dumps(request, JSON_COMPACT);
	struct http_request r = {url, body, c->token, timeout_ms};
	struct http_answer a;
	json_t *o;
	int err;

	if (!body)
		return text_why(c->said, sizeof(c->said), -ENOMEM, "out of memory");
	snprintf(url, sizeof(url), "%s/v3/%s", c->member[c->current], method);
	err = http_post(c->calls, &r, &a);
	free(body);
	if (err)
		return text_why(c->said, sizeof(c->said), err, "%s", a.why);
	o = json_loads(a.body, 0, NULL);
	if (a.status == 200 && json_object_get(o, "header")) {
		*answer = o;
		return 0;
	}
	err = classify_refusal(c, &a, o);
	json_decref(o);
	return err;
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

static int log_in(struct etcd_client *c, unsigned timeout_ms)
{
	json_t *request = json_pack("{s:s, s:o}", "name", c->conf.user, "password",
				    read_password(c->conf.password_file));
	json_t *answer = NULL;
	const char *token;
	int err;

	if (!request)
		return text_why(c->said, sizeof(c->said), -EACCES,
				"the first line of etcd.password_file is no password");
	free(c->token);
	c->token = NULL;
	err = post_request(c, "auth/authenticate", request, timeout_ms, &answer);
	json_decref(request);
	if (err == -EIO && strstr(c->said, "not enabled")) /* hosts are set up before etcd is */
		err = 0;
	token = json_string_value(json_object_get(answer, "token"));
	if (token && !strpbrk(token, "\r\n"))
		c->token = strdup(token);
	json_decref(answer);
	c->logged_in = !err;
	return err == -ECONNRESET ? -ETIMEDOUT : err; /* the call itself was not sent */
}

/* A token ends when it is not used for a while, and with the member that gave it. */
static int try_member(struct etcd_client *c, struct etcd_call *call, unsigned timeout_ms)
{
	int err = -EKEYEXPIRED;

	for (int tries = 0; tries < 3 && err == -EKEYEXPIRED; tries++) {
		err = c->conf.user[0] && !c->logged_in ? log_in(c, timeout_ms) : 0;
		if (!err)
			err = post_request(c, call->method, call->request, timeout_ms,
					   &call->answer);
		if (err == -EKEYEXPIRED)
			c->logged_in = false;
	}
	call->repeated |= err == -ECONNRESET;
	return err == -EKEYEXPIRED ? -EACCES : err;
}

static bool is_members_fault(int err)
{
	return err == -ECONNREFUSED || err == -ECONNRESET || err == -ETIMEDOUT;
}

/* How long one member may take in the first round; twice as long in each further one. */
static int64_t choose_patience(const struct etcd_client *c)
{
	if (c->nmembers == 1)
		return c->conf.timeout_ms;
	return c->conf.timeout_ms / 10 > FIRST_TRY_MS ? c->conf.timeout_ms / 10 : FIRST_TRY_MS;
}

/* Rounds go on while a member is there that may soon answer: electing a leader takes seconds. */
static int try_members(struct etcd_client *c, struct etcd_call *call, unsigned *last)
{
	int64_t end = now_ms() + c->conf.timeout_ms, left;
	struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};

	for (int64_t each = choose_patience(c);; each *= each < end - now_ms() ? 2 : 1) {
		bool hope = false;

		for (unsigned i = 0; i < c->nmembers; i++) {
			int err;

			left = end - now_ms();
			if (left <= 0)
				return META_EUNREACHABLE;
			*last = c->current;
			err = try_member(c, call, (unsigned)(each < left ? each : left));
			if (!is_members_fault(err))
				return err;
			hope |= err != -ECONNREFUSED;
			c->current = (c->current + 1) % c->nmembers;
		}
		if (!hope || end - now_ms() < 2L * PAUSE_MS)
			return META_EUNREACHABLE;
		if (poll(&stop, 1, PAUSE_MS) > 0)
			return -ECANCELED;
	}
}

int etcd_client_call(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size)
{
	unsigned last = c->current;
	int err;

	call->answer = NULL;
	call->repeated = false;
	if (!call->request)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	err = try_members(c, call, &last);
	json_decref(call->request);
	call->request = NULL;
	if (err == META_EUNREACHABLE)
		return text_why(why, why_size, err,
				"the cluster's records cannot be reached: no member of etcd serves "
				"them (%s: %s); a majority of the members has to run",
				c->member[last], c->said);
	if (err == -EACCES)
		return text_why(why, why_size, err,
				"etcd at %s does not let this host in (%s): etcd.user and "
				"etcd.password_file must name a user that may read and write %s",
				c->member[last], c->said, c->conf.prefix);
	return err ? text_why(why, why_size, err, "etcd at %s: %s", c->member[last], c->said) : 0;
}

static bool begin_watch(struct etcd_client *c, const json_t *range, uint64_t revision)
{
	json_t *o = json_pack("{s:{s:O, s:O, s:o}}", "create_request", "key",
			      json_object_get(range, "key"), "range_end",
			      json_object_get(range, "range_end"), "start_revision",
			      etcd_pack_number(revision + 1));
	char url[URL_MAX], *body = o ? json_dumps(o, JSON_COMPACT) : NULL;
	struct http_request r = {url, body, c->token, 0};

	snprintf(url, sizeof(url), "%s/v3/watch", c->member[c->current]);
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

void etcd_client_watch(struct etcd_client *c, const json_t *range, uint64_t revision,
		       unsigned wait_ms)
{
	int64_t end = now_ms() + wait_ms, left;
	struct http_answer a;

	if ((!c->watching || c->watched != c->current) && !begin_watch(c, range, revision))
		return;
	while (c->watching && (left = end - now_ms()) > 0)
		c->watching =
			http_wait(c->watch, (unsigned)left, &a) == -EAGAIN && !has_news(a.body);
}
