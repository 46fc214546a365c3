/* SPDX-License-Identifier: BSD-2-Clause */
/* The text is {"id": N, "request": {...}}, and then {"id": N, "answer": {...}}. */
#include "control/meta/relay.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "sys/io/clock.h"
#include "control/meta/private.h"

#define POLL_MIN_MS 2u
#define POLL_MAX_MS 20u

struct relay_key {
	char text[META_KEY_MAX];
};

static struct relay_key name_key(const char *volume)
{
	struct relay_key k;

	snprintf(k.text, sizeof(k.text), META_KEY_RELAY "%s", volume);
	return k;
}

/* *out = NULL and *version = 0: there is none. */
static int read_message(struct meta *m, const char *volume, json_t **out, uint64_t *version)
{
	char *text;
	int err = meta_get_optional(m, name_key(volume).text, &text, version);

	*out = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	return err;
}

static int write_message(struct meta *m, const char *volume, json_int_t id, const char *kind,
			 const json_t *body, uint64_t *version)
{
	json_t *message = json_pack("{s:I, s:O}", "id", id, kind, body);
	char *text = message ? json_dumps(message, JSON_COMPACT) : NULL;

	json_decref(message);
	return meta_put(m, name_key(volume).text, text, version);
}

static json_int_t id_of(const json_t *message)
{
	return json_integer_value(json_object_get(message, "id"));
}

/* Take the answer, or put the request. The message of another command is left alone while that
 * command may still be running, which is as long as `polite`. */
static int look_for_answer(struct meta *m, struct meta_call *q, bool polite)
{
	json_t *message;
	uint64_t version;
	int err = read_message(m, q->volume, &message, &version);
	bool own = id_of(message) == q->id;

	if (own)
		q->answer = json_incref(json_object_get(message, "answer"));
	json_decref(message);
	if (!err && !own && !(version && polite)) {
		err = write_message(m, q->volume, q->id, "request", q->request, &version);
		own = !err;
	}
	q->version = own ? version : 0;
	return err == -XBD_ESTALE || err == -XBD_EEXISTS ? 0 : err;
}

int meta_relay_ask_all(struct meta *m, struct meta_call *calls, unsigned n, unsigned timeout_ms)
{
	unsigned left = n;
	uint64_t random;
	int err = xbd_random(&random, sizeof(random));

	for (unsigned ms = 0, pause = 0; !err && left && ms < timeout_ms; ms += pause) {
		if (ms)
			clock_sleep_ms(pause);
		pause = (unsigned)clamp_u64(ms / 4, POLL_MIN_MS, POLL_MAX_MS);
		for (struct meta_call *q = calls; !err && q < calls + n; q++) {
			if (q->answer)
				continue;
			q->id = (json_int_t)(random >> 12 | 1);
			err = look_for_answer(m, q, ms < timeout_ms / 4);
			left -= q->answer != NULL;
		}
	}
	for (unsigned i = 0; i < n; i++)
		if (calls[i].version) /* what stays is replaced by the next request */
			(void)meta_delete(m, name_key(calls[i].volume).text, calls[i].version);
	return err || !left ? err : -ETIME;
}

int meta_relay_ask(struct meta *m, const char *volume, const json_t *request, unsigned timeout_ms,
		   json_t **answer)
{
	struct meta_call q = {.volume = volume, .request = request};
	int err = meta_relay_ask_all(m, &q, 1, timeout_ms);

	*answer = q.answer;
	return err;
}

int meta_relay_read(struct meta *m, const char *volume, struct meta_relayed *out)
{
	json_t *message;
	int err = read_message(m, volume, &message, &out->version);

	out->id = id_of(message);
	out->request = json_incref(json_object_get(message, "request"));
	json_decref(message);
	return err;
}

int meta_relay_answer(struct meta *m, const char *volume, const struct meta_relayed *r,
		      const json_t *answer)
{
	uint64_t version = r->version;

	return write_message(m, volume, r->id, "answer", answer, &version);
}
