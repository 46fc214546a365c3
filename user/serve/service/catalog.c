/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/service/catalog.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/meta/clients.h"
#include "control/meta/follow.h"
#include "control/meta/snapshot.h"
#include "control/query/cache.h"
#include "volume/plan.h"

#define CHECK_MS   20000u /* finds a member of etcd that hangs */
#define PAUSE_MS   1000	  /* for a directory, and after an error */
#define GETS_MAX   8u	  /* for more changes, a scan is cheaper */
#define EVERYTHING (META_CHANGED | META_COMMON | META_RENEWED)

/* A record that cannot be used changes nothing: the worker reports it to a client. */
static void judge_record(struct catalog *c, struct meta *m, const char *name, const char *text)
{
	struct meta_volume v;
	int rank;

	if (meta_volume_parse(m, name, text, &v)) {
		if (!json_object_get(c->offered, name))
			json_object_set_new(c->offered, name, json_false());
		return;
	}
	rank = v.standbys.n ? volume_find_standby_rank(&v, &c->conf) : -1;
	json_object_set_new(c->offered, name,
			    json_boolean(!meta_is_hidden(&v) && (!v.standbys.n || rank >= 0)));
	catalog_note_place(c, &v, rank);
	meta_volume_free(&v);
}

static void keep_text(struct catalog *c, struct meta *m, const char *name, const char *text)
{
	if (!strcmp(get_text(c->texts, name), text))
		return;
	json_object_set_new(c->texts, name, json_string(text));
	judge_record(c, m, name, text);
}

static void forget_others(struct catalog *c, const json_t *existing)
{
	const char *name;
	json_t *unused;
	void *next;

	json_object_foreach_safe(c->offered, next, name, unused)
	{
		if (json_object_get(existing, name))
			continue;
		json_object_del(c->texts, name);
		json_object_del(c->versions, name);
		json_object_del(c->places, name);
		json_object_del(c->offered, name);
	}
}

static int read_all(struct catalog *c, struct meta *m)
{
	json_auto_t *texts = NULL, *versions = NULL;
	int err = meta_list_texts(m, "volume", &texts, &versions);
	const char *name;
	json_t *text;

	if (err)
		return err;
	c->offered = c->offered ?: json_object();
	forget_others(c, texts);
	json_object_foreach(texts, name, text)
	{
		keep_text(c, m, name, json_string_value(text));
	}
	json_object_update(c->versions, versions);
	return 0;
}

static int read_one(struct catalog *c, const char *name)
{
	uint64_t version = 0;
	char *text = NULL;
	int err = meta_volume_get_text(c->meta, name, &text, &version);

	if (text) {
		keep_text(c, c->meta, name, text);
		json_object_set_new(c->versions, name, json_integer((json_int_t)version));
	}
	free(text);
	return err == -XBD_ECORRUPT ? 0 : err;
}

/* One damaged record fails a scan, but the others can still be read. */
static int read_changed(struct catalog *c)
{
	json_auto_t *versions = NULL, *changed = json_array();
	int err = meta_list_versions(c->meta, "volume", "", "~", &versions);
	bool is_torn = false;
	const char *name;
	json_t *version;

	if (err)
		return err;
	json_object_foreach(versions, name, version)
	{
		if (!json_equal(version, json_object_get(c->versions, name)))
			json_array_append_new(changed, json_string(name));
	}
	if (json_array_size(changed) > GETS_MAX && (err = read_all(c, c->meta)) != -XBD_ECORRUPT)
		return err;
	c->offered = c->offered ?: json_object();
	forget_others(c, versions);
	err = 0;
	for (size_t i = 0; !err && i < json_array_size(changed); i++) {
		name = json_string_value(json_array_get(changed, i));
		err = read_one(c, name);
		is_torn |=
			meta_find_version(c->versions, name) != meta_find_version(versions, name);
	}
	if (!err && is_torn) /* a volume may now have a name that the list lacks */
		err = read_all(c, c->meta);
	return err == -XBD_ECORRUPT ? 0 : err;
}

/* A rename changes only volumes, and the list of renames. */
static int read_etcd(struct catalog *c, int news)
{
	struct meta *common = NULL;
	int err = meta_snapshot_begin(c->meta, &common) ?: read_changed(c);

	if (!err && c->common && !(news & META_COMMON))
		meta_snapshot_finish_from(c->common, common);
	else if (!err)
		err = meta_snapshot_finish(c->meta, common);
	meta_close(c->common);
	c->common = err ? NULL : common;
	if (err)
		meta_close(common);
	return err;
}

