/* SPDX-License-Identifier: BSD-2-Clause */
/* From what daemons answer to the text for Prometheus. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "../../engine/health/reports.h"
#include "observe/metrics/family.h"
#include "observe/metrics/metrics.h"
#include "observe/metrics/parts.h"

#define REP(node, state, lag)                                                                      \
	"{\"node\":\"" node "\",\"state\":\"" state "\",\"lag_regions\":" lag ",\"rtt_us\":150}"
#define EXPORT                                                                                     \
	"{\"kind\":\"export\",\"name\":\"db\",\"status\":{\"serving\":true,\"dead\":false,"        \
	"\"volume\":{\"size\":8192},\"net\":{\"mode\":\"udp\",\"fan_out\":true},\"shards\":["      \
	"{\"id\":7,\"phase\":\"serving\",\"n\":3,\"replicas\":[" REP("a", "synced", "0") "," REP(  \
		"b", "down", "4") "," REP("c", "synced",                                           \
					  "0") "]}]},\"stats\":{\"co\":{\"writes\":5},"            \
					       "\"latency\":{\"bounds_ns\":[10000,20000],\"of\":[" \
					       "{\"stage\":\"whole\","                             \
					       "\"operation\":\"read\",\"sum_ns\":1500000000,"     \
					       "\"counts\":[1,2,4]}]}}}"
#define NODE                                                                                       \
	"{\"kind\":\"node\",\"name\":\"a\",\"status\":{\"store\":{\"slots\":2,\"slots_free\":1,"   \
	"\"failed\":false}},\"stats\":{\"net\":{\"rx_bytes\":9007199254740991}}}"
#define SILENT FAILED("node", "b", ETIMEDOUT)
#define EXITED FAILED("node", "c", ECONNREFUSED)

static char *metrics_of(const char *daemons)
{
	struct survey s = {.daemons = parse_reports(daemons)};
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	diagnose_daemons(&s.findings, &s.daemons);
	metrics_print_copy(f, &s, &(struct status_copy){0});
	fclose(f);
	survey_free(&s);
	return text;
}

/* Each text is a whole line of the metrics of these daemons. */
static void say(const char *daemons, ...)
{
	char *text = metrics_of(daemons), line[300];
	const char *want;
	va_list ap;

	va_start(ap, daemons);
	while ((want = va_arg(ap, const char *))) {
		snprintf(line, sizeof(line), "\n%s\n", want);
		if (!strstr(text, line))
			fail_msg("no line %s in\n%s", want, text);
	}
	va_end(ap);
	free(text);
}

static void copies_are_counted_by_state(void **state)
{
	say("[" EXPORT "]", "xbd_replicas{volume=\"db\",node=\"b\",state=\"down\"} 1",
	    "xbd_replicas{volume=\"db\",node=\"b\",state=\"synced\"} 0",
	    "xbd_resync_bytes{volume=\"db\",node=\"b\"} 1048576",
	    "xbd_shard_copies{volume=\"db\",shard=\"7\"} 2",
	    "xbd_shard_copies_wanted{volume=\"db\",shard=\"7\"} 3",
	    "xbd_health{volume=\"db\",state=\"at risk\"} 1",
	    "xbd_health{volume=\"db\",state=\"healthy\"} 0",
	    "xbd_round_trip_seconds{volume=\"db\",node=\"a\"} 0.00015",
	    "xbd_network_path{volume=\"db\",part=\"writes\",path=\"fan-out\"} 1", NULL);
}

#define MIRRORED(flag)                                                                             \
	"[{\"kind\":\"export\",\"name\":\"db\",\"status\":{\"serving\":true,\"volume\":{},"        \
	"\"" flag "\":true}}]"

static void an_export_that_its_mirror_stops_is_not_serving(void **state)
{
	say("[" EXPORT "]", "xbd_volume_serving{volume=\"db\"} 1", NULL);
	say(MIRRORED("mirror_asking"), "xbd_volume_serving{volume=\"db\"} 0", NULL);
	say(MIRRORED("mirror_diverged"), "xbd_volume_serving{volume=\"db\"} 0", NULL);
}

static void histograms_add_up(void **state)
{
	static const char l[] = "volume=\"db\",operation=\"read\",stage=\"whole\"";
	char lines[5][160];

	snprintf(lines[0], 160, "xbd_latency_seconds_bucket{%s,le=\"1e-05\"} 1", l);
	snprintf(lines[1], 160, "xbd_latency_seconds_bucket{%s,le=\"2e-05\"} 3", l);
	snprintf(lines[2], 160, "xbd_latency_seconds_bucket{%s,le=\"+Inf\"} 7", l);
	snprintf(lines[3], 160, "xbd_latency_seconds_sum{%s} 1.5", l);
	snprintf(lines[4], 160, "xbd_latency_seconds_count{%s} 7", l);
	say("[" EXPORT "]", lines[0], lines[1], lines[2], lines[3], lines[4], NULL);
}

static void a_silent_daemon_hides_no_other(void **state)
{
	say("[" EXPORT "," NODE "," SILENT "]", "xbd_up{node=\"a\"} 1", "xbd_up{node=\"b\"} 0",
	    "xbd_health{node=\"b\",state=\"unknown\"} 1", "xbd_health{node=\"b\",state=\"down\"} 0",
	    "xbd_store_size_bytes{node=\"a\"} 8192",
	    "xbd_coordinator_writes_total{volume=\"db\"} 5",
	    "xbd_net_rx_bytes_total{node=\"a\"} 9007199254740991", NULL);
	say("[]", "xbd_daemons 0", NULL);
}

