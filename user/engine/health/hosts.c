/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/json_text.h"
#include "engine/health/relay.h"

#define HUNG_MS			     10000 /* then only a hung disk keeps a daemon silent */
#define DISK_TEXT_MAX		     480
#define VERSION(major, minor, patch) (((major) * 1000l + (minor)) * 1000 + (patch))

const char *const host_state_words[] = {
	[HOST_UP] = "up", [HOST_DOWN] = "down", [HOST_UNKNOWN] = "unknown"};

void host_views_free(struct host_views *all)
{
	free(all->at);
	json_decref(all->sources);
	*all = (struct host_views){0};
}

enum host_state host_state(const struct host_view *h)
{
	if (h->report || h->responds)
		return HOST_UP;
	return h->has_reported && h->is_surveyed ? HOST_DOWN : HOST_UNKNOWN;
}

const char *host_etcd_version(const struct host_view *h)
{
	return *h->etcd_version ? h->etcd_version : get_text(h->report, "etcd");
}

const json_t *host_find_disk(const struct host_view *h, const char *node)
{
	const json_t *disks = json_object_get(h->report, "disks");

	for (size_t i = 0; i < json_array_size(disks); i++)
		if (!strcmp(get_text(json_array_get(disks, i), "node"), node))
			return json_array_get(disks, i);
	return NULL;
}

void volume_tag(const char *volume, char tag[VOLUME_TAG_LEN + 1])
{
	snprintf(tag, VOLUME_TAG_LEN + 1, "%08x", crc32c(0, volume, strlen(volume)));
}

bool host_lists_volume(const struct host_view *h, const char *key, const char *volume)
{
	const char *tags = get_text(h->report, key);
	size_t len = strlen(tags);
	char tag[VOLUME_TAG_LEN + 1];

	volume_tag(volume, tag);
	for (size_t at = 0; at + VOLUME_TAG_LEN <= len; at += VOLUME_TAG_LEN)
		if (!memcmp(tags + at, tag, VOLUME_TAG_LEN))
			return true;
	return false;
}

bool host_offers_volume(const struct host_view *h, const char *volume)
{
	return json_is_true(json_object_get(h->report, "service")) &&
	       !host_lists_volume(h, "unserved", volume);
}

/* A daemon whose disk was dead at its start is restarted, and tries again for a while. */
const char *disk_state_word(const struct report *daemon, const json_t *failure)
{
	const struct daemon_status *s = daemon ? daemon->status : NULL;

	if (json_is_true(json_object_get(failure, "dead")) || (s && s->store.failed))
		return "dead";
	if (!daemon || report_has_exited(daemon))
		return "stopped";
	if (s && s->store.opening.json && *s->store.fail_text)
		return "reopening";
	return s && s->store.opening.json && s->uptime_ms > HUNG_MS ? "opening" : "running";
}

/* 0 = it is none. */
static long parse_version(const char *text)
{
	long version = 0;

	for (unsigned i = 0; i < 3; i++) {
		long part = 0;

		if (*text < '0' || *text > '9')
			return 0;
		while (*text >= '0' && *text <= '9' && part < 100)
			part = part * 10 + *text++ - '0';
		version = version * 1000 + part;
		text += *text == '.';
	}
	return version;
}

static void check_etcd(struct findings *l, struct findings *notes, const struct host_view *h)
{
	const char *running = h->etcd_version, *installed = get_text(h->report, "etcd");
	long version = parse_version(running), next = parse_version(installed);
	enum finding_code note = FINDING_NONE;

	if (!version)
		return;
	if (next && (next != version || json_is_true(json_object_get(h->report, "etcd_replaced"))))
		FINDINGS_ADD(l, ETCD_NOT_RESTARTED, .other = running, .reason = installed);
	if (version < VERSION(3, 4, 0))
		FINDINGS_ADD(l, ETCD_VERSION_UNSAFE, .other = running,
			     .reason = "is not supported");
	else if (version >= VERSION(3, 5, 0) && version < VERSION(3, 5, 3))
		FINDINGS_ADD(l, ETCD_VERSION_UNSAFE, .other = running,
			     .reason = "can lose changes when it crashes");
	else if (version >= VERSION(3, 5, 0) && version < VERSION(3, 5, 26))
		note = FINDING_ETCD_UPGRADE_UNSAFE;
	else if (version >= VERSION(3, 8, 0))
		note = FINDING_ETCD_VERSION_UNTESTED;
	findings_about(notes, "cluster", "metadata", HEALTH_GOOD);
	if (note && !findings_find(notes, note, "cluster", "metadata"))
		findings_add(notes, note, &(struct finding_args){.other = running});
}

