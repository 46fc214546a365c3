/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/upgrade_plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/guard.h"
#include "control/query/service.h"
#include "engine/health/diagnose.h"
#include "ops/members/versions.h"

#define RANKS (2 * DAEMON_END + 2)

const char *const daemon_words[DAEMON_END] = {"agent",	 "host",    "etcd",  "node",
					      "manager", "metrics", "export"};

enum daemon_kind daemon_kind_of(const char *unit)
{
	static const struct {
		const char *prefix;
		enum daemon_kind kind;
	} units[] = {
		{"xbd-agent.", DAEMON_AGENT},	  {"xbd-host.", DAEMON_HOST},
		{"xbd-etcd.", DAEMON_ETCD},	  {"xbdd@", DAEMON_NODE},
		{"xbd-witness@", DAEMON_NODE},	  {"xbd-manager.", DAEMON_MANAGER},
		{"xbd-metrics.", DAEMON_METRICS}, {"xbd-export@", DAEMON_EXPORT},
		{"xbd-standby@", DAEMON_EXPORT},  {"xbd-volumes.", DAEMON_EXPORT},
	};

	for (size_t i = 0; i < sizeof(units) / sizeof(*units); i++)
		if (!strncmp(unit, units[i].prefix, strlen(units[i].prefix)))
			return units[i].kind;
	return DAEMON_END;
}

const char *daemon_instance(const char *unit, char text[2 * XBD_NAME_MAX + 2])
{
	const char *at = strchr(unit, '@'), *dot = at ? strrchr(at, '.') : NULL;

	snprintf(text, 2 * XBD_NAME_MAX + 2, "%.*s", dot ? (int)(dot - at - 1) : 0,
		 dot ? at + 1 : "");
	return text;
}

/* Of clients that are not parked, only a mapped device is known to reconnect. */
const char *upgrade_judge_clients(const json_t *status, bool has_nbd)
{
	const json_t *unparkable = json_object_get(status, "unparkable");
	bool has_ublk = !strcmp(get_text(status, "ublk"), "attached");

	if (!json_is_integer(json_object_get(status, "clients")))
		return "it does not report its clients";
	if (service_owns_worker(get_text(status, "worker"))) /* the unit only pins its volume */
		return NULL;
	if (*get_text(status, "worker"))
		return "its process may have other volumes with clients";
	if (GUARD(UPGRADE_SPARES_CLIENTS,
		  unparkable ? json_integer_value(unparkable) > 0
			     : get_number(status, "clients") > has_ublk + has_nbd))
		return "it has clients that may not reconnect";
	if (unparkable &&
	    get_number(json_object_get(status, "oldest_request"), "age_ms") >= BLOCKED_MS)
		return "its requests do not end";
	return NULL;
}

void upgrade_plan_obstruct(struct upgrade_plan *p, const char *kind, const char *name, json_t *text)
{
	json_auto_t *subject = json_sprintf("%s %s", kind, name), *own = text;

	if (!json_object_get(p->obstacles, json_string_value(subject)))
		json_object_set(p->obstacles, json_string_value(subject), own);
}

static json_t *get_daemons(const struct upgrade_input *in, const char *host)
{
	return json_object_get(json_object_get(in->replies, host), "daemons");
}

static const struct etcd_member *find_member(const struct upgrade_input *in, const char *host)
{
	const json_t *record = roster_find(in->roster, "name", host);

	FOR_EACH (m, *in->etcd)
		if (m->id == strtoull(get_text(record, "etcd"), NULL, 16))
			return m;
	return NULL;
}

/* --- obstacles --- */

static void check_daemon(struct upgrade_plan *p, const char *host, const json_t *daemon)
{
	const char *unit = get_text(daemon, "unit"), *state = get_text(daemon, "state");

	if (!strcmp(state, "running") || !strcmp(state, "waiting"))
		return;
	UPGRADE_OBSTRUCT(p, host, unit, "%s on %s is %s: see \"journalctl -u %s\" there", unit,
			 host, state, unit);
	p->is_repairing |= !strcmp(state, "stopping"); /* a node merges its journal */
}

