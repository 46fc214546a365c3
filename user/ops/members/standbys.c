/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/standbys.h"

#include "control/commit/commit.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "sys/io/clock.h"
#include "ops/members/members.h"
#include "ops/members/offering.h"
#include "ops/unit.h"

#define START_MS 120000u
#define PAUSE_MS 500u

/* --- the agent --- */

bool standbys_is_served(struct site *s, const char *volume)
{
	json_auto_t *export = json_sprintf("xbd-export@%s.service", volume);
	json_auto_t *standby = json_sprintf("xbd-standby@%s.service", volume);
	AUTO(reports) daemons = {0};

	if (offering_is_expected(s) && service_offers(&s->cl, volume))
		return true;
	(void)daemons_query(&daemons, s->conf.run_dir, volume, "status");
	FOR_EACH (d, daemons)
		if (strcmp(d->kind, "node") && d->err != -ECONNREFUSED)
			return true;
	return !SYSTEMCTL(s, "is-active", json_string_value(standby)) ||
	       !SYSTEMCTL(s, "is-enabled", json_string_value(export));
}

static int edit_list(struct commit *c, struct meta_volume *v, void *site)
{
	struct site *s = site;
	const bool has_all = roster_has_text(json_object_get(s->roster, "standbys_everywhere"),
					     UUID_TEXT(&v->uuid));

	if (!meta_is_hidden(v) && record_follow_standbys(s->roster, s->self, has_all, &v->standbys))
		commit_put_volume(c, v);
	return 0;
}

struct naming {
	char name[XBD_NAME_MAX + 1]; /* that the lists have now */
	bool has_former;
};

static int note_name(struct site *s, json_t *roster, void *naming)
{
	json_t *self = roster_find(roster, "key", get_text(s->self, "key"));
	const struct naming *n = naming;

	if (strcmp(get_text(self, "name"), n->name))
		return 0;
	SET_FIELDS(self, "{s:s}", "applied_name", n->name);
	if (!n->has_former)
		json_object_del(self, "former_name");
	return !json_equal(roster, s->roster);
}

int standbys_follow(struct site *s, struct meta_volumes *all)
{
	const struct commit base = {.cl = &s->cl};
	struct naming naming = {0};
	int err = 0;

	snprintf(naming.name, sizeof(naming.name), "%s", get_text(s->self, "name"));
	FOR_EACH (v, *all) {
		struct commit needed = base;

		(void)edit_list(&needed, v, s);
		if (needed.n)
			err = err ?: commit_edit_volume(&base, v->name, edit_list, s);
		if (meta_is_hidden(v))
			continue;
		naming.has_former |=
			meta_standby_find(&v->standbys, get_text(s->self, "former_name")) >= 0;
	}
	return err ?: offering_follow(s) ?: site_edit_if_needed(s, note_name, &naming);
}

/* --- commands --- */

static void list_all_hosts(const struct site *s, struct meta_standbys *hosts)
{
	hosts->n = 0;
	FOR_HOSTS (h, s->roster)
		(void)record_follow_standbys(s->roster, h, true, hosts);
}

int members_check_hosts(struct site *s, struct meta_standbys *hosts, bool *has_all)
{
	int err = site_load_member(s) ?: site_refresh(s);

	*has_all = !err && hosts->n == 1 && !strcmp(*hosts->host, "all") &&
		   !roster_find(s->roster, "name", "all");
	if (*has_all)
		list_all_hosts(s, hosts);
	for (uint32_t i = 0; !err && i < hosts->n; i++)
		if (!roster_find(s->roster, "name", hosts->host[i]))
			err = site_fail(s, -XBD_ENOTFOUND,
					"the cluster has no host %s: see \"xbd cluster list\"",
					hosts->host[i]);
	return err;
}

struct marking {
	const char *volume;
	bool is_started, has_all;
};

/* Also forgets the volumes that were deleted. */
static void mark_in(json_t *roster, const char *field, const struct meta_volumes *all,
		    const char *volume, bool keeps, bool adds)
{
	const json_t *before = json_object_get(roster, field);
	json_t *after = json_array();

	FOR_EACH (v, *all) {
		bool was_in = roster_has_text(before, UUID_TEXT(&v->uuid));

		if (strcmp(v->name, volume) ? was_in : adds || (keeps && was_in))
			json_array_append_new(after, json_string(UUID_TEXT(&v->uuid)));
	}
	if (before || json_array_size(after))
		json_object_set(roster, field, after);
	json_decref(after);
}

static int mark_volume(struct site *s, json_t *roster, void *marking)
{
	const struct marking *m = marking;
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(&s->cl, &all);

	mark_in(roster, "standbys", &all, m->volume, true, m->is_started); /* for agents of 0.1.6 */
	mark_in(roster, "standbys_everywhere", &all, m->volume, false, m->has_all);
	return err ?: !json_equal(roster, s->roster);
}

int members_fix_standbys(struct site *s, const char *volume)
{
	int err = site_load_member(s) ?: site_refresh(s);

	if (err || !json_array_size(json_object_get(s->roster, "standbys_everywhere")))
		return err;
	return site_edit(s, mark_volume, &(struct marking){.volume = volume});
}

/* 0, -EAGAIN, or -EHOSTDOWN if only hosts that do not respond are missing. */
static int check_standbys(struct site *s, const struct meta_volume *v)
{
	json_auto_t *replies = site_ask_agents(s, NULL, v->name);
	int err = 0;

	for (uint32_t i = 0; i < v->standbys.n; i++) {
		const char *host = v->standbys.host[i];
		const json_t *reply = json_object_get(replies, host);

		if (!roster_find(s->roster, "name", host))
			continue;
		if (reply && !get_flag(reply, "standby"))
			return site_fail(
				s, -EAGAIN,
				"the volume exists, but its standby on %s has not started: "
				"see \"journalctl -u xbd-agent -u xbd-volumes\" there, or enable "
				"xbd-standby@%s if that host has no export service",
				host, v->name);
		if (!reply)
			err = site_fail(s, -EHOSTDOWN,
					"%s does not respond: its standby starts when it is back",
					host);
	}
	return err;
}

int members_start_standbys(struct site *s, const char *volume, bool has_all)
{
	struct deadline d = {.timeout_ms = START_MS, .pause_ms = PAUSE_MS};
	struct marking m = {.volume = volume, .is_started = true, .has_all = has_all};
	AUTO(meta_volume) v = {0};
	int err = site_edit(s, mark_volume, &m) ?: cluster_get_volume(&s->cl, volume, &v);

	if (err)
		return err;
	do
		clock_sleep_ms(PAUSE_MS);
	while ((err = check_standbys(s, &v)) == -EAGAIN && !cluster_wait(&s->cl, &d));
	if (err == -EHOSTDOWN)
		cluster_note(&s->cl, "%s", s->cl.why);
	return err == -EHOSTDOWN ? 0 : err;
}
