/* SPDX-License-Identifier: BSD-2-Clause */
/* The part of a survey that is about this host: its daemons, devices and certificates. */
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "base/json_text.h"
#include "control/admin/admin.h"
#include "control/admin/line.h"
#include "control/query/ancestry.h"
#include "control/query/ask.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/text.h"
#include "serve/device/holders.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/server.h"
#include "control/query/cuts.h"
#include "sys/io/clock.h"
#include "sys/io/foreign.h"
#include "observe/survey/survey.h"

#define RECONNECT_MS 300 /* a busy export retries a node that is down every 200 ms */
#define PROMPT_MS    50u
#define AGENT_AGE_S  300

/* The results also go into the export's JSON, which commands print. */
static int take_probe(void *ctx, struct wire_call *call)
{
	struct peer_status *from = call->tag.subject;
	json_t *o = from->json;

	from->keys = call->err == -EKEYREJECTED ? call->why : "";
	from->late = call->why == ask_late;
	from->reopening = !call->err && call->info.flags & XBD_INFO_REOPENS;
	from->reached = !call->err && !(call->info.flags & XBD_INFO_OPENING);
	from->failed = from->reached && (call->info.flags & XBD_INFO_FAILED);
	from->started = from->reached && call->info.alive_ms < YOUNG_MS;
	from->other_store =
		from->reached && *from->store && strcmp(from->store, UUID_TEXT(&call->info.store));
	PROBE_VALUES(STATUS_WRITE)
	from->keys = get_text(o, "keys"); /* outlives the call */
	return 0;
}

/* A node that replies to this command has the right keys: something else keeps it from the export.
 */
static void probe_down_nodes(struct ask *a, struct daemon_status *s)
{
	struct node_tallies nodes;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes)
		FOR_EACH (p, s->nodes) {
			struct wire_call call = {
				.tag.subject = p,
				.send = {.type = XBD_T_INFO, .ver2 = XBD_INFO_OPENING},
				.answer = XBD_T_INFO_R};

			if (t->in[CO_REPLICA_DOWN] && !strcmp(p->name, t->node) &&
			    !text_addr(p->address, XBD_PORT, &call.addr, NULL, NULL, 0))
				ask_add(a, call);
		}
}

static bool misses_working_node(const struct daemon_status *s)
{
	FOR_EACH (p, s->nodes)
		if (p->reached && !p->failed && !p->started)
			return true;
	return false;
}

/* An idle export replies late if a node has just failed. Our own wait for it runs meanwhile. */
int survey_query_daemons(struct survey *s, const char *name)
{
	const char *run_dir = s->cl->conf->run_dir, *cmd = "status";
	AUTO(nodes) nodes = {0};
	bool is_late = false;
	int err;

	if (!name)
		survey_begin_etcd(s);
	err = name ? 0 : daemons_query_all(&s->daemons, run_dir, NULL, &cmd, 1, PROMPT_MS);
	FOR_EACH (r, s->daemons)
		is_late |= r->err == -ETIMEDOUT;
	if (!name && !is_late)
		return err;
	if (is_late && !cluster_open(s->cl, false))
		(void)nodes_query(s->cl, &nodes);
	reports_free(&s->daemons);
	return daemons_query(&s->daemons, run_dir, name, cmd);
}

void survey_daemons(struct survey *s)
{
	struct ask a = {.cl = s->cl, .timeout_ms = ASK_QUICK_MS, .take = take_probe};
	struct deadline reconnect = {.timeout_ms = RECONNECT_MS};
	struct daemon_status *fresh;

	FOR_EACH (r, s->daemons)
		if (r->status && !s->is_local)
			probe_down_nodes(&a, r->status);
	(void)ask_finish(&a);
	/* A node may just have returned. Idle exports contact it because of the first query. */
	FOR_EACH (r, s->daemons) {
		if (!r->status || !misses_working_node(r->status))
			continue;
		while (!cluster_wait(s->cl, &reconnect))
			;
		if (export_query(s->cl, r->name, &fresh))
			continue;
		status_free(r->status);
		r->status = fresh;
		probe_down_nodes(&a, fresh);
	}
	(void)ask_finish(&a);
	diagnose_daemons(&s->findings, &s->daemons);
}

static void check_certificate(struct survey *s, const char *setting, const char *path)
{
	struct tls_expiry expiry;
	int64_t now = time(NULL);
	char why[NBD_WHY], file[CONF_PATH_MAX + 32];

	if (!*path)
		return;
	snprintf(file, sizeof(file), "%s (%s)", path, setting);
	if (tls_certificates_expiry(path, &expiry, why))
		FINDINGS_ADD(survey_about_host(s), ETCD_CERTIFICATE_INVALID, .other = setting,
			     .reason = why);
	else if (now >= expiry.renew_at)
		diagnose_expiry(survey_about_host(s), file, expiry.at - now);
}

