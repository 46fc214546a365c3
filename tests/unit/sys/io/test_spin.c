/* SPDX-License-Identifier: BSD-2-Clause */
/* Waiting awake: when it is done, and that nothing is missed or late for it. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/loop.h"

#define US 1000ull
#define MS 1000000ull

static struct spin taught(uint64_t wait_ns, uint64_t events)
{
	struct spin s = {.max_ns = 50 * US};

	for (int i = 0; i < 50; i++)
		spin_learn(&s, wait_ns, events);
	return s;
}

static void it_pays_while_single_events_come_soon(void **state)
{
	struct spin s = taught(20 * US, 1);

	assert_true(spin_pays(&s, 0));
	s.max_ns = 0; /* switched off */
	assert_false(spin_pays(&s, 0));
	s = taught(60 * US, 1); /* asleep is as good */
	assert_false(spin_pays(&s, 0));
	s = taught(20 * US, 8); /* a sleep gathers them */
	assert_false(spin_pays(&s, 0));
	s = taught(20 * US, 1);
	s.not_before_ns = 7 * MS; /* others want to run */
	assert_false(spin_pays(&s, 7 * MS - 1));
	assert_true(spin_pays(&s, 7 * MS));
}

static void an_idle_loop_sleeps(void **state)
{
	struct spin s = taught(20 * US, 1);

	for (int i = 0; i < 5; i++)
		spin_learn(&s, 100 * MS, 0);
	assert_false(spin_pays(&s, 0));
}

/* Sends back what it gets. */
static void *echo(void *arg)
{
	int fd = *(int *)arg;
	char c;

	while (read(fd, &c, 1) == 1)
		if (write(fd, &c, 1) != 1)
			break;
	return NULL;
}

struct reader {
	struct loop_cb cb;
	unsigned got;
};

static void only_a_busy_user_counts(void **state)
{
	struct spin_user light = {0}, busy = {0};
	uint64_t until = 0, now = 1000 * MS;

	for (; now < 2000 * MS; now += 100 * US) {
		if (now % MS == 0)
			assert_int_equal(spin_note_turn(&light, now), 0);
		until = spin_note_turn(&busy, now) ?: until;
		assert_true(now < until || now < 1020 * MS);
	}
	assert_true(until < now + 20 * MS);
}

static void on_read(struct loop_cb *cb, int res, unsigned flags)
{
	assert_int_equal(res, 1);
	((struct reader *)cb)->got++;
}

static void every_answer_is_seen(void **state)
{
	static struct loop l;
	struct reader r = {.cb.fn = on_read};
	pthread_t thread;
	int fd[2];
	char c;

	assert_int_equal(loop_init(&l, 64, 8), 0);
	l.spin.max_ns = 1000 * US;
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
	assert_int_equal(pthread_create(&thread, NULL, echo, &fd[1]), 0);
	for (unsigned i = 1; i <= 2000; i++) {
		io_uring_prep_read(loop_sqe(&l, &r.cb), fd[0], &c, 1, 0);
		assert_int_equal(write(fd[0], "x", 1), 1);
		while (r.got < i)
			assert_int_equal(loop_turn(&l, true), 0);
	}
	assert_true(l.stats.spins > 0);
	close(fd[0]);
	pthread_join(thread, NULL);
	close(fd[1]);
	loop_free(&l);
}

static uint64_t fired_at;

static void fire(struct loop_timer *t)
{
	fired_at = loop_clock();
}

static void timers_are_not_late_for_it(void **state)
{
	static struct loop l;
	struct loop_timer t = {.fn = fire};
	uint64_t best = UINT64_MAX;

	assert_int_equal(loop_init(&l, 64, 8), 0);
	for (int i = 0; i < 50; i++) {
		uint64_t due;

		l.spin = (struct spin){.max_ns = 1000 * MS};
		fired_at = 0;
		due = loop_clock() + 100 * US;
		loop_timer_set(&l, &t, due);
		while (!fired_at)
			assert_int_equal(loop_turn(&l, true), 0);
		assert_true(fired_at >= due);
		best = fired_at - due < best ? fired_at - due : best;
	}
	assert_true(best < 20 * MS); /* far below the second it may wait awake */
	loop_free(&l);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_pays_while_single_events_come_soon),
		cmocka_unit_test(an_idle_loop_sleeps),
		cmocka_unit_test(only_a_busy_user_counts),
		cmocka_unit_test(every_answer_is_seen),
		cmocka_unit_test(timers_are_not_late_for_it),
	};

	return cmocka_run_group_tests_name("io-spin", tests, NULL, NULL);
}
