/* SPDX-License-Identifier: BSD-2-Clause */
/* From the agents' reports to findings. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/health/keys.h"
#include "engine/health/managers.h"
#include "engine/health/relay.h"
#include "reports.h"

static json_t *reports;

/* report: JSON with single quotes, or NULL. */
static struct host_view make_host(const char *report)
{
	struct host_view h = {.name = "h2",
			      .address = "10.0.0.2",
			      .rack = "",
			      .zone = "",
			      .role = "storage",
			      .has_reported = true,
			      .is_surveyed = true};
	char text[512];

	if (!report)
		return h;
	snprintf(text, sizeof(text), "%s", report);
	for (char *quote; (quote = strchr(text, '\''));)
		*quote = '"';
	assert_int_equal(json_array_append_new(reports, json_loads(text, 0, NULL)), 0);
	h.report = json_array_get(reports, json_array_size(reports) - 1);
	return h;
}

static void expect_codes(struct findings *l, const char *codes)
{
	char text[256] = "";

	FOR_EACH (f, *l)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s",
			 finding_table[f->code].code);
	assert_string_equal(text + !!l->n, codes);
	findings_free(l);
}

static void expect_host(struct host_view h, const char *problems, const char *remarks)
{
	struct findings l = {0}, notes = {0};

	diagnose_host(&l, &notes, &h);
	expect_codes(&l, problems);
	expect_codes(&notes, remarks);
}

static void only_a_host_that_has_reported_and_is_silent_is_down(void **state)
{
	struct host_view h = make_host(NULL);

	expect_host(make_host("{}"), "", "");
	expect_host(h, "HOST_DOWN", "");
	h.responds = true;
	expect_host(h, "AGENT_NOT_RUNNING", "");
	h.has_reported = false;
	expect_host(h, "", "");
	assert_int_equal(host_state(&h), HOST_UP);
	h.responds = false;
	expect_host(h, "", "");
	assert_int_equal(host_state(&h), HOST_UNKNOWN);
}

/* states: for each host, it (h)as the key, (l)acks it, or is (d)own. */
static struct host_views make_key_hosts(const char *states, struct host_view hosts[3])
{
	static const char *const names[] = {"a", "b", "c"};
	char lacking[64], tag[VOLUME_TAG_LEN + 1];

	volume_tag("vol0", tag);
	snprintf(lacking, sizeof(lacking), "{'keyless': '%s'}", tag);
	for (size_t i = 0; states[i]; i++) {
		const char *report = states[i] == 'h' ? "{'keyless': ''}" : lacking;

		hosts[i] = make_host(states[i] == 'd' ? NULL : report);
		hosts[i].name = names[i];
	}
	return (struct host_views){hosts, strlen(states)};
}

static void expect_keys(const char *states, const char *standby, const char *codes)
{
	struct host_view hosts[3];
	const struct host_views all = make_key_hosts(states, hosts);
	struct findings l = {0};

	diagnose_keys(&l, &l, &all, "vol0", &standby, !!standby);
	expect_codes(&l, codes);
}

static bool depends_on_first(const char *states)
{
	struct host_view hosts[3];
	const struct host_views all = make_key_hosts(states, hosts);

	return keys_depend_on(&all, "vol0", "a");
}

static void a_host_that_is_down_is_no_copy_of_a_key(void **state)
{
	assert_true(depends_on_first("hll"));
	assert_true(depends_on_first("hdl"));
	assert_true(depends_on_first("dll"));
	assert_false(depends_on_first("dhl"));
	assert_false(depends_on_first("hhl"));
	assert_false(depends_on_first("lll"));
}

static void missing_keys_are_named(void **state)
{
	expect_keys("h", NULL, "");
	expect_keys("hhh", NULL, "");
	expect_keys("hll", NULL, "KEY_ON_ONE_HOST");
	expect_keys("hll", "a", "KEY_ON_ONE_HOST");
	expect_keys("hhl", NULL, "HOST_LACKS_KEY");
	expect_keys("hhl", "a", "");
	expect_keys("hhl", "c", "STANDBY_LACKS_KEY");
	expect_keys("hdl", NULL, "HOST_LACKS_KEY");
	expect_keys("lll", "a", "HOST_LACKS_KEY");
}

static void problems_of_a_host_are_found_everywhere(void **state)
{
	struct host_view h = make_host("{'findings':[{'code':'SCRUB_OVERDUE','kind':'node',"
				       "'name':'n','level':'note','cause':'c','remedy':'r'},"
				       "{'code':'LATER','level':'note'}]}");
	struct findings l = {0}, notes = {0};

	expect_host(make_host("{'problem':'cannot write'}"), "AGENT_PROBLEM", "");
	expect_host(make_host("{'free':1000000}"), "HOST_SPACE_LOW", "");
	expect_host(make_host("{'free':1000000000}"), "", "");
	diagnose_host(&l, &notes, &h);
	diagnose_host(&l, &notes, &h); /* as on that host, which has the finding already */
	assert_string_equal(l.at->cause, "on host h2: c");
	assert_true(finding_is_host_only(l.at));
	expect_codes(&l, "SCRUB_OVERDUE PROBLEM_NOT_KNOWN");
}

