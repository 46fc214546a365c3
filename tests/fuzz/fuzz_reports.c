/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes what hosts and daemons write for each other. The input is an object with a roster, a
 * host's report, the replies of agents, a daemon's status, the texts of locks, and a message to
 * send.
 */
#include <stdio.h>
#include <string.h>

#include "control/query/host_reports.h"
#include "engine/health/relay.h"
#include "input.h"
#include "observe/notify/notify.h"
#include "ops/members/record.h"
#include "ops/members/shared.h"
#include "ops/members/upgrade_plan.h"

/* An agent writes the shared settings to a file that all daemons read. */
static void check_shared_settings(const json_t *roster)
{
	OWNED_TEXT *text = shared_format(roster);
	struct xbd_conf before, conf;

	conf_defaults(&before);
	conf = before;
	XBD_ASSERT(!conf_load(input_file(text, strlen(text)), &conf, NULL, 0));
	XBD_ASSERT(!strcmp(conf.meta, before.meta) && !*conf.notify.command);
}

static void change_roster(json_t *roster)
{
	json_t *host = json_array_get(json_object_get(roster, "hosts"), 0);
	struct meta_node node = {.name = "node1", .addr = "10.0.0.1:7117"};
	struct meta_standbys standbys = {2, {"host1", "old"}};
	char location[CONF_PATH_MAX];

	roster_location(roster, host, location);
	free(record_move_addresses(host, "10.0.0.9:7117,10.0.0.1"));
	(void)record_follow_standbys(roster, host, true, &standbys);
	(void)record_label_node(roster, host, &node);
	record_claim_nodes(roster, host, &node, 1);
	record_note_labels(host);
	if (!record_change(roster, host, &(struct host_change){"new", "r", ""}, NULL, 0) &&
	    !record_move(roster, host, "10.0.0.77", NULL, 0))
		XBD_ASSERT(roster_is_valid(roster));
}

static void plan_upgrade(const json_t *roster, const json_t *replies)
{
	static const struct etcd_members etcd;
	json_auto_t *restarted = json_array();
	struct upgrade_plan plan = {0};

	upgrade_plan_make(&(struct upgrade_input){roster, replies, &etcd, "vol0", restarted},
			  &plan);
	(void)upgrade_plan_step(&plan);
	upgrade_plan_free(&plan);
}

/* A status uses the roster without checking it. */
static void diagnose_hosts(struct findings *l, json_t *roster, const json_t *report)
{
	const struct node_view node = {"node1", "10.0.0.1:7117", NODE_NO_ANSWER, "",
				       .clone_at = ""};
	struct cluster_hosts hosts = {0};

	XBD_ASSERT(!cluster_hosts_parse(roster, &hosts));
	for (const struct cluster_host *h = hosts.at; h && h < hosts.at + hosts.n; h++) {
		struct host_view view = {h->name,
					 h->address,
					 h->rack,
					 h->zone,
					 h->role,
					 .report = h == hosts.at ? report : NULL,
					 .has_reported = host_has_reported(h->record)};
		json_t *json =
			hosts_json(&(struct host_views){&view, 1}, &(struct volume_views){0});

		XBD_ASSERT(json_array_size(json) == 1);
		json_decref(json);
		diagnose_node(l, &node, HEALTH_DEGRADED);
		diagnose_host(l, l, &view);
		diagnose_node_of_host(l, &view, &node);
		(void)diagnose_standbys(l, "vol0", &h->name, &(const struct host_view *){&view}, 1);
	}
	cluster_hosts_free(&hosts);
	free(host_report_format(report));
}

static void diagnose_daemon(struct findings *l, json_t *status)
{
	struct report r = {.name = "vol0", .export = json_object_get(status, "volume")};
	struct volume_view view = {.name = "vol0"};

	snprintf(r.kind, sizeof(r.kind), r.export ? "export" : "node");
	(void)upgrade_judge_clients(status, true);
	r.status = status_decode(json_incref(status));
	XBD_ASSERT(r.status);
	diagnose_daemons(l, &(struct reports){&r, 1});
	diagnose_network(l, &r);
	diagnose_datapath(l, &r);
	if (r.export)
		diagnose_view_export(&view, &r);
	status_free(r.status);
}

static void print_mail(const json_t *message)
{
	OWNED_TEXT *text = NULL;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	message_print_mail(f, message, "root");
	fclose(f);
	XBD_ASSERT(!strstr(text, "\nBcc:") && !strstr(text, "\n.\n"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_auto_t *input = json_loadb((const char *)data, size, 0, NULL), *list = NULL;
	json_t *roster = json_object_get(input, "roster");
	struct volume_view volume = {.name = "vol0", .state = VOLUME_ELSEWHERE};
	struct findings findings = {0};

	diagnose_hosts(&findings, roster, json_object_get(input, "report"));
	diagnose_locks(&findings, json_object_get(input, "locks"),
		       &(struct relay_reader){"own", "own", "/run/xbd"},
		       &(struct volume_views){&volume, 1});
	if (json_is_object(json_object_get(input, "status")))
		diagnose_daemon(&findings, json_object_get(input, "status"));
	findings_group_by_host(&findings);
	list = findings_json(&findings);
	XBD_ASSERT(json_array_size(list) == findings.n); /* no text hides a finding */
	findings_free(&findings);
	if (json_object_get(input, "message"))
		print_mail(json_object_get(input, "message"));
	if (roster_is_valid(roster)) {
		check_shared_settings(roster);
		plan_upgrade(roster, json_object_get(input, "replies"));
		change_roster(roster);
	}
	return 0;
}
