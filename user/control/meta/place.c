/* SPDX-License-Identifier: BSD-2-Clause */
/* The place where the records are: from its location to its backend, and on where they moved. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "control/meta/follow.h"
#include "control/meta/private.h"
#include "engine/health/etcd.h"
#include "sys/io/clock.h"

#define MOVES_MAX 8

/* NULL = the location is none. *place: what the backend needs of it. */
static const struct meta_backend_ops *find_backend(const char *location, const char **place)
{
	*place = location;
	if (*location == '/')
		return &meta_backend_file;
	if (strncmp(location, "file:/", 6) && strncmp(location, "etcd:", 5))
		return NULL;
	*place = location + 5;
	return *location == 'f' ? &meta_backend_file : &meta_backend_etcd;
}

/* m gets the backend of this location. On failure it keeps the one that it has. */
static int open_backend(struct meta *m, const char *location, bool create)
{
	struct meta_options o = m->options;
	const char *place;
	const struct meta_backend_ops *ops = find_backend(location, &place);
	void *ctx;
	int err;

	if (!ops || (ops == &meta_backend_etcd && !o.etcd) || strlen(location) >= CONF_PATH_MAX)
		return meta_fail(m, -EINVAL,
				 "invalid metadata location \"%.200s\": use /DIRECTORY, "
				 "file:/DIRECTORY or etcd:URL,URL,URL",
				 strchr(location, '@') ? "..." : location);
	o.create = create;
	err = ops->open(&ctx, place, &o, m->why, sizeof(m->why));
	if (err)
		return err;
	if (m->ops)
		m->ops->close(m->ctx);
	m->ops = ops;
	m->ctx = ctx;
	snprintf(m->location, sizeof(m->location), "%s", location);
	snprintf(m->place, sizeof(m->place), "%s", ops == &meta_backend_etcd ? "etcd" : place);
	return 0;
}

static void reload_settings(struct meta *m)
{
	if (!*m->etcd.source || m->options.this_place || clock_now_ms() < m->reload_at)
		return;
	m->reload_at = clock_now_ms() + META_RELOAD_MS;
	m->has_new_setting |= meta_reload_settings(&m->etcd);
}

/* The etcd that the settings name by now, if m was opened with their directory. */
static const char *find_new_setting(const struct meta *m)
{
	return m->options.follows_meta && m->ops != &meta_backend_etcd &&
			       meta_names_etcd(m->etcd.source_meta)
		       ? m->etcd.source_meta
		       : NULL;
}

/* The settings may be changed before the records are copied. */
static bool is_replaced_by(struct meta *m, const char *location)
{
	struct meta_cluster ours, theirs;
	struct meta other = {.options = m->options};
	int err = meta_cluster_get(m, &ours);
	bool is_same;

	if (err)
		return err == -XBD_ENOTFOUND;
	if (open_backend(&other, location, false))
		return false;
	is_same = !meta_cluster_get(&other, &theirs) && uuid_equal(&ours.uuid, &theirs.uuid);
	other.ops->close(other.ctx);
	return is_same;
}

/*
 * f->done: the records are at f->to by now. The settings know better than a directory: it names the
 * members that etcd had at the time of the move, and its copies on other hosts name none.
 */
static int find_successor(struct meta *m, struct meta_forward *f)
{
	int err = meta_forward_get(m, f);
	const char *setting;

	reload_settings(m);
	setting = find_new_setting(m);
	if (!err && setting && (f->version ? f->done : is_replaced_by(m, setting))) {
		snprintf(f->to, sizeof(f->to), "%s", setting);
		f->done = true;
	}
	return err;
}

/* A directory may be deleted after the move, or never have existed on this host. */
static int open_location(struct meta *m, const char *location, bool create)
{
	int err = open_backend(m, location, create && !find_new_setting(m));

	if (err != -ENOENT)
		return err;
	reload_settings(m);
	return find_new_setting(m) ? open_backend(m, find_new_setting(m), false) : err;
}

static int open_first(struct meta *m, const char *location, const struct meta_options *o)
{
	m->options = *o;
	if (o->etcd && !o->this_place) {
		const char *now;

		m->etcd = *o->etcd;
		m->options.etcd = &m->etcd;
		m->options.follows_meta = !strcmp(location, m->etcd.source_meta);
		now = meta_update_location(location, &m->etcd);
		location = meta_names_etcd(location) ? now : location;
		m->reload_at = *m->etcd.source ? clock_now_ms() + META_RELOAD_MS : 0;
	}
	return open_location(m, location, o->create);
}