static void expect_etcd(const char *running, const char *report, const char *problems,
			const char *remarks)
{
	struct host_view h = make_host(report);

	snprintf(h.etcd_version, sizeof(h.etcd_version), "%s", running);
	expect_host(h, problems, remarks);
}

static void versions_of_etcd_are_judged(void **state)
{
	expect_etcd("3.3.25", "{}", "ETCD_VERSION_UNSAFE", "");
	expect_etcd("3.4.23", "{'etcd':'3.4.23'}", "", "");
	expect_etcd("3.5.2", "{}", "ETCD_VERSION_UNSAFE", "");
	expect_etcd("3.5.16", "{}", "", "ETCD_UPGRADE_UNSAFE");
	expect_etcd("3.5.26", "{}", "", "");
	expect_etcd("3.10.0-rc.1", "{}", "", "ETCD_VERSION_UNTESTED");
	expect_etcd("3.4.23", "{'etcd':'3.5.16'}", "ETCD_NOT_RESTARTED", "");
	expect_etcd("3.4.23", "{'etcd':'3.4.23','etcd_replaced':true}", "ETCD_NOT_RESTARTED", "");
	expect_etcd("", "{'etcd':'3.5.16','etcd_replaced':true}", "", "");
	expect_etcd("unknown", "{}", "", "");
}

#define DISK(state)                                                                                \
	"{'disks':[{'node':'n','path':'/dev/sdb','serial':'S1','error':'E','state':'" state "'}]}"
#define NAMED "disk /dev/sdb (serial number S1) in host h2"

/* The result is the same on a host with an export, on the node's host, and on any other. */
static void expect_node(const char *report, enum node_state state, const char *code,
			const char *cause)
{
	const struct node_view n = {.name = "n",
				    .address = "a",
				    .state = state,
				    .why = "check the firewall",
				    .clone_at = ""};
	struct host_view h = make_host(report);

	for (unsigned viewer = 0; viewer < 3; viewer++) {
		struct findings l = {0};

		findings_about(&l, viewer ? "node" : "export", viewer ? "n" : "v", HEALTH_AT_RISK);
		if (viewer < 2)
			findings_add(&l,
				     viewer ? FINDING_STORE_NOT_RUNNING : FINDING_NODE_UNREACHABLE,
				     &(struct finding_args){.node = "n"});
		diagnose_node(&l, &n, HEALTH_AT_RISK);
		diagnose_node_of_host(&l, &h, &n);
		assert_string_equal(l.at->cause, cause);
		assert_int_equal(l.at->level, HEALTH_AT_RISK);
		expect_codes(&l, code);
	}
}

static void a_node_that_is_down_gets_the_cause_that_its_host_knows(void **state)
{
	expect_node(DISK("dead"), NODE_NO_ANSWER, "STORE_FAILED", "dead " NAMED ": E");
	expect_node(DISK("dead"), NODE_FAILED, "STORE_FAILED", "dead " NAMED ": E");
	expect_node("{}", NODE_FAILED, "STORE_FAILED", "dead disk in host h2");
	expect_node("{'disks':[{'node':'n','state':'running','lost_address':'10.9.0.2'}]}",
		    NODE_NO_ANSWER, "NODE_DOWN", "its host h2 no longer has the address 10.9.0.2");
	expect_node(DISK("stopped"), NODE_NO_ANSWER, "STORE_NOT_RUNNING",
		    "its xbdd does not run on host h2: E");
	expect_node(DISK("opening"), NODE_NO_ANSWER, "NODE_DISK_HUNG",
		    NAMED " completes no requests");
	expect_node(DISK("reopening"), NODE_NO_ANSWER, "STORE_REOPENING",
		    NAMED " has failed, and is being reopened: E");
	expect_node(NULL, NODE_NO_ANSWER, "NODE_DOWN", "its host h2 is down");
}

static void a_node_that_responds_outweighs_an_older_report(void **state)
{
	struct node_view n = {.name = "n", .why = "", .clone_at = ""};
	struct host_view h = make_host(DISK("dead"));
	struct findings l = {0};

	diagnose_node_of_host(&l, &h, &n);
	expect_codes(&l, "");
	n.hung = true;
	diagnose_node(&l, &n, HEALTH_GOOD);
	diagnose_node_of_host(&l, &h, &n);
	assert_non_null(strstr(l.at->cause, NAMED));
	expect_codes(&l, "NODE_DISK_HUNG");
}

