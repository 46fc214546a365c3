/* SPDX-License-Identifier: BSD-2-Clause */
/* Intervals, and when the snapshots of a schedule are due or overdue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "ops/snapshot/schedule.h"

#define HOUR 3600ull

static const struct meta_volume hourly = {.schedules = {1, {{HOUR, 2, 10 * HOUR + 5}}}};

static void an_interval_has_one_spelling(void **state)
{
	static const char *const bad[] = {"",	 "h",	"0h",	"5",	      "1.5s",
					  "-1h", "1hh", "367d", "4294967297s"};

	assert_string_equal(SCHEDULE_TEXT(schedule_parse("120m")), "2h");
	assert_string_equal(SCHEDULE_TEXT(schedule_parse("90s")), "90s");
	assert_string_equal(SCHEDULE_TEXT(schedule_parse("14d")), "2w");
	assert_string_equal(SCHEDULE_TEXT(schedule_parse("30min")), "30m");
	assert_string_equal(SCHEDULE_TEXT(schedule_parse("1h30m")), "90m");
	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		assert_int_equal(schedule_parse(bad[i]), 0);
}

static void the_first_is_due_at_once_and_the_others_on_the_hour(void **state)
{
	assert_int_equal(schedule_last_due(&hourly, 10 * HOUR + 9), 10 * HOUR + 5);
	assert_int_equal(schedule_next_due(&hourly, 10 * HOUR + 9), 11 * HOUR);
	assert_int_equal(schedule_last_due(&hourly, 13 * HOUR + 9), 13 * HOUR);
}

static void only_its_own_snapshots_keep_a_schedule_from_being_overdue(void **state)
{
	static struct book_block b = {
		.snapshot = {.time_ns = 11 * HOUR * NS_S, .name = "auto-1h-x"}};
	const struct book_blocks book = {&b, 1};

	assert_null(schedule_find_overdue(&hourly, &book, 11 * HOUR + 30));
	assert_non_null(schedule_find_overdue(&hourly, &book, 11 * HOUR + 90));
	b.snapshot.flags = XBD_SNAPSHOT_SCHEDULED;
	assert_null(schedule_find_overdue(&hourly, &book, 11 * HOUR + 90));
	assert_non_null(schedule_find_overdue(&hourly, &book, 12 * HOUR + 90));
	b.snapshot.name[6] = 'd';
	assert_non_null(schedule_find_overdue(&hourly, &book, 11 * HOUR + 90));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_interval_has_one_spelling),
		cmocka_unit_test(the_first_is_due_at_once_and_the_others_on_the_hour),
		cmocka_unit_test(only_its_own_snapshots_keep_a_schedule_from_being_overdue),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
