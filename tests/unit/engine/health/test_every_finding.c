/* SPDX-License-Identifier: BSD-2-Clause */
/* Every finding on its own host, and on another one that reads real locks in the metadata. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/json_items.h"
#include "control/claim.h"
#include "control/query/host_reports.h"
#include "engine/health/relay.h"
#include "every_finding.h"
#include "sys/io/clock.h"
#include "volume/notice.h"

#define SUBJECT	     "subject"
#define FINDINGS_MAX 8u
#define NOTICE_MS    20000

/* Besides its exports, a host has an agent, a notifier or both. */
enum publisher { AGENT, NOTIFIER, PUBLISHERS };

static struct xbd_conf conf = {.run_dir = "/run/first"};
static struct cluster first = {.conf = &conf}, second = {.conf = &conf};
static json_t *record; /* of the first host */

/* As in two rounds in a row. */
static json_t *encode(const struct findings *own)
{
	json_auto_t *failed = NULL;

	json_decref(relay_encode(own, FINDINGS_MAX, &failed));
	return relay_encode(own, FINDINGS_MAX, &failed);
}

static void publish(const struct findings *own, enum publisher by, char lock[HOST_REPORT_LOCK_MAX])
{
	json_auto_t *list = encode(own), *o = NULL;
	char *text;

	if (by == AGENT) {
		o = json_pack("{s:s, s:O}", "version", "1", "findings", list);
		text = host_report_format(o);
		host_report_name_lock(record, 1, lock);
	} else {
		FOR_ITEMS (f, list)
			json_object_set_new(f, "host", json_string("first"));
		o = json_pack("{s:{s:O}}", "about", "problems", list);
		text = json_dumps(o, JSON_COMPACT);
		snprintf(lock, HOST_REPORT_LOCK_MAX, NOTIFIER_LOCK_PREFIX "1");
	}
	assert_int_equal(meta_lock(first.meta, lock, text), 0);
	free(text);
}

static bool are_written(json_t *locks, size_t n)
{
	const char *name;
	json_t *text;

	json_object_foreach(locks, name, text)
	{
		if (!json_object_size(text))
			return false;
	}
	return json_object_size(locks) == n;
}

/* A thread writes the notice. */
static json_t *await_locks(size_t n)
{
	const int64_t end_ms = clock_now_ms() + NOTICE_MS;
	json_t *locks;

	for (;; clock_sleep_ms(1)) {
		assert_int_equal(claims_load(&second, &locks), 0);
		if (are_written(locks, n))
			return locks;
		json_decref(locks);
		assert_true(clock_now_ms() < end_ms);
	}
}

static struct findings read_on_second_host(const struct findings *own, enum publisher by)
{
	const struct relay_reader reader = {"second", "second", "/run/second"};
	json_auto_t *warnings = findings_json(own), *locks = NULL;
	struct findings seen = {0}, notes = {0};
	char lock[HOST_REPORT_LOCK_MAX];
	struct lock_holder *notice = NULL;
	bool has_notice = !strcmp(own->at->kind, "export") &&
			  notice_set(&notice, &conf, own->at->name, warnings, NULL);

	publish(own, by, lock);
	locks = await_locks(1u + has_notice);
	diagnose_locks(&seen, locks, &reader, &(struct volume_views){0});
	diagnose_host(
		&seen, &notes,
		&(struct host_view){.name = "first", .report = host_report_find(locks, record)});
	assert_int_equal(notes.n, 0);
	meta_unlock(first.meta, lock);
	lock_holder_free(notice);
	return seen;
}

static struct findings find(enum finding_code code, const char *kind, enum health impact,
			    const char *text)
{
	struct findings l = {0};

	findings_about(&l, kind, SUBJECT, impact);
	findings_add(&l, code,
		     &(struct finding_args){.context = text, .reason = text, .path = text});
	return l;
}

static void expect(enum finding_code code, const char *where, const struct findings *l,
		   struct verdict want)
{
	const enum health health = findings_health(l);

	if (strcmp(health_words[health], want.health) ||
	    health_exit_codes[health] != want.exit_code)
		fail_msg("%s on %s: %s (%d), but its row has %s (%d)", finding_table[code].code,
			 where, health_words[health], health_exit_codes[health], want.health,
			 want.exit_code);
}

