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

static void update_offer(struct offer *o, const json_t *published, const json_t *volume)
{
	json_auto_t *grants = publications_list_grants(published, volume);
	const json_t *first = json_array_get(json_object_get(volume, "clients"), 0);
	struct portal *p = &o->service->portal;

	snprintf(o->sole_user, sizeof(o->sole_user), "%s",
		 volume && !parcel_flag(volume, "shared") ? json_string_value(first) : "");
	snprintf(o->uuid, sizeof(o->uuid), "%s", get_text(volume, "uuid"));
	json_object_set(grants, "number", json_object_get(o->grants, "number"));
	if (json_equal(grants, o->grants))
		return;
	json_object_set_new(grants, "number", json_integer((json_int_t)++p->grants));
	json_decref(o->grants);
	o->grants = json_incref(grants);
	if (o->worker) /* each order has them */
		offer_request_opening(o, NULL);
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
		json_object_set(by_name, get_text(volume, "name"), volume);
	}
	FOR_OFFERS (o, s)
		if ((volume = json_object_get(by_name, o->name)) || o->grants)
			update_offer(o, published, volume);
	s->portal.has_news = true;
	s->portal.check_at = 0;
	loop_task_wake(&s->portal.task);
}

static bool is_confirmed(const struct offer *o)
{
	return !o->worker || !o->grants ||
	       parcel_number(o->paths, "confirmed") == parcel_number(o->grants, "number");
}

/* *room: how many more tags the report takes. NULL = there are none. */
static json_t *tag_paths(const struct service *s, const char *state, unsigned *room)
{
	char tags[TAGS_MAX * PORTAL_TAG_LEN + 1];
	size_t n = 0;

	FOR_OFFERS (o, s)
		FOR_ITEMS (path, json_object_get(o->paths, "paths"))
			if (n < *room && !strcmp(get_text(path, "state"), state))
				portal_name_path(get_text(path, "client"), o->uuid,
						 tags + n++ * PORTAL_TAG_LEN);
	*room -= (unsigned)n;
	return n ? json_string(tags) : NULL;
}

static json_t *list_paths(const struct service *s)
{
	unsigned room = TAGS_MAX;
	json_t *active = tag_paths(s, "active", &room);
	json_t *nbd = tag_paths(s, "nbd", &room);

	return json_pack("{s:o*, s:o*, s:o*}", "active", active, "nbd", nbd, "standby",
			 tag_paths(s, "standby", &room));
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
	return json_pack("{s:s, s:I, s:O?, s:i, s:s, s:o, s:o}", "host",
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