static int follow_moves(struct meta *m)
{
	struct meta_forward f;
	char why[META_WHY_MAX];

	for (int moves = 0; moves < MOVES_MAX; moves++) {
		int err = find_successor(m, &f);

		if (err || !f.done)
			return err;
		err = open_backend(m, f.to, false);
		if (!err)
			continue;
		memcpy(why, m->why, sizeof(why));
		/* not -ENOENT, which says that this host has no records and needs none */
		return meta_fail(m, err == -ENOENT ? -ENXIO : err,
				 "the metadata has moved from %.100s to %.150s: %.200s", m->place,
				 f.to, why);
	}
	return meta_fail(m, -XBD_ECONFIG,
			 "the metadata has moved too many times: set meta to its current location");
}

int meta_open_with(struct meta **out, const char *location, const struct meta_options *o, char *why,
		   size_t why_size)
{
	struct meta *m = calloc(1, sizeof(*m));
	int err;

	if (!m)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	err = open_first(m, location, o);
	if (!err && !o->this_place)
		err = follow_moves(m);
	if (err) {
		text_why(why, why_size, err, "%s", *m->why ? m->why : "out of memory");
		meta_close(m);
		return err;
	}
	m->why[0] = 0;
	*out = m;
	return 0;
}

struct meta *meta_open_server(const char *location, const struct meta_options *o)
{
	struct meta *m = calloc(1, sizeof(*m));
	int err = m ? open_first(m, location, o) : -ENOMEM;
	struct meta_forward f = {.done = true};

	for (int moves = 0; !err && !meta_is_remote(m) && f.done && moves < MOVES_MAX; moves++)
		err = find_successor(m, &f) ?: f.done ? open_backend(m, f.to, false) : 0;
	if (!err && m->ops->list_members)
		return m;
	meta_close(m);
	return NULL;
}

int meta_list_members(struct meta *m, unsigned timeout_ms, struct etcd_members *out)
{
	out->n = 0;
	return m->ops->list_members
		       ? m->ops->list_members(m->ctx, timeout_ms, out, m->why, sizeof(m->why))
		       : 0;
}

const char *meta_location(const struct meta *m)
{
	return m->location;
}

void meta_close(struct meta *m)
{
	if (!m)
		return;
	if (m->ops)
		m->ops->close(m->ctx);
	json_decref(m->guards);
	json_decref(m->focus);
	free(m);
}

const char *meta_why(const struct meta *m)
{
	return m->why;
}

bool meta_is_remote(const struct meta *m)
{
	return m->ops->watch;
}

bool meta_has_moved(struct meta *m)
{
	struct meta_forward f;

	return !find_successor(m, &f) && f.done;
}

void meta_check_server(struct meta *m, struct meta_server *out)
{
	*out = (struct meta_server){0};
	if (m->ops->check)
		m->ops->check(m->ctx, out);
}

int meta_await_news(struct meta *m, unsigned wait_ms, int wake_fd)
{
	char place[sizeof(m->place)], location[sizeof(m->location)];
	bool has_focus = m->focus && m->ops->focus;
	int news = META_CHANGED, err = 0;

	memcpy(place, m->place, sizeof(place));
	memcpy(location, m->location, sizeof(location));
	if (has_focus)
		m->ops->focus(m->ctx, m->focus);
	if (m->ops->watch)
		news = m->ops->watch(m->ctx, wait_ms, wake_fd, m->why, sizeof(m->why));
	else
		err = open_location(m, place, false);
	reload_settings(m);
	if (news >= 0 && m->has_new_setting) /* cached copies are named after it */
		news |= META_CHANGED | META_RENEWED;
	m->has_new_setting = false;
	if (m->focus && news > 0 && news & META_CHANGED && (!has_focus || news & META_RENEWED))
		news |= META_COMMON;
	if (!err && news > 0 && !m->options.this_place &&
	    news & (m->focus ? META_COMMON : META_CHANGED))
		err = follow_moves(m);
	if (news > 0 && strcmp(location, m->location))
		news |= META_RENEWED;
	return err ? err : news;
}

int meta_watch(struct meta *m, unsigned wait_ms)
{
	int news = meta_await_news(m, wait_ms, -1);

	return news < 0 ? news : news & (META_CHANGED | META_RELAYED);
}
