/* SPDX-License-Identifier: BSD-2-Clause */
/* Chains, retention and timing of scheduled backups, against a model of the folder and the timer.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/health/backups.h"
#include "ops/backup/choice.h"
#include "ops/backup/manifest.h"

#define RUNS   60u
#define HOUR_S 3600ull
#define DAY_S  (24 * HOUR_S)
#define UTC    ((struct backup_offsets){0})
#define START  (20000 * DAY_S)

/* A backup's `time` is its number. */
struct model {
	struct backup at[RUNS];
	struct series series;
	uint64_t base[RUNS + 1]; /* by number; 0 = it is a full one */
	bool is_good[RUNS + 1];	 /* present and undamaged */
	uint64_t random;
};

static unsigned pick(struct model *m, size_t n)
{
	m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
	return (unsigned)((m->random >> 33) % n);
}

static bool is_restorable(const struct model *m, uint64_t number)
{
	while (number && m->is_good[number])
		number = m->base[number];
	return !number;
}

static void delete_backup(struct model *m, size_t i)
{
	m->is_good[m->at[i].time] = false;
	memmove(&m->at[i], &m->at[i + 1], (--m->series.n - i) * sizeof(*m->at));
}

static unsigned count_chains(const struct model *m)
{
	unsigned n = 0;

	FOR_EACH (b, m->series)
		n += m->is_good[b->time] && !m->base[b->time];
	return n;
}

static void write_backup(struct model *m, uint64_t number, uint32_t full_every)
{
	const struct backup *base = series_find_base(&m->series, full_every);
	struct backup *b = &m->at[m->series.n++];
	unsigned length = 0;

	*b = (struct backup){.time = number, .n = 1};
	snprintf(b->name, sizeof(b->name), "%04u", (unsigned)number);
	if (base)
		memcpy(b->base, base->name, sizeof(b->base));
	m->base[number] = base ? base->time : 0;
	m->is_good[number] = true;
	for (uint64_t k = number; k; k = m->base[k])
		length++;
	assert_in_range(length, 1, full_every);
}

/* It may be killed after any deletion. */
static void apply_retention(struct model *m, uint32_t retain)
{
	const unsigned chains = count_chains(m);
	size_t left = m->series.n;

	while (left && pick(m, 50))
		if (series_is_expired(&m->series, &m->at[--left], (struct retention){retain}))
			delete_backup(m, left);
	assert_true(count_chains(m) >= (chains < retain ? chains : retain));
	assert_true(left || count_chains(m) <= retain);
}

static void damage_any(struct model *m)
{
	const unsigned i = pick(m, m->series.n);

	if (pick(m, 2)) {
		delete_backup(m, i);
		return;
	}
	m->is_good[m->at[i].time] = false;
	manifest_decode(NULL, &m->at[i]);
}

static void each_new_backup_can_be_restored_whatever_was_lost(void **state)
{
	static struct model m;

	for (uint64_t seed = 0; seed < 300; seed++) {
		const uint32_t full_every = 1 + seed % 5, retain = 1 + seed / 5 % 3;

		m = (struct model){.series.at = m.at, .random = seed};
		for (uint64_t number = 1; number <= RUNS; number++) {
			write_backup(&m, number, full_every);
			apply_retention(&m, retain);
			assert_true(is_restorable(&m, number));
			if (!pick(&m, 6))
				damage_any(&m);
			FOR_EACH (b, m.series)
				assert_int_equal(series_can_restore(&m.series, b),
						 is_restorable(&m, b->time));
		}
	}
}

static void a_chain_must_have_the_volume_from_its_start(void **state)
{
	struct backup at[] = {{.name = "a", .n = 1},
			      {.name = "b", .base = "a", .n = 2, .at[1].uuid = {{1}}}};

	assert_false(series_can_restore(&(struct series){at, 2}, &at[1]));
}

