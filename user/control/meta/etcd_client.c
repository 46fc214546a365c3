/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/etcd_client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/json_items.h"
#include "base/time.h"
#include "control/meta/etcd_private.h"
#include "sys/io/clock.h"

#define FIRST_TRY_MS   1000u
#define STAGGER_MS     50 /* until the next member is probed as well */
#define BACKOFF_MS     100u
#define BACKOFF_MAX_MS 400u
#define CONFIRM_MS     10000 /* etcd may drop the end of a request once it has begun to reply */

int etcd_client_open(struct etcd_client **out, const char *urls, const struct meta_options *o,
		     char *why, size_t why_size)
{
	struct etcd_client *c = calloc(1, sizeof(*c));
	int err;

	if (!c)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	c->stop_fd = o->stop_fd ? *o->stop_fd : -1;
	err = etcd_take_settings(c, urls, o, why, why_size)
		      ?: http_open(&c->calls, &c->conf, c->stop_fd, why, why_size);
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
 * A token ends when it is not used for a while. A login may take two thirds of the time that is
 * left: etcd also hashes the passwords of logins that their clients have given up.
 */
int etcd_try_member(struct etcd_client *c, const char *member, struct etcd_call *call,
		    unsigned timeout_ms, int64_t end)
{
	int err = -EKEYEXPIRED;

	for (int tries = 0; tries < 3 && err == -EKEYEXPIRED; tries++) {
		unsigned login_ms = (unsigned)max_u64(etcd_time_left(end) * 2ull / 3,
						      min_u64(timeout_ms, etcd_time_left(end)));

		err = c->conf.user[0] && !c->logged_in ? etcd_log_in(c, member, login_ms) : 0;
		if (!err)
			err = etcd_post(c, member, call,
					(unsigned)min_u64(timeout_ms, etcd_time_left(end)));
		if (err == -EKEYEXPIRED)
			c->logged_in = false;
	}
	return err == -EKEYEXPIRED ? -EACCES : err;
}

/*
 * Makes the first member that serves a read the current one, so that a member that is cut off costs
 * STAGGER_MS and not a timeout. A demand to log in comes only after the read has found a quorum.
 */
static void choose_member(struct etcd_client *c, int64_t end)
{
	struct etcd_call probe = {"kv/range", json_pack("{s:s}", "key", "AA==")};
	unsigned sent = 0, pending = 0;
	int64_t next_at = 0;
	struct http_answer a;
	int err = 0;

	while (!c->is_chosen && err != -ECANCELED && (pending || sent < c->urls.n) &&
	       clock_now_ms() < end) {
		if (sent < c->urls.n && (!pending || clock_now_ms() >= next_at)) {
			unsigned i = (c->current + sent++) % c->urls.n;

			pending += !etcd_send(c, c->urls.at[i], &probe,
					      (struct http_request){.slot = i});
			next_at = sent < c->urls.n ? clock_now_ms() + STAGGER_MS : end;
		}
		err = http_wait(c->calls, etcd_time_left(next_at), &a);
		if (err == -EAGAIN || err == -ECANCELED)
			continue;
		pending--;
		err = etcd_take_reply(c, &probe, err, &a);
		c->is_chosen = !err || err == -EKEYEXPIRED || err == -EACCES;
		c->current = c->is_chosen ? a.slot : c->current;
	}
	http_cancel(c->calls);
	json_decref(probe.request);
	json_decref(probe.answer);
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

/* Any failure may be specific to one member, so all are tried. *hope: one may serve soon. */
static int try_round(struct etcd_client *c, struct etcd_call *call, unsigned each_ms, int64_t end,
		     bool *hope, char *why, size_t why_size)
{
	int result = META_EUNREACHABLE;

	if (!c->is_chosen && c->urls.n > 1)
		choose_member(c,
			      clock_now_ms() + (int64_t)min_u64(each_ms, etcd_time_left(end) / 2));
	for (unsigned i = 0; i < c->urls.n && clock_now_ms() < end; i++) {
		int err = etcd_try_member(c, c->urls.at[c->current], call, each_ms, end);

		if (!err)
			return 0;
		if (err == -ECANCELED || err == -ENOMEM)
			return explain_failure(c, err, why, why_size);
		if (err == -EACCES || err == -EIO)
			result = explain_failure(c, err, why, why_size);
		else if (result == META_EUNREACHABLE)
			explain_failure(c, result, why, why_size);
		*hope |= err != -ECONNREFUSED;
		c->current = (c->current + 1) % c->urls.n;
	}
	if (result == META_EUNREACHABLE) /* a restored etcd blocks on a token from its future */
		c->is_chosen = c->logged_in = false;
	return result;
}

/*
 * Unless a member refuses the request itself, rounds continue while one may serve soon: electing a
 * leader takes seconds. The backoff is random, so that clients do not return all at once.
 */
static int try_members(struct etcd_client *c, struct etcd_call *call, char *why, size_t why_size)
{
	int64_t end = clock_now_ms() + c->conf.timeout_ms;
	struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};
	uint64_t backoff = 0;
	uint16_t random = 0;

	etcd_follow_settings(c, false);
	explain_failure(c, META_EUNREACHABLE, why, why_size);
	for (int64_t each = choose_patience(c);; each *= each < end - clock_now_ms() ? 2 : 1) {
		bool hope = false;
		int result = try_round(c, call, (unsigned)each, end, &hope, why, why_size);

		if (result != META_EUNREACHABLE)
			return result;
		if (etcd_follow_settings(c, true))
			continue;
		backoff = backoff_next(backoff, BACKOFF_MS, BACKOFF_MAX_MS);
		if (!hope || etcd_time_left(end) < 2 * backoff)
			return result;
		(void)xbd_random(&random, sizeof(random));
		if (poll(&stop, 1, (int)(backoff / 2 + random % backoff)) > 0)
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

const char *etcd_client_metrics(struct etcd_client *c, const char *member)
{
	char url[ETCD_REQUEST_URL_MAX];
	struct http_answer a;

	snprintf(url, sizeof(url), "%s/metrics", member ?: c->urls.at[c->current]);
	if (http_begin(c->calls, &(struct http_request){url, "", NULL, FIRST_TRY_MS}) ||
	    http_finish(c->calls, &a))
		return "";
	return a.status == 200 ? a.body : "";
}

static char *format_watch(const struct etcd_watch *w)
{
	char *body = NULL;
	size_t len;
	FILE *f = open_memstream(&body, &len);

	if (!f)
		return NULL;
	FOR_ITEMS (range, w->ranges) {
		json_auto_t *o = json_pack("{s:{s:O, s:O, s:o}}", "create_request", "key",
					   json_object_get(range, "key"), "range_end",
					   json_object_get(range, "range_end"), "start_revision",
					   etcd_pack_number(w->revision + 1));

		json_dumpf(o, f, JSON_COMPACT);
	}
	fclose(f);
	return body;
}

static bool begin_watch(struct etcd_client *c, const struct etcd_watch *w)
{
	int wake_fd = w->wake_fd >= 0 ? w->wake_fd : c->stop_fd;
	char url[ETCD_REQUEST_URL_MAX], *body = format_watch(w);
	struct http_request r = {url, body, c->token, 0};

	snprintf(url, sizeof(url), "%s/v3/watch", c->urls.at[c->current]);
	c->watched = c->current;
	c->watch_revision = w->revision;
	c->unconfirmed = json_array_size(w->ranges);
	c->confirm_by_ms = clock_now_ms() + CONFIRM_MS;
	c->watching = body && (c->watch || !http_open(&c->watch, &c->conf, wake_fd, NULL, 0)) &&
		      !http_begin(c->watch, &r);
	free(body);
	return c->watching;
}

void etcd_client_end_watch(struct etcd_client *c)
{
	if (c->watching)
		http_cancel(c->watch);
	c->watching = false;
}

/* The reply has a line for each message. False: one of them ends the watch. */
static bool take_messages(struct etcd_client *c, const char *body, uint64_t revision, json_t *keys)
{
	const char *at = body;
	bool is_open = true;

	for (const char *end; (end = strchr(at, '\n')); at = end + 1) {
		json_auto_t *message = json_loadb(at, (size_t)(end - at), 0, NULL);
		const json_t *result = json_object_get(message, "result");

		is_open &= result && !json_is_true(json_object_get(result, "canceled"));
		c->unconfirmed -=
			c->unconfirmed && json_is_true(json_object_get(result, "created"));
		FOR_ITEMS (event, json_object_get(result, "events")) {
			const json_t *pair = json_object_get(event, "kv");

			if (etcd_unpack_number(json_object_get(pair, "mod_revision")) > revision)
				json_array_append(keys, json_object_get(pair, "key"));
		}
	}
	http_consume(c->watch, (size_t)(at - body));
	return is_open;
}

int etcd_client_watch(struct etcd_client *c, const struct etcd_watch *w, json_t *keys)
{
	int64_t end = clock_now_ms() + w->wait_ms;

	/* A recovery lowers the revision, and etcd would wait until it is reached again. */
	if (c->watching && (c->watched != c->current || w->revision < c->watch_revision)) {
		etcd_client_end_watch(c);
		return -EPIPE;
	}
	if (!c->watching && !begin_watch(c, w))
		return -EPIPE;
	do {
		int64_t until = c->unconfirmed && c->confirm_by_ms < end ? c->confirm_by_ms : end;
		int64_t left_ms = until - clock_now_ms();
		struct http_answer a;
		int err = http_wait(c->watch, left_ms > 0 ? (unsigned)left_ms : 0, &a);

		if (err == -ECANCELED)
			return err;
		if (!take_messages(c, a.body, w->revision, keys) || err != -EAGAIN ||
		    (c->unconfirmed && left_ms <= 0 && until != end)) {
			etcd_client_end_watch(c);
			c->current = (c->current + 1) % c->urls.n;
			json_array_clear(keys);
			return -EPIPE;
		}
	} while (!json_array_size(keys) && clock_now_ms() < end);
	return 0;
}