static void check_certificates(struct survey *s)
{
	struct conf_etcd etcd = s->cl->conf->etcd;
	const char *location = meta_update_location(s->cl->conf->meta, &etcd);

	if (s->cl->meta ? meta_is_remote(s->cl->meta) : meta_names_etcd(location)) {
		check_certificate(s, "etcd.ca_file", etcd.ca_file);
		check_certificate(s, "etcd.cert_file", etcd.cert_file);
	}
}

/* On a host that "xbd cluster" has set up. Without a quorum, there are no reports. */
static void check_agent(struct survey *s)
{
	const struct host_view *self = survey_find_self(s);
	bool is_known = self && self->is_surveyed && (self->report || self->has_reported);
	json_auto_t *report = NULL;
	int64_t age_s;
	char *text;

	if (strcmp(s->cl->conf->etcd.source, CONF_FILE) || access(CONF_CLUSTER_FILE, F_OK))
		return;
	text = foreign_read(AGENT_REPORT, AGENT_REPORT_MAX);
	report = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	age_s = clock_now_ms() / 1000 - json_integer_value(json_object_get(report, "uptime"));
	if (!is_known && (!report || age_s > AGENT_AGE_S))
		FINDINGS_ADD(survey_about_host(s), AGENT_NOT_RUNNING, 0);
	else if (*get_text(report, "lost_address"))
		FINDINGS_ADD(survey_about_host(s), HOST_ADDRESS_GONE,
			     .reason = get_text(report, "lost_address"));
	else if (!is_known && *get_text(report, "problem") && etcd_count_quorum(&s->etcd).holds)
		FINDINGS_ADD(survey_about_host(s), AGENT_PROBLEM,
			     .reason = get_text(report, "problem"));
}

/* This finding replaces the one from the report of this host's agent, which is older. */
static enum health check_service(struct survey *s)
{
	const struct host_view *self = survey_find_self(s);
	struct findings *l = survey_about_host(s);
	const char *host = self ? self->name : s->host;
	enum health level = service_diagnose(l, s->cl->conf, host);
	struct finding *first = findings_find(l, FINDING_SERVICE_NOT_RUNNING, "host", host);
	struct finding *own = first && level ? &l->at[l->n - 1] : NULL;

	if (own && own != first && own->code == first->code) {
		own->is_cluster_wide = first->is_cluster_wide;
		*first = *own;
		l->n--;
	}
	return level;
}

/* What only the whole host's status covers. */
static void check_host(struct survey *s)
{
	enum health impact = HEALTH_DOWN;

	survey_cluster(s);
	check_agent(s);
	if (check_service(s))
		return;
	if (s->daemons.n || s->waiting.n || s->hosts.n) /* the roster tells what should run */
		return;
	if (service_runs(s->cl->conf->run_dir))
		return;
	for (size_t i = 0; s->nodes.live && i < s->nodes.n; i++)
		if (survey_node(s, i).state <= NODE_UNKNOWN) /* it runs, or may run */
			impact = HEALTH_DEGRADED;
	survey_about_host(s)->impact = impact;
	FINDINGS_ADD(&s->findings, NO_DAEMONS, .path = s->cl->conf->run_dir);
}

/* Of a volume that this host does not own. An owner reports its device itself. */
static void check_device(struct survey *s, const struct mapped_device *d)
{
	const struct report *owner = reports_find(&s->daemons, "export", d->volume);
	json_auto_t *standby = NULL;

	if (owner && !report_has_exited(owner))
		return;
	(void)daemon_call(s->cl, "standby", d->volume, "status", &standby);
	findings_about(&s->findings, "export", d->volume, HEALTH_GOOD);
	if (daemon_true(standby, "device_stale"))
		FINDINGS_ADD(&s->findings, DEVICE_STALE, 0);
	else if (!d->is_shared || !standby || daemon_true(standby, "nbd_detached"))
		FINDINGS_ADD(&s->findings, DEVICE_WAITING, 0);
}

/* Bisects, as a host may have hundreds of devices, and each search reads all mounts. */
static void check_swap(struct survey *s, const struct mapped_device *d, unsigned n)
{
	for (unsigned i = 0, span = n; i < n;) {
		AUTO(holders) found = {0};

		span = (unsigned)min_u64(span, n - i);
		s->findings.incomplete |= holders_find_swap(&found, d + i, span) != 0;
		if (found.n && span > 1) {
			span /= 2;
			continue;
		}
		findings_about(&s->findings, "export", d[i].volume, HEALTH_GOOD);
		FOR_EACH (swap, found)
			FINDINGS_ADD(&s->findings, SWAP_ON_VOLUME, .path = swap->name);
		i += span;
		span = found.n ? n : span;
	}
}