static void check_host(const struct upgrade_input *in, struct upgrade_plan *p, const char *host,
		       unsigned newest)
{
	const json_t *reply = json_object_get(in->replies, host);

	if (!reply)
		UPGRADE_OBSTRUCT(p, "host", host,
				 "xbd-agent on %s does not respond: start it, or remove the host",
				 host);
	else if (*get_text(reply, "error"))
		UPGRADE_OBSTRUCT(p, "host", host, "%s: %s", host, get_text(reply, "error"));
	else if (version_parse(get_text(reply, "xbd")) < newest)
		json_array_append_new(p->old_hosts, json_string(host));
	FOR_ITEMS (daemon, get_daemons(in, host))
		check_daemon(p, host, daemon);
	FOR_ITEMS (volume, json_object_get(reply, "lagging"))
		UPGRADE_OBSTRUCT(
			p, "export", json_string_value(volume) ?: "",
			"volume %s has replicas that are not in sync: see \"xbd status\" on %s",
			json_string_value(volume) ?: "", host);
}

static void check_restart(const struct upgrade_input *in, struct upgrade_plan *p, const json_t *was)
{
	const char *host = get_text(was, "host"), *unit = get_text(was, "unit");
	const json_t *now = NULL;

	FOR_ITEMS (daemon, get_daemons(in, host))
		now = strcmp(get_text(daemon, "unit"), unit) ? now : daemon;
	if (get_number(now, "pid") && get_number(now, "pid") != get_number(was, "pid")) {
		if (*get_text(now, "outdated"))
			snprintf(p->failure, sizeof(p->failure),
				 "%s on %s is outdated again: repeat the command when its packages "
				 "and settings are final",
				 unit, host);
		if (!strcmp(get_text(now, "state"), "running") ||
		    strcmp(get_text(was, "state"), "running"))
			return;
	}
	UPGRADE_OBSTRUCT(p, unit, host,
			 "%s on %s is not back from its restart: see \"journalctl -u %s\" there",
			 unit, host, unit);
}

static void check_etcd(const struct upgrade_input *in, struct upgrade_plan *p)
{
	if (!in->etcd->n)
		UPGRADE_OBSTRUCT(p, "etcd", "", "etcd does not respond: see \"xbd cluster list\"");
	FOR_EACH (m, *in->etcd)
		if (GUARD(UPGRADE_AWAITS_ETCD, !m->responds || !m->has_leader))
			UPGRADE_OBSTRUCT(p, "etcd", m->name,
					 "etcd on %s %s: see \"journalctl -u xbd-etcd\" there",
					 etcd_member_name(m),
					 m->responds ? "has no leader" : "does not respond");
	if (get_number(in->roster, "phase") || get_flag(in->roster, "rotate"))
		UPGRADE_OBSTRUCT(
			p, "key", "",
			"a key rotation is in progress: finish it with \"xbd key rotate\"");
}

/* --- steps --- */

static bool is_listed(const char *list, const char *name)
{
	for (size_t len; list && *list; list += len + (list[len] == ',')) {
		len = strcspn(list, ",");
		if (len == strlen(name) && !strncmp(list, name, len))
			return true;
	}
	return false;
}

/* Unless it parks its clients, a plain export leaves its volume to one that waits elsewhere. */
static bool would_lose_volume(const struct upgrade_input *in, const json_t *daemon)
{
	const char *unit = get_text(daemon, "unit"), *volume = UNIT_INSTANCE(unit);

	if (!get_number(daemon, "clients") || get_flag(daemon, "parks") ||
	    strncmp(unit, "xbd-export@", strlen("xbd-export@")))
		return false;
	FOR_HOSTS (h, in->roster)
		FOR_ITEMS (other, get_daemons(in, get_text(h, "name")))
			if (other != daemon &&
			    daemon_kind_of(get_text(other, "unit")) == DAEMON_EXPORT &&
			    !strcmp(UNIT_INSTANCE(get_text(other, "unit")), volume))
				return true;
	return false;
}