void diagnose_host(struct findings *l, struct findings *notes, const struct host_view *h)
{
	const json_t *room = json_object_get(h->report, "free");
	const json_t *reported = json_object_get(h->report, "findings");

	findings_about(l, "host", h->name, HEALTH_GOOD);
	if (host_state(h) == HOST_DOWN)
		FINDINGS_ADD(l, HOST_DOWN, .address = h->address);
	else if (!h->report && h->has_reported && h->is_surveyed)
		FINDINGS_ADD(l, AGENT_NOT_RUNNING, 0);
	if (h->is_report_invalid)
		FINDINGS_ADD(l, CHECK_FAILED, .other = "its state",
			     .reason = "the report of its agent cannot be decoded");
	if (*get_text(h->report, "problem"))
		FINDINGS_ADD(l, AGENT_PROBLEM, .reason = get_text(h->report, "problem"));
	if (room && json_integer_value(room) < HOST_FREE_MIN)
		FINDINGS_ADD(l, HOST_SPACE_LOW, .n = NUMBER(json_integer_value(room) >> 20));
	check_etcd(l, notes, h);
	for (size_t i = 0; i < json_array_size(reported); i++)
		relay_decode(l, h->name, json_array_get(reported, i));
	findings_about(l, "host", h->name, HEALTH_GOOD);
	/* The host's own finding names the cause. */
	if (json_is_false(json_object_get(h->report, "service")) &&
	    !findings_find(l, FINDING_SERVICE_NOT_RUNNING, "host", h->name))
		FINDINGS_ADD(l, SERVICE_NOT_RUNNING, 0);
}

/* "disk /dev/sdb (serial number S1) in host host2" */
static void describe_disk(const struct host_view *h, const json_t *disk, char text[DISK_TEXT_MAX])
{
	const char *path = get_text(disk, "path"), *serial = get_text(disk, "serial");

	snprintf(text, DISK_TEXT_MAX, "disk %s%s%s%s%sin host %s", path, *path ? " " : "",
		 *serial ? "(serial number " : "", serial, *serial ? ") " : "", h->name);
}

static bool is_about(const struct finding *f, const char *node)
{
	return !strcmp(strcmp(f->kind, "node") ? f->node : f->name, node);
}

/* The finding tells that a node does not serve, and guesses why. */
static bool is_outage(const struct finding *f)
{
	return f->code == FINDING_NODE_DOWN || f->code == FINDING_WITNESS_DOWN ||
	       f->code == FINDING_NODE_UNREACHABLE || f->code == FINDING_NODE_DAEMON_DEAD ||
	       f->code == FINDING_DAEMON_EXITED || f->code == FINDING_STORE_NOT_RUNNING ||
	       f->code == FINDING_STORE_FAILED || f->code == FINDING_NODE_DISK_FAILED ||
	       f->code == FINDING_STORE_OPENING || f->code == FINDING_STORE_REOPENING;
}

static bool blames_disk(const struct finding *f)
{
	return f->code == FINDING_STORE_HUNG || f->code == FINDING_NODE_DISK_HUNG ||
	       f->code == FINDING_NODE_DISK_SLOW || f->code == FINDING_DISK_DAMAGES_DATA ||
	       f->code == FINDING_STORE_REOPENING;
}

/* FINDING_NONE = the host does not explain the node's state. */
static enum finding_code explain_outage(const struct host_view *h, const struct node_view *n,
					const char *name, char *cause, size_t size)
{
	const json_t *disk = host_find_disk(h, n->name);
	const char *state = get_text(disk, "state"), *error = get_text(disk, "error");
	const char *colon = *error ? ": " : "";

	if (n->state == NODE_FAILED || (n->state == NODE_NO_ANSWER && !strcmp(state, "dead"))) {
		snprintf(cause, size, "dead %s%s%s", name, colon, error);
		return FINDING_STORE_FAILED;
	}
	if (n->state != NODE_NO_ANSWER)
		return FINDING_NONE;
	if (host_state(h) == HOST_DOWN) {
		snprintf(cause, size, "its host %s is down", h->name);
		return n->witness ? FINDING_WITNESS_DOWN : FINDING_NODE_DOWN;
	}
	if (*get_text(disk, "lost_address")) {
		snprintf(cause, size, "its host %s no longer has the address %s", h->name,
			 get_text(disk, "lost_address"));
		return FINDING_NODE_DOWN;
	}
	if (!strcmp(state, "stopped")) {
		snprintf(cause, size, "its xbdd does not run on host %s%s%s", h->name, colon,
			 error);
		return FINDING_STORE_NOT_RUNNING;
	}
	if (!strcmp(state, "reopening")) {
		snprintf(cause, size, "%s has failed, and is being reopened%s%s", name, colon,
			 error);
		return FINDING_STORE_REOPENING;
	}
	snprintf(cause, size, "%s completes no requests", name);
	return strcmp(state, "opening") ? FINDING_NONE : FINDING_NODE_DISK_HUNG;
}

static void add_context(struct finding *f, const char *prefix, const char *name)
{
	char cause[sizeof(f->cause)];

	snprintf(cause, sizeof(cause), "%s%.*s: %.512s", prefix, DISK_TEXT_MAX, name, f->cause);
	memcpy(f->cause, cause, sizeof(cause));
}

