/* SPDX-License-Identifier: BSD-2-Clause */
/* What both daemons share: turns until a signal, and a limited time to finish. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/container.h"
#include "sys/io/daemon.h"

#define MS 1000000ull

struct program {
	struct daemon daemon;
	unsigned turns, kill_at; /* kill_at: the turn that sends a signal */
	unsigned done_at;
	bool slept_first;
	uint64_t wake_ns;
};

static int take_turn(struct daemon *d, bool may_sleep)
{
	struct program *p = container_of(d, struct program, daemon);
	int err = loop_receive(&d->loop, may_sleep);

	if (p->turns++ == 0)
		p->slept_first = may_sleep;
	if (p->turns == p->kill_at)
		kill(getpid(), SIGTERM);
	if (p->wake_ns)
		daemon_wake_at(d, daemon_now(d) + p->wake_ns);
	return err;
}

static bool is_done(struct daemon *d)
{
	struct program *p = container_of(d, struct program, daemon);

	return p->done_at && p->turns >= p->done_at;
}

static struct program p;

static int setup(void **state)
{
	memset(&p, 0, sizeof(p));
	p.daemon.turn = take_turn;
	return daemon_start(&p.daemon, 0);
}

static int teardown(void **state)
{
	daemon_free(&p.daemon);
	return 0;
}

static void it_runs_until_a_signal_comes(void **state)
{
	p.kill_at = 3;
	p.wake_ns = MS;
	assert_int_equal(daemon_run(&p.daemon), 0);
	assert_true(p.daemon.stopping);
	assert_true(p.turns >= 3 && p.turns < 10);
	assert_false(p.slept_first);
}

static void a_signal_before_the_run_leaves_no_turn(void **state)
{
	kill(getpid(), SIGINT);
	for (unsigned i = 0; i < 100 && !p.daemon.stopping; i++)
		assert_int_equal(loop_receive(&p.daemon.loop, false), 0);
	assert_int_equal(daemon_run(&p.daemon), 0);
	assert_int_equal(p.turns, 0);
}

static void what_was_begun_is_finished(void **state)
{
	p.wake_ns = MS;
	p.done_at = 5;
	daemon_stop(&p.daemon);
	assert_int_equal(daemon_finish(&p.daemon, is_done, 10000), 0);
	assert_int_equal(p.turns, 5);
}

static void finishing_takes_limited_time(void **state)
{
	uint64_t began = daemon_now(&p.daemon);

	assert_int_equal(daemon_finish(&p.daemon, is_done, 30), -ETIMEDOUT);
	assert_true(daemon_now(&p.daemon) - began >= 30 * MS);
}

static void a_second_signal_ends_the_wait(void **state)
{
	uint64_t began = daemon_now(&p.daemon);

	p.kill_at = 2;
	p.wake_ns = MS;
	assert_int_equal(daemon_run(&p.daemon), 0);
	p.kill_at = p.turns + 1;
	assert_int_equal(daemon_finish(&p.daemon, is_done, 60000), -ETIMEDOUT);
	assert_true(daemon_now(&p.daemon) - began < 30000 * MS);
}

static void it_is_an_io_flusher_or_logs_that_it_is_not(void **state)
{
	bool flusher = prctl(PR_GET_IO_FLUSHER, 0, 0, 0, 0) == 1;
	int saved = dup(STDERR_FILENO);
	FILE *log = tmpfile();
	char text[1024] = "";

	assert_non_null(log);
	dup2(fileno(log), STDERR_FILENO);
	daemon_stop(&p.daemon);
	assert_int_equal(daemon_run(&p.daemon), 0);
	dup2(saved, STDERR_FILENO);
	assert_true(pread(fileno(log), text, sizeof(text) - 1, 0) >= 0);
	assert_int_equal(strstr(text, "CAP_SYS_RESOURCE") == NULL, flusher);
	close(saved);
	fclose(log);
}

int main(void)
{
#define T(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
	static const struct CMUnitTest tests[] = {
		T(it_runs_until_a_signal_comes),  T(a_signal_before_the_run_leaves_no_turn),
		T(what_was_begun_is_finished),	  T(finishing_takes_limited_time),
		T(a_second_signal_ends_the_wait), T(it_is_an_io_flusher_or_logs_that_it_is_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
