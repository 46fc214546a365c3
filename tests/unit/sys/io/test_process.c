/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "sys/io/process.h"

#define LONG_MS 600000
#define SHELL(script)                                                                              \
	.words = (const char *[])                                                                  \
	{                                                                                          \
		"sh", "-c", script, NULL                                                           \
	}

static void both_outputs_and_the_status_are_returned(void **state)
{
	struct program p = {SHELL("cat; head -c 200000 /dev/zero; echo bad >&2; exit 3"),
			    .in = PROGRAM_NULL, .out = PROGRAM_CAPTURE, .errors = PROGRAM_CAPTURE};

	assert_int_equal(program_run(&p, LONG_MS), 0);
	assert_int_equal(p.status, 3);
	assert_int_equal(p.output.len, 200000);
	assert_string_equal(p.error_output.text, "bad\n");
	program_free(&p);
}

static void a_missing_program_is_an_error(void **state)
{
	struct program p = {.words = (const char *[]){"/missing", NULL}, .out = PROGRAM_CAPTURE};

	assert_int_equal(program_run(&p, LONG_MS), -ENOENT);
	assert_true(!p.pid && p.status == -1 && !p.output.fd && !p.output.text);
}

static void a_timeout_kills_the_whole_group(void **state)
{
	struct program p = {SHELL("sleep 9999 & sleep 9999"), .has_group = true};
	int fd[2];
	char byte;

	assert_int_equal(pipe2(fd, O_CLOEXEC), 0);
	p.out = fd[1];
	assert_int_equal(program_run(&p, 50), -ETIMEDOUT);
	close(fd[1]);
	assert_int_equal(read(fd[0], &byte, 1), 0); /* no writer is left */
	close(fd[0]);
}

static void ignored_and_blocked_signals_are_not_inherited(void **state)
{
	struct program p = {SHELL("kill -PIPE $$")};
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGPIPE);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	assert_int_equal(program_run(&p, LONG_MS), 0);
	assert_true(p.status == -1 && p.signal == SIGPIPE);
}

static void a_wait_ends_although_sigchld_is_ignored(void **state)
{
	struct program p = {SHELL("echo done"), .out = PROGRAM_CAPTURE};

	signal(SIGCHLD, SIG_IGN);
	assert_int_equal(program_run(&p, LONG_MS), 0);
	signal(SIGCHLD, SIG_DFL);
	assert_true(p.status == -1 && !p.signal);
	assert_string_equal(p.output.text, "done\n");
	program_free(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_outputs_and_the_status_are_returned),
		cmocka_unit_test(a_missing_program_is_an_error),
		cmocka_unit_test(a_timeout_kills_the_whole_group),
		cmocka_unit_test(ignored_and_blocked_signals_are_not_inherited),
		cmocka_unit_test(a_wait_ends_although_sigchld_is_ignored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
