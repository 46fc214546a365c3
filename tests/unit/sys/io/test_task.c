/* SPDX-License-Identifier: BSD-2-Clause */
/* Tasks of a loop: which ones a turn runs, and in which order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/time.h"
#include "sys/io/loop_task.h"

#define TASKS 4

static struct loop loop;
static struct loop_tasks tasks;
static struct user {
	struct loop_task task;
	struct loop_task *wakes, *cancels;
} user[TASKS];
static char order[2 * TASKS + 1];

static void run_user(struct loop_task *t)
{
	struct user *u = container_of(t, struct user, task);

	order[strlen(order)] = (char)('a' + (u - user));
	loop_task_wake(u->wakes);
	if (u->cancels)
		loop_task_cancel(u->cancels);
}

static const char *run_turn(bool may_sleep)
{
	memset(order, 0, sizeof(order));
	assert_int_equal(loop_receive(&loop, may_sleep), 0);
	loop_tasks_run(&tasks);
	return order;
}

static int start(void **state)
{
	assert_int_equal(loop_init(&loop, 8, TASKS), 0);
	loop_tasks_init(&tasks, &loop);
	memset(user, 0, sizeof(user));
	for (unsigned i = 0; i < TASKS; i++)
		loop_task_init(&user[i].task, &tasks, run_user);
	return 0;
}

static int stop(void **state)
{
	for (unsigned i = 0; i < TASKS; i++)
		loop_task_cancel(&user[i].task);
	assert_true(loop_deadline(&loop) == UINT64_MAX);
	loop_free(&loop);
	return 0;
}

static void woken_tasks_run_once_in_their_order(void **state)
{
	loop_task_wake(&user[2].task);
	loop_task_wake(&user[0].task);
	loop_task_wake(&user[2].task);
	assert_string_equal(run_turn(false), "ca");
	assert_false(loop_tasks_are_ready(&tasks));
	assert_string_equal(run_turn(false), "");
}

static void a_task_with_more_work_waits_for_the_next_turn(void **state)
{
	user[0].wakes = &user[0].task;
	loop_task_wake(&user[0].task);
	loop_task_wake(&user[1].task);
	assert_string_equal(run_turn(false), "ab");
	assert_true(loop_tasks_are_ready(&tasks));
	assert_string_equal(run_turn(false), "a");
}

static void stay_ready(struct loop_task *t)
{
	loop_task_wake(t);
}

static void a_turn_runs_a_bounded_number_and_the_rest_come_first(void **state)
{
	struct loop_task busy[LOOP_TASKS_PER_RUN];

	for (unsigned i = 0; i < LOOP_TASKS_PER_RUN; i++) {
		loop_task_init(&busy[i], &tasks, stay_ready);
		loop_task_wake(&busy[i]);
	}
	loop_task_wake(&user[0].task);
	assert_string_equal(run_turn(false), "");
	assert_string_equal(run_turn(false), "a");
	for (unsigned i = 0; i < LOOP_TASKS_PER_RUN; i++)
		loop_task_cancel(&busy[i]);
}

static void a_task_can_cancel_the_next_one(void **state)
{
	user[0].cancels = &user[1].task;
	for (unsigned i = 0; i < 3; i++)
		loop_task_wake(&user[i].task);
	assert_string_equal(run_turn(false), "ac");
}

static void a_deadline_wakes_only_its_task(void **state)
{
	uint64_t at = loop_now(&loop) + 2 * NS_MS;

	loop_task_wake_at(&user[0].task, at + 3600 * NS_S);
	loop_task_wake_at(&user[1].task, at);
	loop_task_wake_at(&user[2].task, at);
	loop_task_wake_at(&user[2].task, UINT64_MAX);
	while (!*run_turn(true))
		assert_true(loop_now(&loop) < at);
	assert_string_equal(order, "b");
	assert_true(loop_now(&loop) >= at);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(woken_tasks_run_once_in_their_order, start, stop),
		cmocka_unit_test_setup_teardown(a_task_with_more_work_waits_for_the_next_turn,
						start, stop),
		cmocka_unit_test_setup_teardown(
			a_turn_runs_a_bounded_number_and_the_rest_come_first, start, stop),
		cmocka_unit_test_setup_teardown(a_task_can_cancel_the_next_one, start, stop),
		cmocka_unit_test_setup_teardown(a_deadline_wakes_only_its_task, start, stop),
	};

	return cmocka_run_group_tests_name("io-task", tests, NULL, NULL);
}