static void a_volume_that_has_left_its_group_keeps_its_backups(void **state)
{
	struct backup at[] = {{.name = "a", .n = 2, .at[1].uuid = {{1}}},
			      {.name = "b", .base = "a", .n = 1},
			      {.name = "c", .n = 1}};

	assert_false(series_is_expired(&(struct series){at, 3}, &at[0], (struct retention){1}));
	assert_true(series_is_expired(&(struct series){at, 3}, &at[1], (struct retention){1}));
	manifest_decode(NULL, &at[0]);
	assert_false(series_is_expired(&(struct series){at, 3}, &at[0], (struct retention){1}));
}

static void the_age_of_a_retention_does_not_wrap_around(void **state)
{
	assert_true(series_plan_retention(9, 1u << 31, 1u << 30).age_s > UINT32_MAX);
}

static void a_manifest_names_no_file_outside_its_directory(void **state)
{
	struct backup b = {.time = 7, .n = 1, .at = {{"v", {{1}}, {{2}}, 700, 1ull << 30, true}}};
	struct backup read = {0};
	json_t *o = manifest_encode(&b);

	manifest_decode(o, &read);
	assert_string_equal(read.damage, "");
	assert_memory_equal(read.at, b.at, sizeof(b.at[0]));
	json_object_set_new(json_array_get(json_object_get(o, "volumes"), 0), "name",
			    json_string("../v"));
	manifest_decode(o, &read);
	assert_string_equal(read.damage, "its manifest is not valid");
	json_object_set_new(o, "format", json_integer(BACKUP_FORMAT + 1));
	manifest_decode(o, &read);
	assert_non_null(strstr(read.damage, "later version"));
	json_decref(o);
}

/* value: JSON; NULL = the field is missing. */
static bool accepts_field(bool of_volume, const char *key, const char *value)
{
	struct backup b = {.n = 1,
			   .at = {{"v", .bytes = 700, .shard_size = 1ull << 30, .replicas = 3}}};
	json_auto_t *o = manifest_encode(&b);
	json_t *in = of_volume ? json_array_get(json_object_get(o, "volumes"), 0) : o;

	assert_false(json_object_del(in, key));
	if (value)
		assert_false(
			json_object_set_new(in, key, json_loads(value, JSON_DECODE_ANY, NULL)));
	manifest_decode(o, &b);
	return !*b.damage;
}

static void a_manifest_has_valid_fields_or_is_damaged(void **state)
{
	static const char *const refused[][2] = {{"uuid", NULL},
						 {"bytes", "0"},
						 {"shard_size", "0"},
						 {"shard_size", "4096"},
						 {"shard_size", "137438953472"},
						 {"replicas", "6"},
						 {"replicas", "\"3\""},
						 {"min_copies", "4"},
						 {"min_copies", "-1"},
						 {"data_bytes", "-1"},
						 {"class", "\"a/b\""}};
	static const char *const optional[] = {"replicas", "min_copies", "data_bytes", "class"};
	struct backup b = {.n = 1, .at = {{"v", .bytes = 700, .shard_size = 1ull << 30}}};
	json_auto_t *o = manifest_encode(&b);
	json_t *volumes = json_object_get(o, "volumes");

	for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++)
		assert_false(accepts_field(true, refused[i][0], refused[i][1]));
	for (size_t i = 0; i < sizeof(optional) / sizeof(*optional); i++)
		assert_true(accepts_field(true, optional[i], NULL));
	assert_false(accepts_field(false, "format", "2"));
	assert_false(accepts_field(false, "base", "\"2027-01-04T020000Z0\""));
	while (json_array_size(volumes) <= XBD_GROUP_MAX)
		json_array_append(volumes, json_array_get(volumes, 0));
	manifest_decode(o, &b);
	assert_int_equal(b.n, 0);
}

#define FOLDERS_MAX 3u

static void parse_folder(const char *text, struct series *s)
{
	for (s->n = 0; *text; text += *text == ' ') {
		struct backup *b = &s->at[s->n++];

		*b = (struct backup){.name = {*text}, .time = (uint64_t)*text};
		for (text++; *text && *text != ' '; text += 2)
			b->at[b->n++] = (struct backup_file){{text[0]}, {{(uint8_t)text[1]}}};
	}
}

