/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/commit/events.h"

#include <time.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/commit/commit.h"

const char *event_name_host(const struct xbd_conf *conf, char name[XBD_NAME_MAX + 1])
{
	char host[XBD_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	return event_clean_text(*conf->export.host ? conf->export.host : host, name, sizeof(host));
}

const char *event_clean_text(const char *text, char *out, size_t size)
{
	for (char *c = text_copy_sanitized(out, size, text); *c; c++)
		if (*c & 0x80) /* the header of a mail takes only ASCII */
			*c = '?';
	return out;
}

json_t *event_make(const struct xbd_conf *conf, const char *kind, const char *text)
{
	char host[XBD_NAME_MAX + 1], clean[EVENT_TEXT_MAX];

	return json_pack("{s:I, s:s, s:s, s:s}", "time", (json_int_t)time(NULL), "kind", kind,
			 "host", event_name_host(conf, host), "text",
			 event_clean_text(text, clean, sizeof(clean)));
}

static int put_event(struct cluster *cl, json_t *head, uint64_t head_version, json_t *event)
{
	const json_int_t number = json_integer_value(json_object_get(head, "number")) + 1;
	struct commit c = {.cl = cl, .ignores_claims = true};
	char key[META_EVENT_KEY_MAX], *head_text, *text;
	json_auto_t *old = NULL;
	uint64_t version;
	int err;

	meta_event_key((uint64_t)number, key);
	err = cluster_result(cl, meta_get_json(cl->meta, key, &old, &version));
	if (err)
		return err;
	json_object_set(head, "state",
			json_object_get(event, "state") ?: json_object_get(head, "state"));
	json_object_del(event, "state");
	json_object_set_new(head, "number", json_integer(number));
	json_object_set_new(event, "number", json_integer(number));
	head_text = json_dumps(head, JSON_COMPACT);
	text = json_dumps(event, JSON_COMPACT);
	commit_put_text(&c, key, text, version);
	commit_put_text(&c, META_KEY_EVENTS, head_text, head_version);
	err = text && head_text ? commit_apply(&c) : cluster_fail_memory(cl);
	free(head_text);
	free(text);
	return err;
}

static int try_append(struct cluster *cl, const json_t *event)
{
	json_auto_t *head = NULL, *copy = json_deep_copy(event);
	uint64_t version;
	int err = cluster_result(cl, meta_get_json(cl->meta, META_KEY_EVENTS, &head, &version));

	if (!json_is_object(head)) {
		json_decref(head);
		head = json_pack("{s:s}", "state", health_words[HEALTH_GOOD]);
	}
	if (err || (*get_text(event, "state") &&
		    !strcmp(get_text(event, "state"), get_text(head, "state"))))
		return err;
	return put_event(cl, head, version, copy);
}

int event_append(struct cluster *cl, const json_t *event)
{
	int err = cluster_open(cl, false);

	if (err)
		return err;
	for (int tries = 1;; tries++) {
		err = try_append(cl, event);
		if ((err != -XBD_ESTALE && err != -XBD_EEXISTS) || tries == CLUSTER_PUT_TRIES)
			return err;
	}
}
