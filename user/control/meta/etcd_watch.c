/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Waits for changes in etcd. Without a focus it watches the keys that every transaction writes.
 * With one it watches the records themselves, so that other changes cost it no request.
 */
#include <errno.h>
#include <string.h>

#include "base/json_items.h"
#include "control/meta/clients.h"
#include "control/meta/etcd_record.h"
#include "control/meta/follow.h"
#include "sys/io/clock.h"

#define EVERYTHING (META_CHANGED | META_RELAYED)
/* Cached copies also have keys that no focus covers, such as the list of renames. */
#define REFRESH_MS 600000

struct markers {
	uint64_t changed, relayed, revision;
};

static json_t *pack_span(const struct etcd *e, const char *first, const char *last,
			 const char *tail)
{
	return json_pack("{s:o, s:o}", "key", pack_key(e, first, ""), "range_end",
			 pack_key(e, last, tail));
}

/* All zero after an error. */
static int read_markers(struct etcd *e, struct markers *m)
{
	json_auto_t *name = pack_key(e, CHANGED, ""), *answer = NULL;
	int err = call_etcd(e, "kv/range", pack_span(e, CHANGED, CHANGED, "0"), &answer);

	*m = (struct markers){.revision = revision_of(answer)};
	FOR_ITEMS (pair, json_object_get(answer, "kvs")) {
		if (json_equal(json_object_get(pair, "key"), name))
			m->changed = version_of(pair);
		else
			m->relayed = version_of(pair);
	}
	return err;
}

/* Versions are compared for being other, not higher: etcd may have been restored from a backup. */
static int adopt_markers(struct etcd *e, const struct markers *m)
{
	int news = (m->changed != e->changed ? META_CHANGED : 0) |
		   (m->relayed != e->relayed ? META_RELAYED : 0);

	if (!e->revision || m->revision < e->revision) {
		news = EVERYTHING | (e->revision ? META_RENEWED : 0);
		etcd_client_end_watch(e->client);
	}
	e->revision = m->revision;
	e->changed = m->changed;
	e->relayed = m->relayed;
	return news;
}

static int watch_markers(struct etcd *e, unsigned wait_ms, int wake_fd)
{
	json_auto_t *ranges = json_pack("[o]", pack_span(e, CHANGED, CHANGED, "0"));
	json_auto_t *keys = json_array();
	struct markers m;
	int err, news;

	if (e->revision)
		(void)etcd_client_watch(e->client,
					&(struct etcd_watch){ranges, e->revision, wait_ms, wake_fd},
					keys);
	err = read_markers(e, &m);
	news = adopt_markers(e, &m);
	return err ?: news;
}

/* A space sorts before all characters of names. */
static json_t *pack_names(const struct etcd *e, const char *kind)
{
	struct key first, last;

	snprintf(first.text, sizeof(first.text), "%s/%s", kind, e->first);
	snprintf(last.text, sizeof(last.text), "%s/%s", kind, e->last);
	return pack_span(e, first.text, last.text, " ");
}

/* The first range has the keys "moved" and "networks", and the nodes. */
static json_t *pack_focus(const struct etcd *e)
{
	json_t *common = pack_span(e, META_KEY_MOVED, "node", "0");

	if (!json_object_size(e->focus))
		return json_pack("[o, o, o]", common, pack_range(e, "volume"),
				 pack_span(e, META_KEY_CLIENTS, META_KEY_CLIENTS, " "));
	return json_pack("[o, o, o]", common, pack_names(e, "volume"), pack_names(e, "relay"));
}

static int classify_key(const struct etcd *e, const json_t *packed)
{
	size_t skip = strlen(e->prefix), len = 0;
	char *key = etcd_unpack_bytes(packed, &len);
	const char *kind = key && len > skip ? key + skip : "";
	bool is_relay = !strncmp(kind, META_KEY_RELAY, strlen(META_KEY_RELAY));
	int news = META_CHANGED | META_COMMON;

	if (is_relay || !strncmp(kind, "volume/", strlen("volume/")))
		news = json_object_size(e->focus) &&
				       !json_object_get(e->focus, strchr(kind, '/') + 1)
			       ? 0
		       : is_relay ? META_RELAYED
				  : META_CHANGED;
	free(key);
	return news;
}

/* 0 after the timeout, the news, or an error of etcd_client_watch. */
static int await_records(struct etcd *e, unsigned wait_ms, int wake_fd)
{
	json_auto_t *ranges = pack_focus(e);
	int64_t end_ms = clock_now_ms() + wait_ms, left_ms = wait_ms;
	int news = 0, err;

	do {
		json_auto_t *keys = json_array();

		err = etcd_client_watch(
			e->client,
			&(struct etcd_watch){ranges, e->revision, (unsigned)left_ms, wake_fd},
			keys);
		FOR_ITEMS (key, keys)
			news |= classify_key(e, key);
		left_ms = end_ms - clock_now_ms();
	} while (!err && !news && left_ms > 0);
	return news ?: err;
}

/* The ranges of a watch are not in step, so e->revision stays as long as the watch does. */
static int watch_records(struct etcd *e, unsigned wait_ms, int wake_fd)
{
	int news = e->revision ? await_records(e, wait_ms, wake_fd) : -EPIPE, err;
	bool is_fresh = clock_now_ms() - e->refreshed_ms < REFRESH_MS;
	struct markers m;

	if (news > 0 || news == -ECANCELED || (!news && !wait_ms))
		return news > 0 ? news : 0;
	err = read_markers(e, &m);
	if (!err && !news && is_fresh && m.revision >= e->revision)
		return 0;
	etcd_client_end_watch(e->client);
	e->refreshed_ms = clock_now_ms();
	news = adopt_markers(e, &m);
	return err ?: news | (news & META_CHANGED ? META_COMMON : 0);
}

int etcd_watch(void *ctx, unsigned wait_ms, int wake_fd, char *why, size_t why_size)
{
	struct etcd *e = begin_call(ctx, why, why_size);

	return e->focus ? watch_records(e, wait_ms, wake_fd) : watch_markers(e, wait_ms, wake_fd);
}

/* The range of names only grows, because a new one needs a new watch. */
void etcd_focus(void *ctx, json_t *volumes)
{
	struct etcd *e = ctx;
	const char *name;
	json_t *unused;

	json_incref(volumes);
	json_decref(e->focus);
	e->focus = volumes;
	json_object_foreach(volumes, name, unused)
	{
		bool is_first = !*e->first || strcmp(name, e->first) < 0;
		bool is_last = strcmp(name, e->last) > 0;

		if (is_first)
			snprintf(e->first, sizeof(e->first), "%s", name);
		if (is_last)
			snprintf(e->last, sizeof(e->last), "%s", name);
		if (is_first || is_last)
			e->revision = 0;
	}
}
