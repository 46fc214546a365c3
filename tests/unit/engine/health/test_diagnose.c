/* SPDX-License-Identifier: BSD-2-Clause */
/* The findings that follow from the status of daemons, nodes and volumes. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/version.h"
#include "engine/health/diagnose.h"
#include "reports.h"

#define VERSION "\"version\":\"" XBD_VERSION_TEXT "\","
#define HEAD	"{\"kind\":\"export\",\"name\":\"v\",\"status\":{" VERSION
#define SERVING "\"serving\":true,\"dead\":false,"
#define WAITING "\"serving\":false,\"dead\":false,"
#define DEAD	"\"serving\":false,\"dead\":true,"
#define REP(node, state, lag)                                                                      \
	"{\"node\":\"" node "\",\"state\":\"" state "\",\"lag_regions\":" lag "}"
#define SHARD(phase, reps) "{\"id\":1,\"phase\":\"" phase "\",\"replicas\":[" reps "]}"
/* An export with these flags and shards. */
#define EXPORT(flags, shards) "[" HEAD flags "\"shards\":[" shards "]}}]"
#define NODE(store)                                                                                \
	"[{\"kind\":\"node\",\"name\":\"a\",\"status\":{" VERSION "\"store\":{" store "}}}]"

#define AT     "\"address\":\"10.0.0.2:7117\""
#define GOOD   REP("a", "synced", "0")
#define B_DOWN GOOD "," REP("b", "down", "0")
#define LAGS   SHARD("serving", REP("a", "lagging", "5") "," REP("b", "synced", "0"))
#define LEARNS SHARD("serving", REP("a", "learner", "7"))

static struct findings diagnose(const char *text)
{
	struct reports daemons = parse_reports(text);
	struct findings l = {0};

	diagnose_daemons(&l, &daemons);
	reports_free(&daemons);
	return l;
}

/* The daemons in `text` give as many findings as there are texts, in this order. */
static void warns(const char *text, ...)
{
	struct findings l = diagnose(text);
	char line[FINDING_TEXT_MAX];
	const char *want;
	va_list ap;
	size_t i = 0;

	va_start(ap, text);
	for (; (want = va_arg(ap, const char *)); i++) {
		const char *got = i < l.n ? finding_line(&l.at[i], line) : "nothing";

		if (!strstr(got, want))
			fail_msg("wanted \"%s\", got \"%s\"", want, got);
	}
	va_end(ap);
	assert_int_equal(l.n, i);
	FOR_EACH (f, l)
		assert_non_null(strstr(finding_table[f->code].subject, f->kind));
	findings_free(&l);
}

#define ENDS(renew)                                                                                \
	"\"tls\":{\"usable\":true,\"files\":[{\"file\":\"server-cert.pem\",\"seconds\":1123200,"   \
	"\"renew\":" renew "}]},"

static void test_all_is_well(void **state)
{
	warns("[]", NULL);
	warns(EXPORT(SERVING, SHARD("serving", GOOD)), NULL);
	warns(NODE("\"slots\":100,\"slots_free\":50,\"failed\":false"), NULL);
	warns(EXPORT(SERVING ENDS("false"), SHARD("serving", GOOD)), NULL);
	warns(EXPORT(SERVING ENDS("true"), SHARD("serving", GOOD)), "expires in 13 days", NULL);
}

static void words_agree_with_the_number_before_them(void **state)
{
	assert_non_null(strstr(FINDING_LINE(METADATA_NO_BACKUP, .n = "1"), "1 volume is in"));
	assert_non_null(strstr(FINDING_LINE(METADATA_NO_BACKUP, .n = "11"), "11 volumes are in"));
	assert_non_null(strstr(FINDING_LINE(METADATA_NO_BACKUP, 0), "N volumes are in"));
	assert_non_null(strstr(FINDING_LINE(ETCD_NO_QUORUM, .n = "0", .m = "1"), "member "));
	assert_non_null(strstr(FINDING_LINE(ETCD_NO_QUORUM, .n = "1", .m = "3"), "members "));
}

