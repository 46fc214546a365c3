/* SPDX-License-Identifier: BSD-2-Clause */
/* Which worker has a volume, while orders and news cross. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "serve/service/assignment.h"

#define NOW	     (100 * NS_S)
#define STEP(a, ...) assignment_step(a, &(struct assignment_event){__VA_ARGS__}, NOW)

static struct assignment open_in_first(void)
{
	struct assignment a = {0};

	assert_true(assignment_may_send(&a, NOW));
	assert_int_equal(STEP(&a, ASSIGNMENT_SENT_OPEN, .worker = 1).mark, MARK_SET);
	return a;
}

static void a_closing_counts_only_after_the_last_order(void **state)
{
	struct assignment a = open_in_first();

	assert_int_equal(STEP(&a, ASSIGNMENT_SENT_OPEN, .worker = 1).mark, MARK_KEEP);
	assert_int_equal(STEP(&a, ASSIGNMENT_HAS_CLOSED, .worker = 1, .serial = 1).mark, MARK_KEEP);
	assert_int_equal(a.state, ASSIGNMENT_OPEN);
	assert_int_equal(STEP(&a, ASSIGNMENT_HAS_CLOSED, .worker = 1, .serial = 2).mark,
			 MARK_CLEAR);
	assert_int_equal(a.state, ASSIGNMENT_CLOSED);
	assert_true(assignment_may_send(&a, NOW));
}

static void orders_wait_while_it_leaves(void **state)
{
	struct assignment a = open_in_first();

	STEP(&a, ASSIGNMENT_SENT_LEAVE, .worker = 2);
	assert_false(assignment_may_send(&a, NOW));
	STEP(&a, ASSIGNMENT_STAYS, .worker = 1);
	assert_true(assignment_may_send(&a, NOW));
	assert_int_equal(a.worker, 1);
	assert_int_equal(a.next_worker, 0);
	assert_int_equal(a.stayed_ns, NOW);
}

static void a_move_names_the_next_worker_once(void **state)
{
	struct assignment a = open_in_first();

	STEP(&a, ASSIGNMENT_SENT_LEAVE, .worker = 2);
	assert_int_equal(
		STEP(&a, ASSIGNMENT_HAS_CLOSED, .worker = 1, .serial = 1, .is_left_open = true)
			.mark,
		MARK_KEEP);
	assert_int_equal(a.next_worker, 2);
	STEP(&a, ASSIGNMENT_SENT_OPEN, .worker = 2);
	assert_int_equal(a.next_worker, 0);
}

static void news_of_another_worker_change_nothing(void **state)
{
	struct assignment a = open_in_first(), closed = {0};

	STEP(&a, ASSIGNMENT_HAS_CLOSED, .worker = 2, .serial = 1);
	STEP(&a, ASSIGNMENT_WORKER_ENDED, .worker = 2);
	assert_int_equal(a.state, ASSIGNMENT_OPEN);
	STEP(&closed, ASSIGNMENT_STAYS, .worker = 0);
	assert_int_equal(closed.state, ASSIGNMENT_CLOSED);
}

static void a_failed_opening_is_followed_by_a_pause(void **state)
{
	struct assignment a = open_in_first();

	assert_int_equal(STEP(&a, ASSIGNMENT_HAS_CLOSED, .worker = 1, .serial = 1,
			      .has_failed = true, .has_device = true)
				 .reopen,
			 REOPEN_NO);
	assert_false(assignment_may_send(&a, NOW));
	assert_true(assignment_may_send(&a, NOW + NS_S));
}

static void a_crash_or_a_device_opens_it_again(void **state)
{
	struct assignment crashed = open_in_first(), mapped = crashed, dismissed = crashed;
	struct assignment_effects effects =
		STEP(&crashed, ASSIGNMENT_WORKER_ENDED, .worker = 1, .has_failed = true);

	assert_int_equal(effects.reopen, REOPEN_TO_RECOVER);
	assert_int_equal(effects.mark, MARK_KEEP);
	assert_true(assignment_may_send(&crashed, NOW));
	effects =
		STEP(&mapped, ASSIGNMENT_HAS_CLOSED, .worker = 1, .serial = 1, .has_device = true);
	assert_int_equal(effects.reopen, REOPEN_FOR_DEVICE);
	assert_int_equal(STEP(&dismissed, ASSIGNMENT_WORKER_ENDED, .worker = 1).reopen, REOPEN_NO);
	assert_int_equal(dismissed.state, ASSIGNMENT_CLOSED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_closing_counts_only_after_the_last_order),
		cmocka_unit_test(orders_wait_while_it_leaves),
		cmocka_unit_test(a_move_names_the_next_worker_once),
		cmocka_unit_test(news_of_another_worker_change_nothing),
		cmocka_unit_test(a_failed_opening_is_followed_by_a_pause),
		cmocka_unit_test(a_crash_or_a_device_opens_it_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