/*
 * A folder is a list of full backups: a time, and the name and UUID of each volume, all of one
 * character. wanted: the name and time of each volume that is taken, or "?" for an ambiguous one.
 * The order of the folders must not matter.
 */
static void expect_choice(const char *const *folders, const char *only, const char *wanted)
{
	static struct backup backups[FOLDERS_MAX][4];
	unsigned n = 0;

	while (folders[n])
		n++;
	for (unsigned order = 0; order < 2 * n; order++) {
		struct picks all = {0};
		char found[32] = "", *end = found;

		for (unsigned i = 0; i < n; i++) {
			struct series s = {backups[i]};

			parse_folder(folders[(order + (order < n ? i : n - i)) % n], &s);
			assert_true(picks_add(&all, i, "", &s, &s.at[s.n - 1]));
		}
		picks_decide(&all, only);
		for (const char *name = "abc"; *name; name++)
			FOR_EACH (p, all)
				if (*p->name == *name && p->verdict == PICK_TAKEN)
					end += snprintf(end, 3, "%c%c", *name, *p->backup->name);
				else if (*p->name == *name && p->verdict == PICK_AMBIGUOUS)
					end += snprintf(end, 3, "%c?", *name);
		assert_string_equal(found, wanted);
		free(all.at);
	}
}

#define FOLDERS(...) ((const char *[]){__VA_ARGS__, NULL})

static void a_restore_takes_the_newest_backup_in_any_order(void **state)
{
	expect_choice(FOLDERS("1aX", "3aX", "2aX"), NULL, "a3");
	expect_choice(FOLDERS("1aX 2aX", "3aY 4aY"), NULL, "a4");
	expect_choice(FOLDERS("1aX 3aX", "2aY 4aY"), NULL, "a?");
	expect_choice(FOLDERS("1aX 3aX", "2aY 4aY", "5aZ"), NULL, "a5");
	/* X was renamed, so it no longer competes for its former name. */
	expect_choice(FOLDERS("3aX", "4bX", "1aY 2aY"), NULL, "a2b4");
	expect_choice(FOLDERS("2aX", "4bX", "1aY 3aY"), NULL, "a3b4");
}

static void a_volume_that_has_left_its_group_is_restored_only_if_wanted(void **state)
{
	expect_choice(FOLDERS("1aXbYcZ 2aX"), NULL, "a2");
	expect_choice(FOLDERS("1aXbYcZ 2aX"), "b", "a2b1");
	expect_choice(FOLDERS("2aXbY 3aX", "1bY"), NULL, "a3b2");
	expect_choice(FOLDERS("1aXbY 4aX", "2cZbY 3cZ"), NULL, "a4c3");
	expect_choice(FOLDERS("2aXbY 4aX", "1bZ 3bZ"), NULL, "a4b3");
}

static struct backup_state make_nightly(void)
{
	return (struct backup_state){.volume = "v",
				     .host = "h",
				     .error = "",
				     .since = START,
				     .every_s = DAY_S,
				     .at_s = 2 * HOUR_S};
}

static enum finding_code diagnose(const struct backup_state *b, uint64_t now)
{
	struct findings l = {0};
	enum finding_code code;

	diagnose_backup(&l, b, now);
	code = l.n ? l.at->code : FINDING_NONE;
	findings_free(&l);
	return code;
}

static void a_nightly_backup_runs_at_its_local_time(void **state)
{
	struct backup_state b = make_nightly();
	const long offset_s = -5 * (long)HOUR_S;
	unsigned runs = 0;

	for (uint64_t now = START; now < START + 10 * DAY_S; now += 60) {
		assert_int_equal(diagnose(&b, now), FINDING_NONE);
		if (!backup_is_due(&b, now, (struct backup_offsets){offset_s, offset_s}))
			continue;
		assert_true(!runs++ || now % DAY_S == 7 * HOUR_S);
		b.newest = b.started = now;
	}
	assert_int_equal(runs, 11);
}