static void test_replicas(void **state)
{
	warns(EXPORT(SERVING, SHARD("serving", B_DOWN)), "1 replica on node b is down", NULL);
	warns(EXPORT(SERVING, SHARD("serving", GOOD "," REP("b", "full", "0"))), "node b is full",
	      NULL);
	warns(EXPORT(SERVING, SHARD("serving", GOOD ",{\"node\":\"b\",\"state\":\"synced\","
						    "\"full\":true,\"no_space\":true}")),
	      "the storage below the store of node b is full", NULL);
	warns(EXPORT(SERVING, LAGS "," LEARNS),
	      "node a is being resynced (replicas behind: 2, regions remaining: 12)", NULL);
	/* it has moved away, whether or not its old node is still there */
	warns(EXPORT(SERVING, SHARD("serving", GOOD "," REP("b", "left", "0"))), NULL);
}

#define SILENT(why)                                                                                \
	EXPORT(SERVING,                                                                            \
	       SHARD("serving", GOOD ",{\"node\":\"b\",\"state\":\"down\",\"lag_regions\":0,"      \
				     "\"silence\":\"" why "\",\"idle_ms\":3249}"))

static void test_silence(void **state)
{
	warns(SILENT("host"), "[NODE_UNREACHABLE]", NULL);
	warns(SILENT("dead"), "[NODE_DAEMON_DEAD]", NULL);
	warns(SILENT("hung"), "node b is reachable, but its xbdd has not run for 3.2 s", NULL);
	warns(SILENT("busy"), "[NODE_OVERLOADED]", NULL);
	warns(SILENT("alien"), "[NODE_DISK_FOREIGN]", NULL);
}

#define ASKED(uptime, found)                                                                       \
	EXPORT(SERVING "\"uptime_ms\":" uptime ",\"nodes\":[{" AT ",\"name\":\"b\",\"" found       \
		       "\":true}],",                                                               \
	       SHARD("serving", B_DOWN))

/* An export that has just started has not heard everybody: nobody's keys are to blame. */
static void a_young_export_needs_time(void **state)
{
	warns(ASKED("700", "reached"), "this export has just started; wait", NULL);
	warns(ASKED("60000", "reached"), "[NODE_BLOCKS_EXPORT]", NULL);
	warns(ASKED("700", "late"), "[NODE_OVERLOADED]", NULL);
}

/* What the node itself says counts more than what can be guessed from its silence. */
static void what_a_node_says_of_itself_is_the_cause(void **state)
{
	warns(ASKED("60000", "failed\":true,\"reached"), "the disk of node b has failed", NULL);
	warns(ASKED("60000", "other_store\":true,\"reached"), "[NODE_DISK_CHANGED]", NULL);
	warns(ASKED("60000", "started\":true,\"reached"), "its xbdd has just started", NULL);
}

/* Nobody knows yet who lacks what. */
static void nobody_is_behind_before_the_volume_is_open(void **state)
{
	warns(EXPORT(WAITING, SHARD("opening", REP("a", "learner", "0"))), "(opening)", NULL);
}

static void test_phases(void **state)
{
	warns(EXPORT(DEAD, SHARD("dead", REP("a", "down", "0"))), "another host has taken over",
	      NULL);
	warns(EXPORT(WAITING, SHARD("serving", GOOD) "," SHARD("suspended", "")), "no majority",
	      NULL);
	warns(EXPORT(WAITING, SHARD("opening", "")), "(opening)", NULL);
	/* an answer of another version, without what is expected: not taken for health */
	warns("[" HEAD "\"x\":1}}]", "requests wait", NULL);
}

static void the_end_of_the_epochs_is_announced(void **state)
{
#define IN_EPOCH(phase, epoch) "{\"phase\":\"" phase "\",\"epoch\":" epoch ",\"replicas\":[]}"
	warns(EXPORT(SERVING, IN_EPOCH("serving", "8388607")), NULL);
	warns(EXPORT(SERVING, IN_EPOCH("serving", "8388608")), "over half of its epochs", NULL);
	warns(EXPORT(SERVING, IN_EPOCH("serving", "16777000")), "it is read-only", NULL);
	warns(EXPORT(WAITING, IN_EPOCH("opening", "16777215")), "cannot be opened again", NULL);
}

