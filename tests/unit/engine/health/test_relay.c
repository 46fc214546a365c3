/* SPDX-License-Identifier: BSD-2-Clause */
/* What hosts tell each other: warnings, missing managers, and what follows from a dead host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/json_text.h"
#include "engine/health/managers.h"
#include "engine/health/relay.h"

/* text: JSON with single quotes. */
static json_t *parse(const char *text)
{
	char copy[1024];
	json_t *o;

	snprintf(copy, sizeof(copy), "%s", text);
	for (char *quote; (quote = strchr(copy, '\''));)
		*quote = '"';
	o = json_loads(copy, 0, NULL);
	assert_non_null(o);
	return o;
}

/* want: "CODE:level ...", with a "-" before each consequence. */
static void expect(struct findings *l, const char *want)
{
	char text[512] = "";

	FOR_EACH (f, *l)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s%s:%s",
			 f->is_consequence ? "-" : "", finding_table[f->code].code,
			 severity_word(f->level));
	assert_string_equal(text + !!l->n, want);
	findings_free(l);
}

static void expect_locks(const char *text, enum volume_state state, const char *want)
{
	struct volume_views volumes = {&(struct volume_view){.name = "v", .state = state}, 1};
	json_auto_t *locks = parse(text);
	struct findings l = {0};

	diagnose_locks(&l, locks, &(struct relay_reader){"self", "self", "/run"}, &volumes);
	diagnose_exited_exports(&l, &volumes);
	expect(&l, want);
}

#define PROBLEM(host, code, kind, level)                                                           \
	"{'notifier-1':{'about':{'problems':[{'host':'" host "','code':'" code "','kind':'" kind   \
	"','name':'v','run_dir':'/run','level':'" level "'}]}}}"

static void locks_are_selected_by_kind(void **state)
{
	expect_locks("{'host-1':{'volume':'v','findings':[{'code':'STORE_FULL'}]},'manager':{}}",
		     VOLUME_CLOSED, "");
	expect_locks("{'notice-1':{'volume':'v','findings':[{'code':'LATER'}]}}", VOLUME_CLOSED,
		     "EXPORT_DOWN:down");
	expect_locks("{'notice-1':{}}", VOLUME_CLOSED, "CHECK_FAILED:unknown");
	expect_locks(PROBLEM("h", "LATER", "node", "at risk"), VOLUME_CLOSED,
		     "PROBLEM_NOT_KNOWN:at risk");
	expect_locks(PROBLEM("self", "SCRUB_OVERDUE", "node", "degraded"), VOLUME_CLOSED, "");
	/* A notifier rates its own daemons without the metadata. */
	expect_locks(PROBLEM("h", "STORE_FAILED", "node", "down"), VOLUME_CLOSED, "");
	expect_locks(PROBLEM("h", "DAEMON_EXITED", "node", "down"), VOLUME_CLOSED,
		     "DAEMON_EXITED:degraded");
}

static void an_exited_export_is_down_only_if_no_host_serves_its_volume(void **state)
{
	static const char exited[] = PROBLEM("h", "DAEMON_EXITED", "export", "down");

	expect_locks(exited, VOLUME_CLOSED, "DAEMON_EXITED:down");
	expect_locks(exited, VOLUME_ELSEWHERE, "DAEMON_EXITED:degraded");
	expect_locks(exited, VOLUME_HERE, "DAEMON_EXITED:degraded");
}

static void the_findings_of_one_volume_omit_devices_of_other_hosts(void **state)
{
	json_auto_t *locks = parse(PROBLEM("h", "DEVICE_STALE", "export", "down"));
	struct findings l = {0};

	diagnose_locks(&l, locks, &(struct relay_reader){"self", "self", "/run", "v"},
		       &(struct volume_views){0});
	expect(&l, "");
}

static void an_invalid_report_is_a_finding(void **state)
{
	json_auto_t *empty = json_object();
	struct findings l = {0};

	diagnose_host(&l, &l,
		      &(struct host_view){.name = "h", .report = empty, .is_report_invalid = true});
	expect(&l, "CHECK_FAILED:unknown");
}

static void many_findings_of_one_code_hide_no_other(void **state)
{
	json_auto_t *failed = NULL, *once = NULL, *twice = NULL;
	struct findings l = {0};

	findings_about(&l, "node", "n", HEALTH_GOOD);
	for (unsigned i = 0; i < 20; i++)
		FINDINGS_ADD(&l, VERSION_MISMATCH, 0);
	FINDINGS_ADD(&l, STORE_NEARLY_FULL, 0);
	FINDINGS_ADD(&l, DAEMON_UNRESPONSIVE, 0);
	once = relay_encode(&l, 3, &failed);
	twice = relay_encode(&l, 3, &failed);
	assert_int_equal(json_array_size(once), 3);
	assert_string_equal(get_text(json_array_get(once, 0), "code"), "VERSION_MISMATCH");
	assert_string_equal(get_text(json_array_get(once, 1), "code"), "STORE_NEARLY_FULL");
	assert_string_equal(get_text(json_array_get(twice, 0), "code"), "DAEMON_UNRESPONSIVE");
	findings_free(&l);
}

