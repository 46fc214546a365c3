/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/notify/sharing.h"

#include <fcntl.h>
#include <time.h>

#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/commit/events.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define SAVED_BYTES_MAX (16u << 20)
#define BEAT_MS		3000
#define WAITING_MAX	50u  /* events */
#define READS_MAX	512u /* datagrams in one tick */

static json_int_t get_integer(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

void sharing_open(struct sharing *s, const struct xbd_conf *conf, struct notify_record *told)
{
	char dir[CONF_PATH_MAX], *text;
	const json_t *address;
	size_t i;

	*s = (struct sharing){.told = told, .heard = json_object(), .events = json_array()};
	peers_open(&s->peers, conf, "notifier", PEERS_PORT_NOTIFIERS);
	s->self = (struct notify_host){.id = s->peers.id, .since_s = time(NULL)};
	own_run_dir(conf->run_dir, dir, sizeof(dir));
	snprintf(s->path, sizeof(s->path), "%.255s/notify.json", getenv("STATE_DIRECTORY") ?: dir);
	text = foreign_read(s->path, SAVED_BYTES_MAX);
	s->saved = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	notify_record_merge(told, json_object_get(s->saved, "told"));
	json_array_extend(s->events, json_object_get(s->saved, "events"));
	snprintf(s->peers.ip, sizeof(s->peers.ip), "%s", get_text(s->saved, "ip"));
	json_array_foreach(json_object_get(s->saved, "peers"), i, address)
	{
		json_object_set_new(s->peers.known, json_string_value(address),
				    json_integer(clock_now_ms()));
	}
	peers_bind(&s->peers);
}

void sharing_close(struct sharing *s)
{
	peers_close(&s->peers);
	json_decref(s->problems);
	json_decref(s->heard);
	json_decref(s->events);
	json_decref(s->saved);
}

/* Without the file, a restart during an outage of the metadata only repeats a message. */
static void save(struct sharing *s)
{
	json_t *addresses = json_array(), *listed;
	json_auto_t *o = NULL;
	const char *address;
	struct new_file f;

	json_object_foreach(s->peers.known, address, listed)
	{
		json_array_append_new(addresses, json_string(address));
	}
	o = json_pack("{s:o, s:s, s:o, s:o}", "told", notify_record_json(s->told), "ip",
		      s->peers.ip, "peers", addresses, "events", json_deep_copy(s->events));
	if (!o || json_equal(o, s->saved) || file_begin(&f, AT_FDCWD, s->path, NULL, 0600))
		return;
	json_dumpf(o, f.out, JSON_COMPACT);
	if (file_commit(&f, 0))
		return;
	json_decref(s->saved);
	s->saved = json_incref(o);
}

static json_t *describe_self(const struct sharing *s)
{
	return json_pack("{s:I, s:b}", "since", (json_int_t)s->self.since_s, "can_send",
			 s->self.can_send);
}

static json_t *make_beat(const struct sharing *s, bool wants_reply)
{
	json_t *o = describe_self(s);

	json_object_update_new(o, json_pack("{s:b, s:b, s:o}", "metadata", s->self.has_metadata,
					    "reply", wants_reply, "told",
					    notify_record_json(s->told)));
	return o;
}

/* Hosts that have the metadata only reply, so a healthy cluster exchanges no datagrams. */
static void exchange(struct sharing *s)
{
	const int64_t now_ms = clock_now_ms();
	const char *id;
	json_t *o;
	void *next;

	s->self.has_metadata = s->peers.is_joined;
	for (unsigned i = 0; i < READS_MAX && (o = peers_receive(&s->peers)); i++) {
		const char *address = get_text(o, "address");

		notify_record_merge(s->told, json_object_get(o, "told"));
		if (json_is_true(json_object_get(o, "reply")) &&
		    (s->self.has_metadata || !json_object_get(s->peers.known, address))) {
			json_auto_t *reply = make_beat(s, false);

			peers_send(&s->peers, address, reply);
		}
		json_object_set_new(o, "heard_ms", json_integer(now_ms));
		json_object_set_new(s->heard, get_text(o, "id"), o);
	}
	json_object_foreach_safe(s->heard, next, id, o)
	{
		if (now_ms - get_integer(o, "heard_ms") > NOTIFY_SILENT_MS)
			json_object_del(s->heard, id);
	}
	if (!s->self.has_metadata && now_ms >= s->beat_ms) {
		json_auto_t *beat = make_beat(s, true);

		peers_broadcast(&s->peers, beat);
		s->beat_ms = now_ms + BEAT_MS;
	}
}

void sharing_tick(void *sharing)
{
	struct sharing *s = sharing;

	peers_renew(&s->peers);
	exchange(s);
}

/* Any host stores a later record, as the sender may have had no metadata. */
static void sync_record(struct sharing *s)
{
	struct cluster *cl = &s->peers.cl;
	struct commit c = {.cl = cl};
	struct notify_record stored = {0};
	json_auto_t *old = NULL, *ours = NULL;
	uint64_t version;
	char *text;

	if (meta_get_json(cl->meta, META_KEY_NOTIFIED, &old, &version))
		return;
	notify_record_merge(&stored, old);
	notify_record_merge(s->told, old);
	ours = notify_record_json(s->told);
	if (!notify_record_merge(&stored, ours) || !(text = json_dumps(ours, JSON_COMPACT)))
		return;
	commit_put_text(&c, META_KEY_NOTIFIED, text, version);
	(void)commit_apply(&c);
	free(text);
}

static void flush_events(struct sharing *s)
{
	while (s->peers.is_joined && json_array_size(s->events)) {
		int err = event_append(&s->peers.cl, json_array_get(s->events, 0));

		if (err && err != META_EUNSURE)
			break;
		json_array_remove(s->events, 0);
	}
}

void sharing_sync(struct sharing *s)
{
	json_auto_t *about = describe_self(s);

	if (json_array_size(s->problems))
		json_object_set(about, "problems", s->problems);
	if (!peers_sync(&s->peers, about))
		sync_record(s);
	exchange(s);
	flush_events(s);
	save(s);
}

static bool outranks_us(const struct sharing *s, const char *id, const json_t *o, bool is_listed)
{
	const struct notify_host other = {
		.id = id,
		.since_s = get_integer(o, "since"),
		.can_send = json_is_true(json_object_get(o, "can_send")),
		.has_metadata = is_listed || json_is_true(json_object_get(o, "metadata")),
	};

	return notify_outranks(&other, &s->self);
}

bool sharing_is_sender(const struct sharing *s)
{
	json_t *members = s->self.has_metadata ? s->peers.members : NULL, *o;
	const char *id;

	json_object_foreach(members, id, o)
	{
		if (outranks_us(s, id, o, true))
			return false;
	}
	json_object_foreach(s->heard, id, o)
	{
		if (!json_object_get(members, id) && outranks_us(s, id, o, false))
			return false;
	}
	return true;
}

void sharing_add_event(struct sharing *s, json_t *event)
{
	const char *state = get_text(event, "state"), *last = "";
	const json_t *o;
	size_t i;

	json_array_foreach(s->events, i, o)
	{
		last = *get_text(o, "state") ? get_text(o, "state") : last;
	}
	if (json_array_size(s->events) < WAITING_MAX && (!*state || strcmp(state, last)))
		json_array_append(s->events, event);
	json_decref(event);
	flush_events(s);
}

void sharing_announce(struct sharing *s)
{
	json_auto_t *beat = make_beat(s, false);

	save(s);
	if (!s->self.has_metadata)
		peers_broadcast(&s->peers, beat);
	sharing_sync(s);
}