static void findings_are_exported_by_code(void **state)
{
	say("[" EXPORT "," SILENT "," EXITED "]",
	    "xbd_finding{volume=\"db\",node=\"b\",code=\"NODE_UNREACHABLE\",level=\"at risk\"} 1",
	    "xbd_finding{node=\"b\",code=\"DAEMON_UNRESPONSIVE\",level=\"unknown\"} 1",
	    "xbd_finding{node=\"c\",code=\"DAEMON_EXITED\",level=\"degraded\"} 1",
	    "xbd_health{node=\"c\",state=\"down\"} 1", NULL);
}

static void a_change_of_keys_can_be_followed(void **state)
{
	say("[{\"kind\":\"node\",\"name\":\"a\",\"status\":{\"net\":{\"keys\":["
	    "{\"id\":1,\"level\":\"mac\",\"signs\":false},"
	    "{\"id\":5,\"level\":\"aead\",\"signs\":true}]}}}," SILENT "]",
	    "xbd_key_in_use{node=\"a\",key=\"1\",level=\"mac\"} 0",
	    "xbd_key_in_use{node=\"a\",key=\"5\",level=\"aead\"} 1", NULL);
}

static void hosts_and_their_dead_disks_are_exported(void **state)
{
	json_auto_t *report = json_pack("{s:[{s:s, s:s, s:s, s:s}]}", "disks", "node", "n", "path",
					"/dev/sdb", "serial", "S1", "state", "dead");
	struct host_view all[] = {{"a", "", "", "", "", report},
				  {"b", "", "", "", "", .has_reported = true, .is_surveyed = true},
				  {"older", "", "", "", "", .is_surveyed = true}};
	json_auto_t *hosts = hosts_json(&(struct host_views){all, 3}, &(struct volume_views){0});
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	metrics_print_hosts(f, hosts);
	fclose(f);
	assert_non_null(strstr(text, "xbd_host_up{host=\"a\"} 1\nxbd_host_up{host=\"b\"} 0\n#"));
	assert_non_null(strstr(text, "xbd_host_disk_dead{host=\"a\",node=\"n\",serial=\"S1\","
				     "path=\"/dev/sdb\"} 1\n"));
	free(text);
}

static char *print_copy(const char *error)
{
	json_auto_t *status = json_pack(
		"{s:s, s:{s:b, s:b}, s:[{s:s, s:s, s:s, s:s, s:s}], s:[{s:s, s:s, s:n, s:i}]}",
		"health", "degraded", "manager", "active", false, "paused", false, "warnings",
		"code", "MANAGER_MISSING", "kind", "cluster", "name", "manager", "level",
		"degraded", "scope", "cluster", "mirrors", "volume", "db", "role", "primary",
		"age_s", "every_s", 60);
	struct survey s = {0};
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	metrics_print_copy(f, &s, &(struct status_copy){status, error, 2000});
	fclose(f);
	survey_free(&s);
	return text;
}

static void the_health_is_that_of_the_status_or_unknown(void **state)
{
	char *valid = print_copy(NULL), *outdated = print_copy("it did not finish");

	assert_non_null(strstr(valid, "\nxbd_status_health{state=\"degraded\"} 1\n"));
	assert_non_null(strstr(valid, "\nxbd_finding{part=\"manager\",code=\"MANAGER_MISSING\","
				      "level=\"degraded\",scope=\"cluster\"} 1\n"));
	assert_non_null(strstr(valid, "\nxbd_manager_active 0\n"));
	assert_non_null(strstr(valid, "\nxbd_status_age_seconds 2\n"));
	assert_non_null(strstr(
		valid, "\nxbd_mirror_interval_seconds{volume=\"db\",role=\"primary\"} 60\n"));
	assert_null(strstr(valid, "\nxbd_mirror_age_seconds"));
	assert_non_null(strstr(outdated, "\nxbd_status_health{state=\"unknown\"} 1\n"));
	assert_non_null(strstr(outdated, "code=\"CHECK_FAILED\""));
	assert_null(strstr(outdated, "MANAGER_MISSING"));
	free(valid);
	free(outdated);
}

/* Prometheus refuses a text in which a family comes twice. */
static void each_family_comes_once(void **state)
{
	char *text = metrics_of("[" EXPORT "," NODE "," SILENT "]"), name[128];
	unsigned n = 0;

	for (const char *p = text; (p = strstr(p, "# TYPE ")); p += 7, n++) {
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(p + 7, " ") + 8, p);
		assert_null(strstr(p + 7, name));
	}
	assert_true(n > 10);
	free(text);
}

static void labels_are_escaped(void **state)
{
	struct labels l;
	char longest[METRICS_LABELS_MAX + 9];

	labels_add(&l, NULL, "a", "x\\y\"z\n");
	assert_string_equal(l.text, "a=\"x\\\\y\\\"z\\n\"");
	memset(longest, 'x', sizeof(longest));
	longest[sizeof(longest) - 1] = 0;
	labels_add(&l, &l, "b", longest);
	assert_string_equal(l.text, "a=\"x\\\\y\\\"z\\n\"");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(copies_are_counted_by_state),
		cmocka_unit_test(an_export_that_its_mirror_stops_is_not_serving),
		cmocka_unit_test(histograms_add_up),
		cmocka_unit_test(a_silent_daemon_hides_no_other),
		cmocka_unit_test(findings_are_exported_by_code),
		cmocka_unit_test(a_change_of_keys_can_be_followed),
		cmocka_unit_test(hosts_and_their_dead_disks_are_exported),
		cmocka_unit_test(the_health_is_that_of_the_status_or_unknown),
		cmocka_unit_test(each_family_comes_once),
		cmocka_unit_test(labels_are_escaped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