static void expect_printable(const struct findings *l)
{
	json_auto_t *list = findings_json(l);

	assert_int_equal(json_array_size(list), l->n);
	FOR_EACH (f, *l)
		assert_true(!strpbrk(f->cause, "\033\n\xff") && !strpbrk(f->remedy, "\033\n\xff"));
}

static void check_row(enum finding_code code, enum publisher by, const char *text)
{
	const struct row *row = &rows[code];
	struct findings own = find(code, row->kind, HEALTH_GOOD, text);
	struct findings seen = read_on_second_host(&own, by);

	expect(code, "its own host", &own, row->own);
	if (seen.n != (row->route == ROUTE_RELAY))
		fail_msg("%s arrives %zu times", finding_table[code].code, seen.n);
	if (row->route == ROUTE_SURVEY) {
		assert_int_equal(rows[row->seen_as].route, ROUTE_SURVEY);
		seen = find(row->seen_as, rows[row->seen_as].kind, HEALTH_GOOD, text);
	}
	expect(code, "another host", &seen, row->other);
	if (row->route != ROUTE_NONE)
		assert_non_null(
			findings_find(&seen, row->seen_as, rows[row->seen_as].kind, SUBJECT));
	expect_printable(&own);
	expect_printable(&seen);
	findings_free(&own);
	findings_free(&seen);
}

static void every_finding_has_its_severity_on_both_hosts(void **state)
{
	for (enum finding_code code = FINDING_NONE + 1; code < FINDING_COUNT; code++) {
		if (!rows[code].kind)
			fail_msg("%s has no row in every_finding.h", finding_table[code].code);
		assert_non_null(strstr(finding_table[code].subject, rows[code].kind));
		for (enum publisher by = 0; by < PUBLISHERS; by++)
			check_row(code, by, "plain");
	}
}

static void no_text_hides_a_finding(void **state)
{
	char text[2048] = "\033[2J\n\xff";

	/* Findings cut it within a character. */
	for (size_t at = strlen(text); at + 4 < sizeof(text); at += 3)
		memcpy(text + at, "\xe8\xa8\xad", 3);
	for (enum finding_code code = FINDING_NONE + 1; code < FINDING_COUNT; code++)
		if (rows[code].kind)
			check_row(code, AGENT, text);
}

static enum health relay_one(enum finding_code code, const char *kind, enum health impact,
			     enum publisher by)
{
	struct findings own = find(code, kind, impact, "plain");
	struct findings seen = read_on_second_host(&own, by);
	const enum health health = findings_health(&seen);

	findings_free(&own);
	findings_free(&seen);
	return health;
}

/* A failed node is "down" as a daemon, while its volumes are served. */
static void the_health_of_a_daemon_arrives_but_only_exports_are_down(void **state)
{
	for (enum finding_code code = FINDING_NONE + 1; code < FINDING_COUNT; code++) {
		if (!finding_is_host_only(&(struct finding){.code = code}) ||
		    finding_table[code].severity == HEALTH_DOWN)
			continue;
		for (enum publisher by = 0; by < PUBLISHERS; by++) {
			assert_int_equal(relay_one(code, "node", HEALTH_AT_RISK, by),
					 HEALTH_AT_RISK);
			assert_int_equal(relay_one(code, "node", HEALTH_DOWN, by),
					 finding_table[code].severity);
			assert_int_equal(relay_one(code, "export", HEALTH_DOWN, by), HEALTH_DOWN);
		}
	}
}

static void a_service_whose_clients_wait_is_down_on_both_hosts(void **state)
{
	for (enum publisher by = 0; by < PUBLISHERS; by++)
		assert_int_equal(relay_one(FINDING_SERVICE_NOT_RUNNING, "host", HEALTH_DOWN, by),
				 HEALTH_DOWN);
}

static int set_up(void **state)
{
	snprintf(conf.meta, sizeof(conf.meta), "%s/xbd-findings-XXXXXX",
		 getenv("TMPDIR") ?: "/tmp");
	record = json_pack("{s:s}", "key", "abc");
	return !mkdtemp(conf.meta) || cluster_open(&first, true) || cluster_open(&second, false);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int tear_down(void **state)
{
	cluster_close(&first);
	cluster_close(&second);
	json_decref(record);
	return nftw(conf.meta, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_finding_has_its_severity_on_both_hosts),
		cmocka_unit_test(no_text_hides_a_finding),
		cmocka_unit_test(the_health_of_a_daemon_arrives_but_only_exports_are_down),
		cmocka_unit_test(a_service_whose_clients_wait_is_down_on_both_hosts),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
