/* SPDX-License-Identifier: BSD-2-Clause */
/* Blocking calls beside an event loop. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/clock.h"
#include "sys/io/loop_call.h"

#define CALLS (2 * LOOP_CALLS_AT_ONCE + 1)

static struct loop loop;
static struct loop_tasks tasks;
static struct loop_task task;
static struct loop_calls calls;
static unsigned destroyed; /* atomic */
static int gate_fd;

static int set_up(void **state)
{
	destroyed = 0;
	gate_fd = eventfd(0, 0);
	assert_int_equal(loop_init(&loop, 16, 4), 0);
	loop_tasks_init(&tasks, &loop);
	loop_task_init(&task, &tasks, NULL);
	loop_calls_init(&calls, &loop);
	alarm(60);
	return 0;
}

static int tear_down(void **state)
{
	loop_calls_free(&calls);
	loop_free(&loop);
	return close(gate_fd);
}

static void return_at_once(struct loop_call *c)
{
}

static void await_gate(struct loop_call *c)
{
	(void)poll(&(struct pollfd){gate_fd, POLLIN, 0}, 1, -1);
}

static void await_stop(struct loop_call *c)
{
	(void)poll(&(struct pollfd){*c->stop_fd, POLLIN, 0}, 1, -1);
}

static void destroy(struct loop_call *c)
{
	__atomic_add_fetch(&destroyed, 1, __ATOMIC_SEQ_CST);
}

static void start(struct loop_call *c, void (*run)(struct loop_call *c))
{
	*c = (struct loop_call){run, destroy, &task};
	assert_int_equal(loop_call_start(&calls, c), 0);
}

static void await_task(void)
{
	while (!loop_tasks_are_ready(&tasks))
		assert_int_equal(loop_receive(&loop, true), 0);
	loop_task_cancel(&task);
}

static void the_end_of_a_call_wakes_its_task(void **state)
{
	struct loop_call c;

	start(&c, await_gate);
	assert_false(loop_call_take(&c));
	assert_int_equal(eventfd_write(gate_fd, 1), 0);
	await_task();
	assert_true(loop_call_take(&c));
	assert_false(loop_call_take(&c));
	assert_int_equal(loop_call_start(&calls, &c), 0);
	await_task();
	loop_call_free(&c);
	assert_int_equal(destroyed, 1);
}

static void a_burst_is_paced_and_hung_calls_block_no_other(void **state)
{
	struct loop_call c[CALLS];
	unsigned running = 0;

	for (unsigned i = 0; i < CALLS; i++) {
		start(&c[i], i + 1 < CALLS ? await_stop : return_at_once);
		running += c[i].state == LOOP_CALL_RUNNING;
	}
	assert_int_equal(running, LOOP_CALLS_AT_ONCE);
	await_task();
	assert_true(loop_call_take(&c[CALLS - 1]));
	for (unsigned i = 0; i < CALLS; i++)
		loop_call_free(&c[i]);
	assert_int_equal(destroyed, 1);
	loop_calls_free(&calls);
	assert_int_equal(destroyed, CALLS);
}

static void abandoned_calls_wake_no_task(void **state)
{
	struct loop_call c[CALLS];

	for (unsigned i = 0; i < CALLS; i++)
		start(&c[i], await_gate);
	for (unsigned i = 0; i < CALLS; i++)
		loop_call_free(&c[i]);
	assert_int_equal(destroyed, CALLS - LOOP_CALLS_AT_ONCE);
	assert_int_equal(eventfd_write(gate_fd, 1), 0);
	while (destroyed < CALLS)
		assert_int_equal(loop_receive(&loop, true), 0);
	assert_false(loop_tasks_are_ready(&tasks));
}

static void a_call_that_outlives_the_loop_destroys_itself(void **state)
{
	static struct loop_call c;

	start(&c, await_gate);
	loop_call_free(&c);
	loop_calls_free(&calls);
	assert_int_equal(destroyed, 0);
	assert_int_equal(eventfd_write(gate_fd, 1), 0);
	while (!__atomic_load_n(&destroyed, __ATOMIC_SEQ_CST))
		clock_sleep_ms(1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_end_of_a_call_wakes_its_task),
		TEST(a_burst_is_paced_and_hung_calls_block_no_other),
		TEST(abandoned_calls_wake_no_task),
		TEST(a_call_that_outlives_the_loop_destroys_itself),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