/* The clock changes at 01:00 UTC on the second day. Returns the runs in three days. */
static unsigned count_runs(uint32_t every_s, uint32_t at_s, long before_s, long after_s)
{
	const uint64_t change = START + DAY_S + HOUR_S;
	struct backup_state b = make_nightly();
	unsigned runs = 0;

	b.every_s = every_s;
	b.at_s = at_s;
	b.newest = START - 12 * HOUR_S - 60;
	for (uint64_t now = b.newest + 60; now < START + 2 * DAY_S + 12 * HOUR_S; now += 60) {
		const struct backup_offsets offsets = {b.newest < change ? before_s : after_s,
						       now < change ? before_s : after_s};

		assert_int_equal(diagnose(&b, now), FINDING_NONE);
		if (backup_is_due(&b, now, offsets)) {
			runs++;
			b.newest = b.started = now;
		}
	}
	return runs;
}

static void summer_time_neither_adds_nor_skips_a_backup(void **state)
{
	for (uint32_t at_s = 0; at_s <= 4 * HOUR_S; at_s += HOUR_S / 2) {
		assert_int_equal(count_runs(DAY_S, at_s, 2 * HOUR_S, HOUR_S), 3);
		assert_int_equal(count_runs(DAY_S, at_s, HOUR_S, 2 * HOUR_S), 3);
		assert_int_equal(count_runs(HOUR_S, at_s, 2 * HOUR_S, HOUR_S), 72);
		assert_in_range(count_runs(2 * HOUR_S, at_s, 2 * HOUR_S, HOUR_S), 35, 36);
	}
}

static void failures_are_reported_and_retried_with_backoff(void **state)
{
	struct backup_state b = make_nightly();

	for (uint64_t now = START; now < START + DAY_S; now += 60) {
		if (!backup_is_due(&b, now, UTC))
			continue;
		b.started = now;
		b.runner = "h";
		b.failures++;
		assert_int_equal(diagnose(&b, now) == FINDING_BACKUP_FAILED, b.failures > 1);
		b.runner = NULL;
		assert_int_equal(diagnose(&b, now), FINDING_BACKUP_FAILED);
	}
	assert_int_equal(b.failures, 9);
	b.failures = 1000;
	assert_true(backup_is_due(&b, b.started + DAY_S, UTC));
}

static void a_missed_or_hung_backup_is_overdue(void **state)
{
	struct backup_state b = make_nightly();

	assert_int_equal(diagnose(&b, START + 13 * HOUR_S), FINDING_BACKUP_OVERDUE);
	b.newest = START;
	assert_int_equal(diagnose(&b, START + 36 * HOUR_S), FINDING_NONE);
	assert_int_equal(diagnose(&b, START + 37 * HOUR_S), FINDING_BACKUP_OVERDUE);
	b.runner = "h";
	b.failures = 1;
	assert_int_equal(diagnose(&b, START + 37 * HOUR_S), FINDING_BACKUP_OVERDUE);
}

static void a_clock_that_was_ahead_stops_no_backup(void **state)
{
	struct backup_state b = make_nightly();

	b.newest = b.started = START + 1000 * DAY_S;
	b.failures = 3;
	assert_true(backup_is_due(&b, START, UTC));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_new_backup_can_be_restored_whatever_was_lost),
		cmocka_unit_test(a_chain_must_have_the_volume_from_its_start),
		cmocka_unit_test(a_volume_that_has_left_its_group_keeps_its_backups),
		cmocka_unit_test(a_restore_takes_the_newest_backup_in_any_order),
		cmocka_unit_test(a_volume_that_has_left_its_group_is_restored_only_if_wanted),
		cmocka_unit_test(a_manifest_has_valid_fields_or_is_damaged),
		cmocka_unit_test(the_age_of_a_retention_does_not_wrap_around),
		cmocka_unit_test(a_manifest_names_no_file_outside_its_directory),
		cmocka_unit_test(a_nightly_backup_runs_at_its_local_time),
		cmocka_unit_test(summer_time_neither_adds_nor_skips_a_backup),
		cmocka_unit_test(failures_are_reported_and_retried_with_backoff),
		cmocka_unit_test(a_missed_or_hung_backup_is_overdue),
		cmocka_unit_test(a_clock_that_was_ahead_stops_no_backup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