/* Without this file, the device belongs to an export with another run_dir. */
static bool is_own_device(const struct survey *s, const struct mapped_device *d)
{
	char path[ADMIN_PATH_MAX];

	return !line_path(path, sizeof(path), s->cl->conf->run_dir, LINE_EXPORT, d->volume) &&
	       !access(path, F_OK);
}

static void check_devices(struct survey *s, const char *name)
{
	unsigned room = device_list(name, NULL, 0), n = 0, own = 0;
	struct mapped_device *all = room ? calloc(room, sizeof(*all)) : NULL;

	s->findings.incomplete |= room && !all;
	if (!all)
		return;
	n = (unsigned)min_u64(device_list(name, all, room), room);
	for (unsigned i = 0; i < n; i++)
		if (is_own_device(s, &all[i]))
			all[own++] = all[i];
	for (unsigned i = 0; i < own; i++)
		check_device(s, &all[i]);
	check_swap(s, all, own);
	free(all);
}

static void find_damage(struct survey *s, const struct xbd_uuid *volume)
{
	AUTO(meta_volumes) all = {0};
	size_t n =
		cluster_list_volumes(s->cl, &all) ? 0 : ancestry_sort_first(all.at, all.n, volume);
	struct copies *c = n ? calloc(n, sizeof(*c)) : NULL;

	if (c && !survey_check(s,
			       copies_ask_all(c, s->cl, &s->nodes, all.at, n)
				       ?: cuts_survey_all(c, n, s->cl, &s->nodes),
			       "damaged blocks"))
		(void)survey_damage(s, c, n, c);
	while (c && n)
		copies_free(&c[--n]);
	free(c);
}

/* The status of one export needs the metadata and the nodes only if it has met damage. */
static void check_damage(struct survey *s, const char *name)
{
	const struct report *r = reports_find(&s->daemons, "export", name);
	AUTO(meta_volume) v = {0};
	bool is_damaged;

	if (!r || !r->status)
		return;
	is_damaged = *r->status->flatten_error;
	FOR_EACH (shard, r->status->shards)
		is_damaged |= shard->damaged;
	if (is_damaged && !survey_query_nodes(s) && !cluster_get_volume(s->cl, name, &v))
		find_damage(s, &v.uuid);
}

/* The status of one export has no view of its volume otherwise. */
static void query_owner(struct survey *s, const char *name, struct volume_view *view)
{
	AUTO(meta_volume) v = {0};
	AUTO(copies) c = {0};

	if ((!s->nodes.live && survey_query_nodes(s)) || cluster_get_volume(s->cl, name, &v) ||
	    copies_ask(&c, s->cl, &s->nodes, &v) || !copies_are_owned(&c))
		return;
	snprintf(view->owner, sizeof(view->owner), "%s", c.owner);
	snprintf(view->owner_host, sizeof(view->owner_host), "%s",
		 survey_name_owner(s, name, c.owner));
}

/* The finding of another host names that host already. */
static void name_hosts(struct survey *s, struct finding *f, bool queries_owner)
{
	struct volume_view view = {.state = VOLUME_ELSEWHERE};
	size_t len = strlen(f->cause);
	const char *owner;

	if (queries_owner)
		query_owner(s, f->name, &view);
	FOR_EACH (v, s->volumes)
		if (!strcmp(v->name, f->name))
			view = *v;
	owner = view.state == VOLUME_HERE ? s->host : view.owner;
	if (*view.owner_host)
		owner = view.owner_host;
	if (*owner && f->is_cluster_wide)
		snprintf(f->cause + len, sizeof(f->cause) - len, " (owner: host %s)", owner);
	else if (*owner)
		snprintf(f->cause + len, sizeof(f->cause) - len,
			 " (waiting: host %s; owner: host %s)", s->host, owner);
}

void survey_all(struct survey *s, const char *name, const char *config)
{
	waiting_list(&s->waiting, s->cl->conf->run_dir, name);
	if (!name)
		daemons_find_absent(&s->daemons, config);
	survey_daemons(s);
	if (!name && !s->is_local)
		check_host(s);
	else if (!s->is_local)
		check_damage(s, name);
	if (name ? !s->daemons.n : s->is_local) /* a closed volume depends on the service */
		(void)check_service(s);
	if (!name)
		check_certificates(s);
	if (GUARD(STATUS_ASKS_STANDBYS, true))
		standbys_diagnose(&s->findings, s->cl->conf, name);
	FOR_EACH (w, s->waiting) {
		text_sanitize(w->name);
		text_sanitize(w->why);
		findings_about(&s->findings, "export", w->name, HEALTH_GOOD);
		if (!w->standby)
			FINDINGS_ADD(&s->findings, EXPORT_WAITING, .reason = w->why);
	}
	(void)survey_about_host(s);
	for (size_t i = 0; i < s->findings.n; i++)
		if (s->findings.at[i].code == FINDING_EXPORT_WAITING)
			name_hosts(s, &s->findings.at[i], name && !s->is_local);
	check_devices(s, name);
}
