/* SPDX-License-Identifier: BSD-2-Clause */
/* What `xbd status` warns of, from answers of daemons. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/resync.h"
#include "cmd/warn.h"

#define VERSION "\"version\":\"" XBD_VERSION_TEXT "\","
#define HEAD	"{\"kind\":\"export\",\"name\":\"v\",\"answer\":{" VERSION
#define SERVING "\"serving\":true,\"dead\":false,"
#define WAITING "\"serving\":false,\"dead\":false,"
#define DEAD	"\"serving\":false,\"dead\":true,"
#define REP(node, state, lag)                                                                      \
	"{\"node\":\"" node "\",\"state\":\"" state "\",\"lag_regions\":" lag "}"
#define SHARD(phase, reps) "{\"id\":1,\"phase\":\"" phase "\",\"replicas\":[" reps "]}"
/* An export with these flags and shards. */
#define EXPORT(flags, shards) "[" HEAD flags "\"shards\":[" shards "]}}]"
#define NODE(store)                                                                                \
	"[{\"kind\":\"node\",\"name\":\"a\",\"answer\":{" VERSION "\"store\":{" store "}}}]"

#define GOOD   REP("a", "synced", "0")
#define B_DOWN GOOD "," REP("b", "down", "0")
#define LAGS   SHARD("serving", REP("a", "lagging", "5") "," REP("b", "synced", "0"))
#define LEARNS SHARD("serving", REP("a", "learner", "7"))

/* The daemons in `text` give as many warnings as there are texts, in this order. */
static void warns(const char *text, ...)
{
	json_t *daemons = json_loads(text, 0, NULL), *list;
	const char *want, *got;
	va_list ap;
	size_t i = 0;

	assert_non_null(daemons);
	list = warn_all(daemons);
	va_start(ap, text);
	for (; (want = va_arg(ap, const char *)); i++) {
		got = json_string_value(json_object_get(json_array_get(list, i), "text"));
		if (!got || !strstr(got, want))
			fail_msg("wanted \"%s\", got \"%s\"", want, got ? got : "nothing");
	}
	va_end(ap);
	assert_int_equal(json_array_size(list), i);
	json_decref(list);
	json_decref(daemons);
}

#define ENDS(days) "\"access\":[{\"address\":\"unix:/s\"},{\"certificate_days\":" days "}],"

static void test_all_is_well(void **state)
{
	warns("[]", NULL);
	warns(EXPORT(SERVING, SHARD("serving", GOOD)), NULL);
	warns(NODE("\"slots\":100,\"slots_free\":50,\"failed\":false"), NULL);
	warns(EXPORT(SERVING ENDS("14"), SHARD("serving", GOOD)), NULL);
	warns(EXPORT(SERVING ENDS("13"), SHARD("serving", GOOD)), "ends in 13 days", NULL);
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
	      "2 replicas on node a are behind and being brought up to date (12 regions", NULL);
	/* it has moved away, whether or not its old node is still there */
	warns(EXPORT(SERVING, SHARD("serving", GOOD "," REP("b", "left", "0"))), NULL);
}

#define SILENT(why)                                                                                \
	EXPORT(SERVING,                                                                            \
	       SHARD("serving", GOOD ",{\"node\":\"b\",\"state\":\"down\",\"lag_regions\":0,"      \
				     "\"silence\":\"" why "\",\"idle_ms\":3249}"))

static void test_silence(void **state)
{
	warns(SILENT("host"),
	      "nothing answers at its address, and it is not known why: check that xbdd", NULL);
	warns(SILENT("dead"), "the machine at its address answers, but no xbdd runs there", NULL);
	warns(SILENT("hung"), "node b answers, but its xbdd has not run for 3.2 s", NULL);
	warns(SILENT("busy"), "xbdd runs on node b, but what it answers is lost or late", NULL);
	warns(SILENT("alien"), "the disk of node b holds another volume under the same number",
	      NULL);
}

#define ASKED(uptime, found)                                                                       \
	EXPORT(SERVING "\"uptime_ms\":" uptime ",\"nodes\":[{\"name\":\"b\",\"" found              \
		       "\":true}],",                                                               \
	       SHARD("serving", B_DOWN))

/* An export that has just started has not heard everybody: nobody's keys are to blame. */
static void a_young_export_needs_time(void **state)
{
	warns(ASKED("700", "reached"), "has just started, and node b is there: wait", NULL);
	warns(ASKED("60000", "reached"), "answers this command, but not the export", NULL);
	warns(ASKED("700", "late"), "xbdd runs on node b, but what it answers is lost or late",
	      NULL);
}

