/* SPDX-License-Identifier: BSD-2-Clause */
/* Metrics from the output of "xbd status --json": health, findings, etcd, the manager, mirrors. */
#include <string.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "observe/metrics/parts.h"

static const struct labels no_labels = {""};

static void print_health(FILE *f, const json_t *status)
{
	const char *health = get_text(status, "health");
	struct family m;

	family_begin(&m, f, "gauge", "status_health", "1 for the overall health in \"xbd status\"");
	if (*health)
		metrics_sample_health(&m, &no_labels, health_parse(health));
}

static const char *name_subject_label(const char *kind)
{
	if (!strcmp(kind, "export"))
		return "volume";
	/* Prometheus setups often have a label "cluster" of their own. */
	return strcmp(kind, "cluster") ? kind : "part";
}

static void print_findings(FILE *out, const json_t *findings)
{
	json_auto_t *printed = json_object();
	struct labels l, series;
	struct family m;

	family_begin(&m, out, "gauge", "finding",
		     "1 for each current problem; see xbd-findings(7)");
	FOR_ITEMS (f, findings) {
		const char *subject = name_subject_label(get_text(f, "kind"));
		const char *code = get_text(f, "code"), *scope = get_text(f, "scope");

		labels_add(&l, NULL, subject, get_text(f, "name"));
		if (*get_text(f, "node") && !strcmp(subject, "volume"))
			labels_add(&l, &l, "node", get_text(f, "node"));
		labels_add(&l, &l, "code", code);
		labels_add(&series, &l, "scope", scope);
		if (json_object_get(printed, series.text) ||
		    !strcmp(code, FINDING_CODE(NO_DAEMONS))) /* xbd_daemons shows that */
			continue;
		json_object_set_new(printed, series.text, json_true());
		labels_add(&l, &l, "level", get_text(f, "level"));
		if (*scope)
			labels_add(&l, &l, "scope", scope);
		family_sample(&m, "", &l, 1);
	}
}

/* A gauge with the value of a key. */
struct gauge {
	const char *name, *key, *help;
};

static void print_gauges(FILE *f, const struct gauge *g, const json_t *o)
{
	struct family m;

	for (; g->name; g++) {
		family_begin(&m, f, "gauge", g->name, g->help);
		metrics_sample_json(&m, &no_labels, json_object_get(o, g->key));
	}
}

static void print_list(FILE *f, const struct gauge *g, const json_t *list,
		       void (*label)(struct labels *l, const json_t *o))
{
	struct labels l;
	struct family m;

	for (; g->name; g++) {
		family_begin(&m, f, "gauge", g->name, g->help);
		FOR_ITEMS (o, list) {
			label(&l, o);
			metrics_sample_json(&m, &l, json_object_get(o, g->key));
		}
	}
}

static void label_member(struct labels *l, const json_t *o)
{
	labels_add(l, NULL, "member", get_text(o, *get_text(o, "name") ? "name" : "peer_url"));
}

static void label_mirror(struct labels *l, const json_t *o)
{
	labels_add(l, NULL, "volume", get_text(o, "volume"));
	labels_add(l, l, "role", get_text(o, "role"));
}

static void label_backup(struct labels *l, const json_t *o)
{
	labels_add(l, NULL, "volume",
		   json_string_value(json_array_get(json_object_get(o, "volumes"), 0)) ?: "");
}

static void print_labels(FILE *f, const json_t *volumes)
{
	struct labels l;
	struct family m;

	family_begin(&m, f, "gauge", "volume_label", "1 for each volume that has a label");
	FOR_ITEMS (v, volumes) {
		labels_add(&l, NULL, "volume", get_text(v, "name"));
		labels_add(&l, &l, "label", get_text(v, "label"));
		if (*get_text(v, "label"))
			family_sample(&m, "", &l, 1);
	}
}

