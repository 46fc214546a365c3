/* SPDX-License-Identifier: BSD-2-Clause */
/* Each method of sleeping wakes for every event, and is iowait only while a disk is busy. */
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/assert.h"
#include "base/time.h"
#include "sys/io/clock.h"
#include "sys/io/loop_sleep.h"

#define SLEEPERS 128u /* enough to stand out among the other tasks of the machine */
#define ECHOES	 500u

/* A loop that answers each event on `in` with one on `out`. */
struct echo {
	struct loop_cb cb;
	struct loop loop;
	pthread_t thread;
	int in, out;
	eventfd_t value;
	bool is_polled, stops;
	unsigned disk_requests;
};

static int init_loop(struct loop *l, bool is_polled)
{
	return is_polled ? loop_init_polled(l, 4, 1) : loop_init_daemon(l, 4, 1);
}

static void arm(struct echo *e)
{
	io_uring_prep_read(loop_sqe(&e->loop, &e->cb), e->in, &e->value, sizeof(e->value), 0);
}

static void answer(struct loop_cb *cb, int res, unsigned flags)
{
	struct echo *e = (struct echo *)cb;

	XBD_ASSERT(res == sizeof(e->value));
	if (__atomic_load_n(&e->stops, __ATOMIC_ACQUIRE))
		loop_stop(&e->loop);
	else
		arm(e);
	(void)eventfd_write(e->out, 1);
}

static void *run_echo(void *arg)
{
	struct echo *e = arg;
	int err = init_loop(&e->loop, e->is_polled);

	XBD_ASSERT(!err);
	e->loop.disk_requests = e->disk_requests;
	arm(e);
	err = loop_run(&e->loop);
	XBD_ASSERT(!err);
	loop_free(&e->loop);
	return NULL;
}

static void ping(struct echo *e)
{
	struct pollfd p = {.fd = e->out, .events = POLLIN};
	eventfd_t value;

	assert_int_equal(eventfd_write(e->in, 1), 0);
	assert_int_equal(poll(&p, 1, 60000), 1); /* the loop has no timer that could wake it */
	assert_int_equal(eventfd_read(e->out, &value), 0);
}

static void start_echo(struct echo *e, bool is_polled, unsigned disk_requests)
{
	*e = (struct echo){.cb.fn = answer,
			   .in = eventfd(0, 0),
			   .out = eventfd(0, 0),
			   .is_polled = is_polled,
			   .disk_requests = disk_requests};
	assert_int_equal(pthread_create(&e->thread, NULL, run_echo, e), 0);
	ping(e);
}

static void stop_echo(struct echo *e)
{
	__atomic_store_n(&e->stops, true, __ATOMIC_RELEASE);
	ping(e);
	pthread_join(e->thread, NULL);
	close(e->in);
	close(e->out);
}

static uint64_t read_blocked_tasks(void)
{
	static const char key[] = "procs_blocked ";
	FILE *f = fopen("/proc/stat", "re");
	uint64_t n = 0;
	char line[256];

	assert_non_null(f);
	while (fgets(line, sizeof(line), f))
		if (!strncmp(line, key, strlen(key)))
			n = strtoull(line + strlen(key), NULL, 10);
	fclose(f);
	return n;
}

static int compare_counts(const void *a, const void *b)
{
	return (int)(*(const uint64_t *)a - *(const uint64_t *)b);
}

/* The median of some samples: other tasks of the machine block, too. */
static uint64_t count_blocked_tasks(void)
{
	uint64_t samples[9];

	for (unsigned i = 0; i < 9; i++) {
		clock_sleep_ms(5);
		samples[i] = read_blocked_tasks();
	}
	qsort(samples, 9, sizeof(*samples), compare_counts);
	return samples[4];
}

/* Do most of the loops count as waiting for I/O, once they have been busy and are idle again? */
static bool settles_in_iowait(bool is_polled, unsigned disk_requests)
{
	static struct echo echoes[SLEEPERS];
	uint64_t blocked;

	for (unsigned i = 0; i < SLEEPERS; i++) {
		start_echo(&echoes[i], is_polled, disk_requests);
		for (unsigned k = 0; k < 12; k++)
			ping(&echoes[i]);
	}
	blocked = count_blocked_tasks();
	for (unsigned i = 0; i < SLEEPERS; i++)
		stop_echo(&echoes[i]);
	return blocked >= count_blocked_tasks() + SLEEPERS / 2;
}

static void only_disk_requests_count_as_iowait(void **state)
{
	bool is_polled = *(bool *)*state;

	assert_false(settles_in_iowait(is_polled, 0));
	assert_true(settles_in_iowait(is_polled, 1));
}

/* The pauses make the loop change between busy and idle. The events come from an eventfd, as a
 * guest's do. */
static void every_event_wakes_the_loop(void **state)
{
	struct echo e;

	start_echo(&e, *(bool *)*state, 0);
	for (unsigned i = 0; i < ECHOES; i++) {
		if (i % 100 < 3)
			clock_sleep_ms(i % 100 + 1);
		ping(&e);
	}
	stop_echo(&e);
}

static void do_nothing(struct loop_timer *t)
{
}

static void a_timer_costs_one_sleep(void **state)
{
	struct loop_timer t = {.fn = do_nothing};
	struct loop l;

	assert_int_equal(init_loop(&l, *(bool *)*state), 0);
	io_uring_prep_nop(loop_sqe(&l, NULL));
	assert_int_equal(loop_turn(&l, true), 0);
	loop_timer_set(&l, &t, loop_now(&l) + 20 * NS_MS);
	while (t.heap_index)
		assert_int_equal(loop_turn(&l, true), 0);
	assert_in_range(l.stats.sleeps, 1, 2);
	loop_free(&l);
}

int main(void)
{
	static bool no = false, yes = true;
	const struct CMUnitTest tests[] = {
#define T(f) {#f, f, NULL, NULL, &no}, {#f "_when_polled", f, NULL, NULL, &yes}
		T(only_disk_requests_count_as_iowait),
		T(every_event_wakes_the_loop),
		T(a_timer_costs_one_sleep),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
