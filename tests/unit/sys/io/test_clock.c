/* SPDX-License-Identifier: BSD-2-Clause */
/* The clock and its conversions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sys/io/clock.h"

static void nanoseconds_are_split_at_the_second(void **state)
{
	struct timespec ts = timespec_from_ns(5000 * NS_HOUR + NS_S - 1);

	assert_int_equal(ts.tv_sec, 5000 * 3600);
	assert_int_equal(ts.tv_nsec, 999999999);
}

static void sleeping_advances_the_clock_in_both_units(void **state)
{
	uint64_t start_ns = clock_now_ns();
	int64_t ms;

	clock_sleep_ms(20);
	ms = clock_now_ms();
	assert_in_range(ms, start_ns / NS_MS + 20, clock_now_ns() / NS_MS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nanoseconds_are_split_at_the_second),
		cmocka_unit_test(sleeping_advances_the_clock_in_both_units),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