static void test_nodes(void **state)
{
	warns(NODE("\"slots\":100,\"slots_free\":5,\"failed\":false"), "95 % full", NULL);
	warns(NODE("\"path\":\"/s\",\"slots\":9,\"slots_free\":0,\"no_space\":true"),
	      "/s: the storage below the store of node a is full", NULL);
	warns(NODE("\"slots\":9,\"slots_free\":9,\"failed\":true,\"fail_text\":\"EIO\""),
	      "disk error (EIO)", NULL);
	warns(NODE("\"scrub_percent\":40,\"scrub_overdue_s\":0"), NULL);
	warns(NODE("\"scrub_percent\":40,\"scrub_overdue_s\":720000"),
	      "scrub of node a has checked 40 % of its data in 200 hours", NULL);
	warns(NODE("\"table_miss_percent\":24,\"table_cache\":1,\"table_bytes\":9"), NULL);
	warns(NODE("\"table_miss_percent\":90,\"table_cache\":9,\"table_bytes\":9"), NULL);
	warns(NODE("\"table_miss_percent\":75,\"table_cache\":1,\"table_bytes\":1073000000"),
	      "set node.table_cache to \"1024M\"", NULL);
	warns("[" FAILED("node", "a", EPROTO) "]", "[DAEMON_QUERY_FAILED]", NULL);
	warns(NODE("\"opening\":{\"step\":\"reading\",\"percent\":40}"), "(reading, 40 %)", NULL);
	warns("[{\"kind\":\"node\",\"name\":\"a\",\"status\":{\"version\":\"0.0\"}}]",
	      "runs version 0.0", NULL);
}

#define PUBLIC(name)                                                                               \
	"{\"kind\":\"node\",\"name\":\"" name "\",\"status\":{" VERSION                            \
	"\"store\":{},\"net\":{\"keys\":[{\"id\":0},{\"id\":1}]}}}"

static void test_keys(void **state)
{
	warns("[" PUBLIC("a") "," PUBLIC("b") "]", "no key is set", NULL); /* once */
	warns(EXPORT(SERVING "\"nodes\":[{\"name\":\"a\"},{" AT
			     ",\"name\":\"b\",\"keys\":\"has none\"}],",
		     SHARD("serving", B_DOWN)),
	      "node b runs, but has none", NULL);
}

/* The other replica is down, and this is known of its node, and of the export's network. */
#define KNOWN(node, net)                                                                           \
	EXPORT(SERVING "\"uptime_ms\":60000,\"nodes\":[{\"name\":\"b\"," node "}],\"net\":{" net   \
		       "},",                                                                       \
	       SHARD("serving", B_DOWN))

static void test_addresses(void **state)
{
	warns(KNOWN(AT ",\"stranger\":\"c\"", ""),
	      "node c (10.0.0.2:7117) now has the address of node b", NULL);
	warns(KNOWN(AT ",\"said_at\":\"10.0.0.9:7117\"", ""), "node b is reported at 10.0.0.9:7117",
	      NULL);
	warns(KNOWN("\"address\":\"\"", ""), "another node now has the address of node b", NULL);
	warns(KNOWN(AT ",\"reached\":true", ""), "[NODE_BLOCKS_EXPORT]", NULL);
	warns(KNOWN(AT ",\"reached\":true", "\"address_why\":\"no interface has it\""),
	      "no interface has it (export.listen)", NULL);
}

#define LOOK(ms, lag)                                                                              \
	EXPORT(SERVING "\"uptime_ms\":" ms ",", SHARD("serving", GOOD "," REP("b", "lagging", lag)))

static json_t *resync_between(const char *first, const char *second)
{
	struct reports before = parse_reports(first), now = parse_reports(second);
	struct findings l = diagnose(second);
	json_t *list;

	assert_true(diagnose_is_resyncing(&now));
	diagnose_resync_rates(&l, &before, &now);
	list = findings_json(&l);
	findings_free(&l);
	reports_free(&before);
	reports_free(&now);
	return list;
}