static void read_cached_copy(struct catalog *c)
{
	struct meta *copy;

	c->has_tried_copy = true;
	if (meta_last_copy_load(&copy, &c->conf, NULL))
		return;
	(void)catalog_read_clients(c, copy);
	(void)read_all(c, copy);
	meta_close(copy);
}

static void save_copy(struct catalog *c)
{
	struct cluster cl = {.conf = &c->conf, .meta = c->meta, .stop_fd = c->call.stop_fd};
	char *clients = c->clients ? meta_clients_encode(c->clients) : NULL;
	int err = cache_update(&cl, &(struct cache_records){c->common, c->texts, clients});

	snprintf(c->why, sizeof(c->why), "%.*s", (int)sizeof(c->why) - 1, err ? cl.why : "");
	free(clients);
}

static int follow_metadata(struct catalog *c)
{
	int news = meta_await_news(c->meta, c->owed ? 0 : CHECK_MS, c->wake_fd), err;

	if (news < 0)
		return news;
	if (!((news |= c->owed) & META_CHANGED)) {
		/* Nodes may have returned, or a volume with a former name has closed. */
		if (c->common && (*c->why || cache_has_leftovers(&c->conf, c->texts)))
			save_copy(c);
		return 0;
	}
	if (news & META_RENEWED)
		json_object_clear(c->versions);
	err = news & META_COMMON || !meta_is_remote(c->meta) ? catalog_read_clients(c, c->meta) : 0;
	err = err ?: meta_is_remote(c->meta) ? read_etcd(c, news) : read_all(c, c->meta);
	if (err)
		return err;
	c->why[0] = 0;
	if (meta_is_remote(c->meta))
		save_copy(c);
	return 0;
}

static int open_metadata(struct catalog *c)
{
	const struct meta_options o = {
		.etcd = &c->conf.etcd, .stop_fd = c->call.stop_fd, .run_dir = c->conf.run_dir};
	json_auto_t *all = json_object();
	int err = meta_open_with(&c->meta, c->conf.meta, &o, c->why, sizeof(c->why));

	if (!err)
		meta_focus(c->meta, all);
	return err;
}

static void run_round(struct loop_call *call)
{
	struct catalog *c = container_of(call, struct catalog, call);
	eventfd_t count;
	int err;

	if (!c->has_tried_copy) {
		read_cached_copy(c);
		if (c->offered) {
			catalog_publish(c);
			return;
		}
	}
	if (json_object_size(c->machines)) /* clients wait for the end of this round */
		(void)eventfd_write(c->wake_fd, 1);
	catalog_replace_machines(c);
	if (c->meta ? c->owed || !meta_is_remote(c->meta) : c->why[0])
		(void)poll(&(struct pollfd){c->wake_fd, POLLIN, 0}, 1, PAUSE_MS);
	err = c->meta ? 0 : open_metadata(c);
	if (!err && (err = follow_metadata(c)))
		snprintf(c->why, sizeof(c->why), "%s", meta_why(c->meta));
	c->owed = err ? EVERYTHING : 0;
	catalog_publish(c);
	(void)eventfd_read(c->wake_fd, &count);
}

static void free_catalog(struct loop_call *call)
{
	struct catalog *c = container_of(call, struct catalog, call);

	meta_close(c->meta);
	meta_close(c->common);
	json_decref(c->offered);
	json_decref(c->texts);
	json_decref(c->versions);
	json_decref(c->places);
	json_decref(c->clients);
	json_decref(c->portals);
	json_decref(c->machines);
	json_decref(c->refused);
	json_decref(c->published);
	if (c->wake_fd >= 0)
		close(c->wake_fd);
	free(c);
}

struct catalog *catalog_new(const struct xbd_conf *conf, struct loop_task *task)
{
	struct catalog *c = malloc(sizeof(*c));

	if (!c)
		return NULL;
	*c = (struct catalog){.call = {run_round, free_catalog, task},
			      .conf = *conf,
			      .wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
			      .texts = json_object(),
			      .versions = json_object(),
			      .places = json_object(),
			      .machines = json_object(),
			      .owed = EVERYTHING};
	if (c->wake_fd >= 0 && c->texts && c->versions && c->places && c->machines)
		return c;
	free_catalog(&c->call);
	return NULL;
}

void catalog_wake(struct catalog *c)
{
	(void)eventfd_write(c->wake_fd, 1);
}