/* What the node itself says counts more than what can be guessed from its silence. */
static void what_a_node_says_of_itself_is_the_cause(void **state)
{
	warns(ASKED("60000", "failed\":true,\"reached"), "the disk of node b has failed", NULL);
	warns(ASKED("60000", "other_store\":true,\"reached"), "has another disk than before", NULL);
	warns(ASKED("60000", "started\":true,\"reached"), "xbdd has just started on node b", NULL);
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
	      "the storage below /s is full", NULL);
	warns(NODE("\"slots\":9,\"slots_free\":9,\"failed\":true,\"fail_text\":\"EIO\""),
	      "disk error (EIO)", NULL);
	warns("[{\"kind\":\"node\",\"name\":\"a\",\"error\":\"gone\"}]", "gone", NULL);
	warns(NODE("\"opening\":{\"step\":\"reading\",\"percent\":40}"), "(reading, 40 %)", NULL);
	warns("[{\"kind\":\"node\",\"name\":\"a\",\"answer\":{\"version\":\"0.0\"}}]",
	      "runs version 0.0", NULL);
}

#define PUBLIC(name)                                                                               \
	"{\"kind\":\"node\",\"name\":\"" name "\",\"answer\":{" VERSION                            \
	"\"store\":{},\"net\":{\"keys\":[{\"id\":0},{\"id\":1}]}}}"

static void test_keys(void **state)
{
	warns("[" PUBLIC("a") "," PUBLIC("b") "]", "no key is set", NULL); /* once */
	warns(EXPORT(SERVING "\"nodes\":[{\"name\":\"a\"},{\"name\":\"b\",\"keys\":\"has none\"}],",
		     SHARD("serving", B_DOWN)),
	      "node b runs, but has none", NULL);
}

/* The other replica is down, and this is known of its node, and of the export's network. */
#define KNOWN(node, net)                                                                           \
	EXPORT(SERVING "\"nodes\":[{\"name\":\"b\"," node "}],\"net\":{" net "},",                 \
	       SHARD("serving", B_DOWN))
#define AT "\"address\":\"10.0.0.2:7117\""

static void test_addresses(void **state)
{
	warns(KNOWN(AT ",\"stranger\":\"c\"", ""),
	      "at 10.0.0.2:7117, the address of node b, node c answers: say where node b is", NULL);
	warns(KNOWN(AT ",\"said_at\":\"10.0.0.9:7117\"", ""),
	      "node b is said to be at 10.0.0.9:7117", NULL);
	warns(KNOWN("\"address\":\"\"", ""), "another node has the address that node b had", NULL);
	warns(KNOWN(AT ",\"reached\":true", ""), "node b answers this command, but not the export",
	      NULL);
	warns(KNOWN(AT ",\"reached\":true", "\"address_why\":\"no interface has it\""),
	      "no interface has it (export.listen)", NULL);
}

#define LOOK(ms, lag)                                                                              \
	EXPORT(SERVING "\"uptime_ms\":" ms ",", SHARD("serving", GOOD "," REP("b", "lagging", lag)))

/* 40 regions of 256 KiB in two seconds are 5 MiB/s, and 60 more take three. */
static void a_repair_says_how_long_it_takes(void **state)
{
	json_t *before = json_loads(LOOK("1000", "100"), 0, NULL);
	json_t *now = json_loads(LOOK("3000", "60"), 0, NULL);
	json_t *list = warn_all(now), *w = json_array_get(list, 0);

	assert_true(resync_is_running(now));
	resync_add_rates(list, before, now);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_bytes")), 60 << 18);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_rate")), 5 << 20);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_seconds")), 3);
	json_decref(list);
	/* it gets more: nobody can tell */
	list = warn_all(before);
	json_object_set_new(json_object_get(json_array_get(before, 0), "answer"), "uptime_ms",
			    json_integer(9000));
	resync_add_rates(list, now, before);
	w = json_array_get(list, 0);
	assert_int_equal(json_integer_value(json_object_get(w, "resync_rate")), 0);
	assert_null(json_object_get(w, "resync_seconds"));
	json_decref(list);
	json_decref(before);
	json_decref(now);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_is_well),
		cmocka_unit_test(test_replicas),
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
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