/* 40 regions of 256 KiB in two seconds are 5 MiB/s, and 60 more take three. */
static void a_repair_says_how_long_it_takes(void **state)
{
	json_t *list = resync_between(LOOK("1000", "100"), LOOK("3000", "60")),
	       *w = json_array_get(list, 0);

	assert_int_equal(json_integer_value(json_object_get(w, "resync_bytes")), 60 << 18);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_rate")), 5 << 20);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_seconds")), 3);
	json_decref(list);
	list = resync_between(LOOK("3000", "60"), LOOK("9000", "100"));
	w = json_array_get(list, 0);
	assert_true(json_is_integer(json_object_get(w, "resync_rate")));
	assert_int_equal(json_integer_value(json_object_get(w, "resync_rate")), 0);
	assert_null(json_object_get(w, "resync_seconds"));
	json_decref(list);
}

static void assert_health(struct findings l, enum finding_code code, enum health health)
{
	assert_int_equal(l.n, 1);
	assert_int_equal(l.at[0].code, code);
	assert_int_equal(findings_health(&l), health);
	findings_free(&l);
}

static void what_cannot_be_queried_is_unknown(void **state)
{
	struct findings l = {0};
	struct node_view node = {.name = "a", .state = NODE_UNKNOWN, .why = "", .clone_at = ""};

	assert_health(diagnose("[" FAILED("node", "a", ETIMEDOUT) "]"), FINDING_DAEMON_UNRESPONSIVE,
		      HEALTH_UNKNOWN);
	assert_health(diagnose("[" FAILED("export", "v", EACCES) "]"), FINDING_DAEMON_DENIED,
		      HEALTH_UNKNOWN);
	diagnose_node(&l, &node, HEALTH_UNKNOWN);
	diagnose_volume(&l,
			&(struct volume_view){.state = VOLUME_UNKNOWN, .health = HEALTH_UNKNOWN});
	assert_int_equal(l.n, 0);
	node.rejects_key = true;
	diagnose_node(&l, &node, HEALTH_UNKNOWN);
	assert_health(l, FINDING_NODE_KEY_MISMATCH, HEALTH_UNKNOWN);
}

static void a_node_that_is_too_old_is_not_called_down(void **state)
{
	const struct node_view node = {
		.name = "a", .state = NODE_UNKNOWN, .is_too_old = true, .why = "", .clone_at = ""};
	struct findings l = {0};

	diagnose_node(&l, &node, HEALTH_DEGRADED);
	assert_health(l, FINDING_NODE_TOO_OLD, HEALTH_DEGRADED);
}

static void a_stale_socket_is_as_severe_as_its_effect(void **state)
{
	static const char node[] = "[" FAILED("node", "a", ECONNREFUSED) "]";
	static const char export[] = "[" FAILED("export", "v", ECONNREFUSED) "]";
	struct volume_view v = {.name = "v", .state = VOLUME_CLOSED};
	struct findings l = diagnose(node);

	assert_int_equal(findings_health(&l), HEALTH_DOWN); /* nothing else is known */
	diagnose_node(&l, &(struct node_view){.name = "a", .state = NODE_NO_ANSWER, .clone_at = ""},
		      HEALTH_AT_RISK);
	assert_health(l, FINDING_DAEMON_EXITED, HEALTH_AT_RISK);
	l = diagnose(NODE("\"failed\":true")); /* and so is a failed store */
	diagnose_node(&l, &(struct node_view){.name = "a", .clone_at = ""}, HEALTH_AT_RISK);
	assert_health(l, FINDING_STORE_FAILED, HEALTH_AT_RISK);
	assert_health(diagnose("[" FAILED(
			      "node", "a",
			      ECONNREFUSED) ",{\"kind\":\"node\",\"name\":\"b\",\"status\":{}}]"),
		      FINDING_DAEMON_EXITED, HEALTH_DEGRADED);
	l = diagnose(export);
	diagnose_exited_exports(&l, &(struct volume_views){&v, 1});
	assert_int_equal(findings_health(&l), HEALTH_DOWN);
	v.state = VOLUME_ELSEWHERE;
	diagnose_exited_exports(&l, &(struct volume_views){&v, 1});
	assert_health(l, FINDING_DAEMON_EXITED, HEALTH_DEGRADED);
}

static enum finding_code code_of_rung(const char *rung)
{
	struct daemon_status *s =
		status_decode(json_pack("{s:{s:[o]}}", "net", "rungs", json_loads(rung, 0, NULL)));
	enum finding_code code = diagnose_rung(s->net.rungs.at);

	status_free(s);
	return code;
}