/* A time of 0 makes an alert on the age fire for a volume without backups, too. */
static void print_backup_times(FILE *f, const json_t *volumes, const json_t *schedules)
{
	json_auto_t *newest = json_object();
	struct labels l;
	struct family m;

	family_begin(&m, f, "gauge", "volume_backup_timestamp_seconds",
		     "time of each volume's newest scheduled backup; 0 = it has none");
	if (!schedules)
		return;
	FOR_ITEMS (b, schedules)
		FOR_ITEMS (name, json_object_get(b, "volumes"))
			(void)json_object_set(newest, json_string_value(name),
					      json_object_get(b, "newest"));
	FOR_ITEMS (v, volumes) {
		labels_add(&l, NULL, "volume", get_text(v, "name"));
		family_sample(&m, "", &l,
			      json_number_value(json_object_get(newest, get_text(v, "name"))));
	}
}

static void print_clients(FILE *f, const json_t *clients)
{
	static const struct gauge counts[] = {
		{"client_portals", "portals", "hosts that offer the client a path to the volume"},
		{"client_active_paths", "active", "hosts with the client's active NVMe path"},
		{"client_standby_paths", "standby", "hosts with another NVMe path of the client"},
		{"client_nbd_hosts", "nbd", "hosts to which the client is connected by NBD"},
		{NULL}};
	struct labels l;
	struct family m;

	for (const struct gauge *g = counts; g->name; g++) {
		family_begin(&m, f, "gauge", g->name, g->help);
		FOR_ITEMS (client, clients)
			FOR_ITEMS (v, json_object_get(client, "volumes")) {
				labels_add(&l, NULL, "client", get_text(client, "name"));
				labels_add(&l, &l, "volume", get_text(v, "name"));
				family_sample(&m, "", &l,
					      (double)json_array_size(json_object_get(v, g->key)));
			}
	}
}

void metrics_print_cluster(FILE *f, const json_t *status)
{
	static const struct gauge etcd[] = {
		{"etcd_quorum", "quorum", "1: a majority of etcd's voting members works"},
		{"etcd_spare_members", "spare",
		 "voting members that etcd can lose and keep its quorum"},
		{NULL}};
	static const struct gauge members[] = {
		{"etcd_member_up", "works", "1: the member of etcd works"},
		{"etcd_database_bytes", "db_size", "size of the member's database"},
		{NULL}};
	static const struct gauge manager[] = {
		{"manager_active", "active", "1: a manager is active on some host"},
		{"manager_paused", "paused", "1: the managers are paused, and heal nothing"},
		{NULL}};
	static const struct gauge mirrors[] = {
		{"mirror_age_seconds", "age_s",
		 "age of the mirror's copy; absent until the first one is complete"},
		{"mirror_interval_seconds", "every_s", "time between the rounds of the mirror"},
		{"mirror_round_bytes", "sent",
		 "what the mirror's last round has sent, for all its volumes"},
		{NULL}};
	static const struct gauge backups[] = {
		{"backup_timestamp_seconds", "newest",
		 "time of the newest backup; absent until the first one is complete"},
		{"backup_interval_seconds", "every_s", "time between the scheduled backups"},
		{NULL}};
	const json_t *server = json_object_get(status, "etcd");

	print_health(f, status);
	print_findings(f, json_object_get(status, "warnings"));
	print_labels(f, json_object_get(json_object_get(status, "cluster"), "volumes"));
	print_gauges(f, etcd, server);
	print_list(f, members, json_object_get(server, "members"), label_member);
	print_gauges(f, manager, json_object_get(status, "manager"));
	print_list(f, mirrors, json_object_get(status, "mirrors"), label_mirror);
	print_list(f, backups, json_object_get(status, "backups"), label_backup);
	print_backup_times(f, json_object_get(json_object_get(status, "cluster"), "volumes"),
			   json_object_get(status, "backups"));
	print_clients(f, json_object_get(status, "remote_clients"));
}
