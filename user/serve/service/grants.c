/* SPDX-License-Identifier: BSD-2-Clause */
/* Grants go to the workers, and the paths and confirmations of those go to the portal's report. */
#include "base/crc32c.h"
#include "control/meta/holder.h"
#include "control/query/portals.h"
#include "serve/service/private.h"
#include "serve/service/publications.h"
#include "sys/io/clock.h"

#define REPORT_NS    (250 * NS_MS) /* each is a write to etcd */
#define END_MS	     500
#define TAGS_MAX     1500u /* they fit in META_LOCK_TEXT_MAX */
#define REFUSALS_MAX 8u
#define REPORTS_AGE_NS                                                                             \
	(30 * NS_S) /* the catalog has read those of the other hosts again by then                 \
		     */

static void forget_revoked(struct offer *o, const json_t *clients)
{
	const char *name;
	json_t *since;

	json_object_foreach(o->grants.clients, name, since)
	{
		if (!json_equal(since, json_object_get(clients, name)))
			json_object_del(o->lost, name);
	}
}

void grants_forget_returned(struct service *s)
{
	json_t *portals = json_object_get(s->portal.published, "portals"), *at;
	const char *client;
	void *next;

	FOR_OFFERS (o, s)
		json_object_foreach_safe(o->lost, next, client, at)
		{
			if (service_now(s) >= parcel_read_number(at) + REPORTS_AGE_NS &&
			    portals_have_path(portals, client, o->uuid))
				s->portal.has_news |= !json_object_del(o->lost, client);
		}
}

/* published: NULL = it no longer is. */
static void update_offer(struct offer *o, const json_t *all, const json_t *published)
{
	struct publication p = publication_of(published);
	json_auto_t *clients = publications_list_grants(all, published);
	const char *first = json_string_value(json_array_get(p.clients, 0)) ?: "";

	snprintf(o->sole_user, sizeof(o->sole_user), "%s", p.is_shared ? "" : first);
	snprintf(o->uuid, sizeof(o->uuid), "%s", p.uuid);
	if (json_equal(clients, o->grants.clients) && p.is_shared == o->grants.is_shared)
		return;
	forget_revoked(o, clients);
	json_decref(o->grants.clients);
	o->grants = (struct grants){.number = ++o->service->portal.grants,
				    .is_shared = p.is_shared,
				    .clients = json_incref(clients)};
	if (offer_worker(o)) /* each order has them */
		offer_request_opening(o, (struct cargo){0});
}

void grants_apply(struct service *s, json_t *published)
{
	json_auto_t *by_name = json_object();
	const char *uuid;
	json_t *volume;

	json_decref(s->portal.published);
	s->portal.published = json_incref(published);
	json_object_foreach(json_object_get(published, "volumes"), uuid, volume)
	{
		json_object_set(by_name, publication_of(volume).name, volume);
	}
	FOR_OFFERS (o, s)
		if ((volume = json_object_get(by_name, o->name)) || o->grants.clients)
			update_offer(o, published, volume);
	s->portal.has_news = true;
	s->portal.check_at = 0;
	loop_task_wake(&s->portal.task);
}

static bool is_confirmed(const struct offer *o)
{
	return !offer_worker(o) || o->confirmed == o->grants.number;
}

struct tags {
	char text[TAGS_MAX * PORTAL_TAG_LEN + 1];
	size_t first, n; /* those before `first` have another state */
};

static void add_tag(struct tags *t, const struct offer *o, const char *client)
{
	if (t->n < TAGS_MAX)
		portal_name_path(client, o->uuid, t->text + t->n++ * PORTAL_TAG_LEN);
}

static void add_tags(struct tags *t, const struct offer *o, const char *state)
{
	const char *client;
	json_t *at;

	if (strcmp(state, "lost")) {
		FOR_ITEMS (path, o->paths)
			if (!strcmp(get_text(path, "state"), state))
				add_tag(t, o, get_text(path, "client"));
		return;
	}
	json_object_foreach(o->lost, client, at)
	{
		add_tag(t, o, client);
	}
}

static json_t *list_paths(const struct service *s)
{
	static const char *const states[] = {"active", "nbd", "lost", "standby"};
	json_t *paths = json_object();
	struct tags t = {0};

	for (size_t i = 0; i < sizeof(states) / sizeof(*states); i++, t.first = t.n) {
		FOR_OFFERS (o, s)
			add_tags(&t, o, states[i]);
		if (t.n > t.first)
			json_object_set_new(paths, states[i],
					    json_string(t.text + t.first * PORTAL_TAG_LEN));
	}
	return paths;
}

static json_t *list_refusals(const struct portal *p)
{
	json_t *by_client = json_object(), *refusal;
	const char *client;

	json_object_foreach(p->refusals, client, refusal)
	{
		if (parcel_flag(refusal, "mistake") && json_object_size(by_client) < REFUSALS_MAX)
			json_object_set(by_client, client, json_object_get(refusal, "text"));
	}
	return by_client;
}

static json_t *make_report(struct service *s)
{
	struct portal *p = &s->portal;
	bool are_confirmed = true;

	FOR_OFFERS (o, s)
		are_confirmed &= is_confirmed(o);
	if (are_confirmed)
		p->confirmed = meta_clients_serial(publications_record(p->published));
	return json_pack("{s:b, s:s, s:I, s:O?, s:i, s:s, s:o, s:o}", "generations", true, "host",
			 get_text(p->published, "host"), "serial", (json_int_t)p->confirmed,
			 "addresses", p->addresses, "nbd_port",
			 p->socket[PORTAL_NBD].poll ? (int)s->conf.export.portal_nbd_port : 0,
			 "error", *p->why ? p->why : get_text(p->published, "error"), "paths",
			 list_paths(s), "refusals", list_refusals(p));
}

static struct lock_holder *make_holder(const struct service *s)
{
	const char *host = get_text(s->portal.published, "host");
	struct lock_holder_options o = {.has_random_suffix = true, .owns_keeper = true};

	snprintf(o.stem[0], sizeof(o.stem[0]), PORTAL_LOCK_PREFIX "%08x",
		 crc32c(0, host, strlen(host)));
	return lock_holder_new(
		lock_keeper_new(&s->conf, &(struct lock_keeper_options){.end_ms = END_MS}), &o);
}

/* False: try again. */
static bool publish_report(struct service *s, json_t *report)
{
	struct portal *p = &s->portal;
	json_auto_t *dated = json_copy(report);
	char *text;
	bool is_set;

	json_object_set_new(dated, "at",
			    json_integer((json_int_t)(clock_read_ns(CLOCK_REALTIME) / NS_MS)));
	text = report ? json_dumps(dated, JSON_COMPACT) : strdup("");
	p->holder = p->holder ?: make_holder(s);
	is_set = text && p->holder && !lock_holder_set(p->holder, text);
	free(text);
	return is_set;
}

void grants_report(struct service *s, bool is_on)
{
	struct portal *p = &s->portal;
	json_auto_t *report = NULL;

	if (!p->has_news || service_now(s) < p->report_at)
		return;
	report = is_on ? make_report(s) : NULL;
	p->has_news = false;
	if (report ? json_equal(report, p->report) : !p->report)
		return;
	p->report_at = service_now(s) + REPORT_NS;
	p->has_news = !publish_report(s, report);
	if (p->has_news)
		return;
	json_decref(p->report);
	p->report = json_incref(report);
}