static void a_remedy_depends_on_the_code_and_not_the_text(void **state)
{
	assert_int_equal(
		code_of_rung("{\"name\":\"fold-tc\",\"why\":\"x\",\"code\":\"BPF_DETACHED\"}"),
		FINDING_BPF_DETACHED);
	assert_int_equal(
		code_of_rung("{\"name\":\"fold-tc\",\"why\":\"its program was detached\"}"),
		FINDING_TC_UNAVAILABLE);
	assert_int_equal(code_of_rung("{\"name\":\"fold-tc\",\"code\":\"OF_A_LATER_VERSION\"}"),
			 FINDING_TC_UNAVAILABLE);
}

static void a_daemon_reports_its_own_findings(void **state)
{
	json_t *status = diagnose_self(
		json_pack("{s:s, s:{s:b}}", "name", "a", "store", "failed", 1), false);
	const char *health = "", *code = "", *name = "";

	assert_int_equal(json_unpack(status, "{s:s, s:[{s:s, s:s}!]}", "health", &health,
				     "findings", "code", &code, "name", &name),
			 0);
	assert_string_equal(health, "down");
	assert_string_equal(code, "STORE_FAILED");
	assert_string_equal(name, "a");
	json_decref(status);
}

#define PATH(fields)                                                                               \
	EXPORT(SERVING "\"nodes\":[{\"name\":\"a\",\"paths\":[{" AT "," fields "}]}],",            \
	       SHARD("serving", GOOD))
#define CONDITION(word) "\"condition\":\"" word "\""

static void rates(const char *text, enum finding_code code, enum health health)
{
	struct findings l = diagnose(text);

	assert_int_equal(l.n ? l.at->code : FINDING_NONE, code);
	assert_int_equal(findings_health(&l), health);
	findings_free(&l);
}

static void an_unusable_network_is_lost_redundancy(void **state)
{
	rates(PATH(CONDITION("silent")), FINDING_PATH_SILENT, HEALTH_DEGRADED);
	rates(PATH(CONDITION("foreign")), FINDING_PATH_FOREIGN, HEALTH_DEGRADED);
	rates(PATH(CONDITION("lossy") ",\"loss_percent\":5"), FINDING_PATH_LOSSY, HEALTH_DEGRADED);
}

static void other_conditions_of_a_path_leave_an_export_healthy(void **state)
{
	rates(PATH(CONDITION("unknown")), FINDING_NONE, HEALTH_GOOD);
	rates(PATH(CONDITION("silent") ",\"unrouted\":true"), FINDING_PATH_UNROUTED, HEALTH_GOOD);
	rates(PATH(CONDITION("slow")), FINDING_PATH_SLOW, HEALTH_GOOD);
	rates(PATH(CONDITION("lossy") ",\"loss_percent\":4"), FINDING_PATH_LOSSY, HEALTH_GOOD);
	rates(PATH(CONDITION("lossy") ",\"loss_percent\":9,\"used\":true"), FINDING_PATH_LOSSY,
	      HEALTH_GOOD);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_is_well),
		cmocka_unit_test(words_agree_with_the_number_before_them),
		cmocka_unit_test(test_replicas),
		cmocka_unit_test(an_unusable_network_is_lost_redundancy),
		cmocka_unit_test(other_conditions_of_a_path_leave_an_export_healthy),
		cmocka_unit_test(test_silence),
		cmocka_unit_test(a_young_export_needs_time),
		cmocka_unit_test(what_a_node_says_of_itself_is_the_cause),
		cmocka_unit_test(nobody_is_behind_before_the_volume_is_open),
		cmocka_unit_test(test_phases),
		cmocka_unit_test(the_end_of_the_epochs_is_announced),
		cmocka_unit_test(test_nodes),
		cmocka_unit_test(test_keys),
		cmocka_unit_test(test_addresses),
		cmocka_unit_test(a_repair_says_how_long_it_takes),
		cmocka_unit_test(what_cannot_be_queried_is_unknown),
		cmocka_unit_test(a_node_that_is_too_old_is_not_called_down),
		cmocka_unit_test(a_stale_socket_is_as_severe_as_its_effect),
		cmocka_unit_test(a_remedy_depends_on_the_code_and_not_the_text),
		cmocka_unit_test(a_daemon_reports_its_own_findings),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