static void a_device_that_waits_once_is_not_relayed(void **state)
{
	json_auto_t *seen = NULL, *once = NULL, *twice = NULL;
	struct findings l = {0};

	findings_about(&l, "export", "vol0", HEALTH_GOOD);
	FINDINGS_ADD(&l, DEVICE_WAITING, 0);
	once = relay_encode(&l, 3, &seen);
	twice = relay_encode(&l, 3, &seen);
	assert_int_equal(json_array_size(once), 0);
	assert_int_equal(json_array_size(twice), 1);
	findings_free(&l);
}

#define BOTH "{'manager':{},'notifier-1':{}}"

/* The agent sees `then` (NULL: no metadata) at this time; a survey sees `now` afterwards. */
static void expect_managers(struct manager_gaps *g, int64_t ms, const char *then, const char *now,
			    const char *want)
{
	json_auto_t *observed = then ? parse(then) : NULL, *locks = parse(now),
		    *report = json_object();
	struct findings l = {0};

	managers_observe(g, observed, ms);
	managers_report(g, report, ms);
	diagnose_managers(&l, &(struct host_views){&(struct host_view){.report = report}, 1},
			  locks);
	expect(&l, want);
}

static void only_a_long_gap_without_managers_is_reported(void **state)
{
	static const char both[] = "MANAGER_MISSING:degraded NOTIFIER_MISSING:degraded";
	const int64_t gap = MANAGERS_GAP_MS;
	struct manager_gaps g = {0};

	expect_managers(&g, 1, "{}", "{}", "");
	expect_managers(&g, gap, "{}", "{}", "");
	expect_managers(&g, gap + 1, "{}", "{}", both);
	expect_managers(&g, gap + 2, "{}", BOTH, ""); /* the report is late */
	expect_managers(&g, gap + 3, BOTH, "{}", "");
	expect_managers(&g, 2 * gap, "{}", "{}", "");
	expect_managers(&g, 3 * gap, NULL, "{}", "");
	expect_managers(&g, 4 * gap, "{'manager':{}}", "{}", "");
	expect_managers(&g, 5 * gap, "{'manager':{}}", "{'manager':{}}",
			"NOTIFIER_MISSING:degraded");
	expect_managers(&g, 6 * gap, "{'manager-bid':{},'notifier-1':{}}", "{}", "");
	expect_managers(&g, 7 * gap, "{'manager-bid':{},'notifier-1':{}}", "{}",
			"MANAGER_MISSING:degraded");
}

static void a_dead_host_comes_first_with_its_consequences(void **state)
{
	json_auto_t *list = NULL;
	struct findings l = {0};

	findings_about(&l, "volume", "v", HEALTH_GOOD);
	FINDINGS_ADD(&l, EPOCHS_READ_ONLY, 0);
	FINDINGS_ADD(&l, STANDBY_HOST_DOWN, .host = "b");
	FINDINGS_ADD(&l, STANDBY_NOT_RUNNING, .host = "up");
	findings_about(&l, "node", "n", HEALTH_AT_RISK);
	FINDINGS_ADD(&l, NODE_DOWN, .host = "a");
	findings_about(&l, "host", "a", HEALTH_GOOD);
	FINDINGS_ADD(&l, HOST_DOWN, 0);
	findings_about(&l, "host", "b", HEALTH_GOOD);
	FINDINGS_ADD(&l, HOST_DOWN, 0);
	findings_about(&l, "cluster", "metadata", HEALTH_GOOD);
	FINDINGS_ADD(&l, ETCD_MEMBER_DOWN, .host = "a");
	findings_group_by_host(&l);
	list = findings_json(&l);
	assert_string_equal(get_text(json_array_get(list, 1), "caused_by_host"), "a");
	assert_null(json_object_get(json_array_get(list, 6), "caused_by_host"));
	expect(&l, "HOST_DOWN:at risk -NODE_DOWN:at risk -ETCD_MEMBER_DOWN:degraded "
		   "HOST_DOWN:degraded -STANDBY_HOST_DOWN:degraded "
		   "EPOCHS_READ_ONLY:down STANDBY_NOT_RUNNING:degraded");
}

static void a_failed_store_is_down_only_through_its_volumes(void **state)
{
	struct report r = {
		.kind = "node",
		.name = "n",
		.status = status_decode(parse("{'store':{'failed':true,'blocks_bad':1}}"))};
	struct findings l = {0};

	diagnose_daemons(&l, &(struct reports){.at = &r, .n = 1});
	diagnose_failed_nodes(&l);
	diagnose_node(&l, &(struct node_view){.name = "n", .state = NODE_FAILED, .clone_at = ""},
		      HEALTH_AT_RISK);
	expect(&l, "STORE_FAILED:at risk DISK_DAMAGES_DATA:note");
	status_free(r.status);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(locks_are_selected_by_kind),
		cmocka_unit_test(an_exited_export_is_down_only_if_no_host_serves_its_volume),
		cmocka_unit_test(the_findings_of_one_volume_omit_devices_of_other_hosts),
		cmocka_unit_test(an_invalid_report_is_a_finding),
		cmocka_unit_test(many_findings_of_one_code_hide_no_other),
		cmocka_unit_test(a_device_that_waits_once_is_not_relayed),
		cmocka_unit_test(only_a_long_gap_without_managers_is_reported),
		cmocka_unit_test(a_dead_host_comes_first_with_its_consequences),
		cmocka_unit_test(a_failed_store_is_down_only_through_its_volumes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
