/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/health/reopen.h"

#define LIMIT (60 * NS_S)

/* Returns when the store serves again. */
static uint64_t fail_once(struct reopen *r, uint64_t now)
{
	reopen_note_error(r, now);
	assert_false(r->has_failed);
	reopen_note_success(r, r->retry_at);
	return r->retry_at;
}

static void rare_errors_are_always_retried_at_once(void **state)
{
	struct reopen r = {.limit_ns = LIMIT};

	for (uint64_t now = 0; now < 1000 * NS_HOUR; now += NS_HOUR)
		assert_int_equal(fail_once(&r, now), now + REOPEN_FIRST_NS);
}

static void a_dead_disk_fails_at_the_limit_and_attempts_end(void **state)
{
	struct reopen r = {.limit_ns = LIMIT};
	uint64_t now = 0;

	for (reopen_note_error(&r, now); !r.has_failed; reopen_note_error(&r, now)) {
		assert_in_range(r.retry_at - now, 1, REOPEN_LONGEST_NS);
		now = r.retry_at;
	}
	assert_int_equal(now, LIMIT);
	assert_in_range(r.errors, 12, 20);
	for (; r.retry_at != UINT64_MAX; reopen_note_error(&r, now)) {
		assert_in_range(r.retry_at - now, REOPEN_LONGEST_NS, REOPEN_FAILED_NS);
		now = r.retry_at;
		assert_true(r.has_failed && now <= LIMIT + REOPEN_END_NS + REOPEN_FAILED_NS);
	}
	assert_true(r.has_failed && now >= LIMIT + REOPEN_END_NS);
}

static void a_hung_disk_fails_at_the_limit_and_may_return(void **state)
{
	struct reopen r = {.limit_ns = LIMIT};

	reopen_note_stall(&r, LIMIT); /* no outage yet */
	reopen_note_error(&r, LIMIT);
	reopen_note_stall(&r, 2 * LIMIT - 1);
	assert_false(r.has_failed);
	reopen_note_stall(&r, 2 * LIMIT);
	assert_true(r.has_failed);
	reopen_note_success(&r, 3 * LIMIT);
	fail_once(&r, 4 * LIMIT);
}

static void a_disk_that_opens_but_keeps_failing_is_retired(void **state)
{
	struct reopen r = {.limit_ns = LIMIT};
	uint64_t now = 0;

	for (unsigned i = 0; i < REOPEN_OUTAGES; i++)
		now = fail_once(&r, now);
	assert_int_equal(r.backoff_ns, REOPEN_LONGEST_NS);
	reopen_note_error(&r, now);
	assert_true(r.has_failed && r.retry_at == UINT64_MAX);
}

static void a_limit_of_zero_never_reopens(void **state)
{
	struct reopen r = {0};

	reopen_note_error(&r, NS_S);
	assert_true(r.has_failed && r.retry_at == UINT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rare_errors_are_always_retried_at_once),
		cmocka_unit_test(a_dead_disk_fails_at_the_limit_and_attempts_end),
		cmocka_unit_test(a_hung_disk_fails_at_the_limit_and_may_return),
		cmocka_unit_test(a_disk_that_opens_but_keeps_failing_is_retired),
		cmocka_unit_test(a_limit_of_zero_never_reopens),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