static void advise_readdress(struct finding *f, const struct host_view *h, const char *lost)
{
	if (strcmp(lost, h->address))
		snprintf(f->remedy, sizeof(f->remedy),
			 "restore it, or run \"xbd cluster readdress --listen %s --also "
			 "%s=NEW-ADDRESS\" there",
			 h->address, lost);
	else
		snprintf(f->remedy, sizeof(f->remedy),
			 "restore it, or run \"xbd cluster readdress --listen NEW-ADDRESS\" there");
}

void diagnose_node_of_host(struct findings *l, const struct host_view *h, const struct node_view *n)
{
	const char *lost = get_text(host_find_disk(h, n->name), "lost_address");
	char name[DISK_TEXT_MAX], cause[sizeof(l->at->cause)];
	enum health level = HEALTH_GOOD;
	enum finding_code code;
	struct finding *f;

	describe_disk(h, host_find_disk(h, n->name), name);
	code = explain_outage(h, n, name, cause, sizeof(cause));
	for (size_t i = l->n; i--;) {
		f = &l->at[i];
		if (!is_about(f, n->name))
			continue;
		if (code && is_outage(f)) {
			level = health_worse(level, f->level);
			memmove(f, f + 1, (--l->n - i) * sizeof(*f));
		} else if (blames_disk(f)) {
			add_context(f, "", name);
		} else if (f->code == FINDING_NODE_DOWN || f->code == FINDING_WITNESS_DOWN) {
			add_context(f, "on host ", h->name);
		}
	}
	findings_about(l, "node", n->name, level);
	f = code ? findings_add(l, code, &(struct finding_args){.node = n->name, .cause = cause})
		 : NULL;
	if (f)
		f->is_cluster_wide = true;
	if (f && code == FINDING_NODE_DOWN && *lost)
		advise_readdress(f, h, lost);
}

/* An agent with too many standbys does not report them. */
static enum finding_code check_standby(const struct host_view *h, const char *volume)
{
	if (!h)
		return FINDING_STANDBY_HOST_UNKNOWN;
	if (host_state(h) == HOST_DOWN)
		return FINDING_STANDBY_HOST_DOWN;
	if (json_object_get(h->report, "service")) /* if it does not run, the host has a finding */
		return host_lists_volume(h, "unserved", volume) ? FINDING_STANDBY_NOT_RUNNING
								: FINDING_NONE;
	if (!json_object_get(h->report, "standbys") || host_lists_volume(h, "standbys", volume) ||
	    host_lists_volume(h, "exports", volume))
		return FINDING_NONE;
	return FINDING_STANDBY_NOT_RUNNING;
}

enum health diagnose_standbys(struct findings *l, const char *volume, const char *const *names,
			      const struct host_view *const *hosts, size_t n)
{
	size_t running = 0;

	for (size_t i = 0; i < n; i++)
		running += !check_standby(hosts[i], volume);
	if (running == n)
		return HEALTH_GOOD;
	findings_about(l, "volume", volume, running < 2 ? HEALTH_AT_RISK : HEALTH_DEGRADED);
	for (size_t i = 0; i < n; i++)
		if (check_standby(hosts[i], volume))
			findings_add(l, check_standby(hosts[i], volume),
				     &(struct finding_args){
					     .other = volume,
					     .host = hosts[i] ? hosts[i]->name : NULL,
					     .reason = hosts[i] ? hosts[i]->name : names[i]});
	return l->impact;
}

static json_t *host_json(const struct host_view *h, const struct volume_views *volumes)
{
	const json_t *reported = json_object_get(h->report, "disks");
	const json_t *tags = json_object_get(h->report, "standbys");
	json_t *count =
		tags ? json_integer((json_int_t)(json_string_length(tags) / VOLUME_TAG_LEN)) : NULL;
	json_t *standbys = json_array(), *disks = json_array();

	FOR_EACH (v, *volumes)
		if (host_lists_volume(h, "standbys", v->name))
			json_array_append_new(standbys, json_string(v->name));
	for (size_t i = 0; i < json_array_size(reported); i++) {
		const json_t *d = json_array_get(reported, i);

		json_array_append_new(
			disks, json_pack("{s:s, s:s, s:s, s:s}", "node", get_text(d, "node"),
					 "path", get_text(d, "path"), "serial",
					 get_text(d, "serial"), "state", get_text(d, "state")));
	}
	return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:O?, s:o, s:o?, s:o, s:b}",
			 "name", h->name, "address", h->address, "rack", h->rack, "zone", h->zone,
			 "role", h->role, "state", host_state_words[host_state(h)], "version",
			 get_text(h->report, "version"), "etcd_version", host_etcd_version(h),
			 "problem", get_text(h->report, "problem"), "free",
			 json_object_get(h->report, "free"), "standbys", standbys, "standby_count",
			 count, "disks", disks, "service",
			 json_is_true(json_object_get(h->report, "service")));
}

json_t *hosts_json(const struct host_views *all, const struct volume_views *volumes)
{
	json_t *list = json_array();

	FOR_EACH (h, *all)
		json_array_append_new(list, host_json(h, volumes));
	return list;
}