/* NULL = none; else a new string. */
static json_t *find_reason_to_spare(const struct upgrade_input *in, struct upgrade_plan *p,
				    const char *host, const json_t *daemon)
{
	const char *unit = get_text(daemon, "unit");
	char why[256];

	if (daemon_kind_of(unit) == DAEMON_ETCD &&
	    version_check_etcd(get_text(daemon, "installed"), version_of_cluster(in->etcd), why,
			       sizeof(why))) {
		snprintf(p->refusal, sizeof(p->refusal), "%s: %s", host, why);
		return json_string(why);
	}
	if (is_listed(in->exports, "all") || is_listed(in->exports, UNIT_INSTANCE(unit)))
		return NULL;
	if (*get_text(daemon, "spare"))
		return json_string(get_text(daemon, "spare"));
	return would_lose_volume(in, daemon) ? json_string("another host would take its volume")
					     : NULL;
}

/* etcd's leader and a volume's owner come last, so that each role moves only once. */
static unsigned rank(const struct upgrade_input *in, const char *host, const json_t *daemon)
{
	enum daemon_kind kind = daemon_kind_of(get_text(daemon, "unit"));
	const struct etcd_member *m = kind == DAEMON_ETCD ? find_member(in, host) : NULL;

	return 2 * kind + (get_flag(daemon, "owner") || (m && m->leader));
}

static void add_daemons(const struct upgrade_input *in, struct upgrade_plan *p, const char *host,
			unsigned wanted)
{
	FOR_ITEMS (daemon, get_daemons(in, host)) {
		json_t *copy, *reason;

		if (!*get_text(daemon, "outdated") || rank(in, host, daemon) != wanted)
			continue;
		reason = find_reason_to_spare(in, p, host, daemon);
		copy = json_deep_copy(daemon);
		SET_FIELDS(copy, "{s:s, s:o*}", "host", host, "reason", reason);
		json_array_append_new(reason ? p->spared : p->pending, copy);
	}
}

void upgrade_plan_make(const struct upgrade_input *in, struct upgrade_plan *p)
{
	unsigned newest = 0;

	*p = (struct upgrade_plan){.pending = json_array(),
				   .spared = json_array(),
				   .old_hosts = json_array(),
				   .obstacles = json_object()};
	FOR_HOSTS (h, in->roster) {
		const json_t *reply = json_object_get(in->replies, get_text(h, "name"));
		unsigned version = version_parse(get_text(reply, "xbd"));

		newest = version > newest ? version : newest;
	}
	FOR_HOSTS (h, in->roster)
		check_host(in, p, get_text(h, "name"), newest);
	FOR_ITEMS (daemon, in->restarted)
		check_restart(in, p, daemon);
	check_etcd(in, p);
	for (unsigned wanted = 0; wanted < RANKS; wanted++)
		FOR_HOSTS (h, in->roster)
			add_daemons(in, p, get_text(h, "name"), wanted);
}

size_t upgrade_plan_step(const struct upgrade_plan *p)
{
	const json_t *first = json_array_get(p->pending, 0);
	size_t n = 0;

	FOR_ITEMS (daemon, p->pending)
		n += daemon_kind_of(get_text(daemon, "unit")) == DAEMON_NODE &&
		     !strcmp(get_text(daemon, "host"), get_text(first, "host"));
	return daemon_kind_of(get_text(first, "unit")) == DAEMON_NODE ? n : !!first;
}

void upgrade_plan_free(struct upgrade_plan *p)
{
	json_decref(p->pending);
	json_decref(p->spared);
	json_decref(p->old_hosts);
	json_decref(p->obstacles);
}