static void a_disk_that_was_dead_at_the_start_stays_dead_between_attempts(void **state)
{
	struct reports r = parse_reports(
		"[{\"kind\":\"node\",\"name\":\"n\",\"status\":{\"store\":{\"opening\":{}}}},"
		"{\"kind\":\"node\",\"name\":\"n\",\"status\":{\"store\":{\"failed\":true}}}]");
	const json_t *dead = make_host("{'dead':true}").report;

	assert_string_equal(disk_state_word(NULL, dead), "dead");
	assert_string_equal(disk_state_word(&r.at[0], dead), "dead");
	assert_string_equal(disk_state_word(&r.at[0], NULL), "running");
	assert_string_equal(disk_state_word(&r.at[1], NULL), "dead");
	assert_string_equal(disk_state_word(NULL, make_host("{'dead':false}").report), "stopped");
	reports_free(&r);
}

/* A letter for each host. s: its standby runs; e: it exports; n: neither; d: down; o: older; u:
 * none.
 */
static void expect_standbys(const char *letters, enum health level, const char *codes)
{
	static const char *const names[] = {"a", "b", "c"};
	const struct host_view *hosts[3];
	char tag[VOLUME_TAG_LEN + 1], text[128];
	struct host_view views[3];
	struct findings l = {0};

	volume_tag("v", tag);
	for (size_t i = 0; letters[i]; i++) {
		snprintf(text, sizeof(text), "{'standbys':'00000000%s','exports':'%s'}",
			 letters[i] == 's' ? tag : "", letters[i] == 'e' ? tag : "");
		views[i] = make_host(strchr("do", letters[i]) ? NULL : text);
		views[i].has_reported = letters[i] != 'o';
		hosts[i] = letters[i] == 'u' ? NULL : &views[i];
	}
	assert_int_equal(diagnose_standbys(&l, "v", names, hosts, strlen(letters)), level);
	expect_codes(&l, codes);
}

static void named_standbys_must_run(void **state)
{
	expect_standbys("seo", HEALTH_GOOD, "");
	expect_standbys("sen", HEALTH_DEGRADED, "STANDBY_NOT_RUNNING");
	expect_standbys("en", HEALTH_AT_RISK, "STANDBY_NOT_RUNNING");
	expect_standbys("sdu", HEALTH_AT_RISK, "STANDBY_HOST_DOWN STANDBY_HOST_UNKNOWN");
}

static void the_export_service_stands_for_the_standbys_of_its_host(void **state)
{
	struct host_view h = make_host("{'version':'1','standbys':'','service':false}");
	const struct host_view *hosts[] = {&h};
	struct findings l = {0}, notes = {0};
	char tag[VOLUME_TAG_LEN + 1], text[128];

	assert_int_equal(diagnose_standbys(&l, "v", &h.name, hosts, 1), HEALTH_GOOD);
	diagnose_host(&l, &notes, &h);
	assert_false(host_offers_volume(&h, "v"));
	expect_codes(&l, "SERVICE_NOT_RUNNING");

	h = make_host("{'version':'1','service':false,'findings':[{'code':'SERVICE_NOT_RUNNING',"
		      "'kind':'host','name':'h','level':'down','cause':'it hangs'}]}");
	h.name = "h";
	l = (struct findings){0};
	diagnose_host(&l, &notes, &h);
	assert_non_null(strstr(l.at->cause, "it hangs"));
	expect_codes(&l, "SERVICE_NOT_RUNNING");

	volume_tag("v", tag);
	snprintf(text, sizeof(text), "{'standbys':'','service':true,'unserved':'%s'}", tag);
	h = make_host(text);
	l = (struct findings){0};
	assert_true(host_offers_volume(&h, "w") && !host_offers_volume(&h, "v"));
	assert_int_equal(diagnose_standbys(&l, "w", &h.name, hosts, 1), HEALTH_GOOD);
	assert_int_equal(diagnose_standbys(&l, "v", &h.name, hosts, 1), HEALTH_AT_RISK);
	expect_codes(&l, "STANDBY_NOT_RUNNING");
}

static void a_volume_without_a_complete_replica_is_not_called_unreachable(void **state)
{
	struct findings l = {0};

	diagnose_volume(&l, &(struct volume_view){.state = VOLUME_UNREACHABLE, .lacks_data = true});
	assert_int_equal(findings_health(&l), HEALTH_DOWN);
	expect_codes(&l, "VOLUME_NO_REPLICA");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_host_that_has_reported_and_is_silent_is_down),
		cmocka_unit_test(missing_keys_are_named),
		cmocka_unit_test(a_host_that_is_down_is_no_copy_of_a_key),
		cmocka_unit_test(problems_of_a_host_are_found_everywhere),
		cmocka_unit_test(versions_of_etcd_are_judged),
		cmocka_unit_test(a_node_that_is_down_gets_the_cause_that_its_host_knows),
		cmocka_unit_test(a_node_that_responds_outweighs_an_older_report),
		cmocka_unit_test(a_disk_that_was_dead_at_the_start_stays_dead_between_attempts),
		cmocka_unit_test(named_standbys_must_run),
		cmocka_unit_test(the_export_service_stands_for_the_standbys_of_its_host),
		cmocka_unit_test(a_volume_without_a_complete_replica_is_not_called_unreachable),
	};

	reports = json_array();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
