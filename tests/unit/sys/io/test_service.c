/* SPDX-License-Identifier: BSD-2-Clause */
/* What a service manager is told, and when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/daemon.h"
#include "sys/io/service.h"

static int manager; /* the socket of a service manager */

static int setup(void **state)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	char path[32];
	int n = snprintf(path, sizeof(path), "@xbd-service-%d", (int)getpid());

	memcpy(at.sun_path + 1, path + 1, (size_t)n - 1);
	manager = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (manager < 0 || bind(manager, (struct sockaddr *)&at,
				(socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)n)))
		return -1;
	return setenv("NOTIFY_SOCKET", path, 1);
}

static int teardown(void **state)
{
	unsetenv("NOTIFY_SOCKET");
	unsetenv("WATCHDOG_USEC");
	unsetenv("WATCHDOG_PID");
	return close(manager);
}

static const char *heard(void)
{
	static char text[128];
	ssize_t n = recv(manager, text, sizeof(text) - 1, 0);

	text[n > 0 ? n : 0] = '\0';
	return text;
}

static void a_word_is_one_datagram(void **state)
{
	service_tell("READY=1");
	service_tell("STATUS=opens the store");
	assert_string_equal(heard(), "READY=1");
	assert_string_equal(heard(), "STATUS=opens the store");
}

static void the_watchdog_of_another_process_is_not_ours(void **state)
{
	char pid[16];

	assert_int_equal(service_watchdog_ns(), 0);
	setenv("WATCHDOG_USEC", "3000000", 1);
	assert_int_equal(service_watchdog_ns(), 3000000000u);
	setenv("WATCHDOG_PID", "1", 1);
	assert_int_equal(service_watchdog_ns(), 0);
	snprintf(pid, sizeof(pid), "%d", (int)getpid());
	setenv("WATCHDOG_PID", pid, 1);
	assert_int_equal(service_watchdog_ns(), 3000000000u);
}

static unsigned turns;

static int take_turn(struct daemon *d, bool may_sleep)
{
	if (++turns == 4)
		daemon_stop(d);
	return loop_receive(&d->loop, may_sleep);
}

static void a_loop_that_turns_feeds_the_watchdog(void **state)
{
	struct daemon d = {.turn = take_turn};

	setenv("WATCHDOG_USEC", "30000", 1);
	assert_int_equal(daemon_start(&d, 0), 0);
	assert_int_equal(daemon_run(&d), 0);
	daemon_free(&d);
	assert_string_equal(heard(), "WATCHDOG=1");
	assert_string_equal(heard(), "WATCHDOG=1");
}

static void entries_of_the_journal_are_lines_of_fields(void **state)
{
	struct journal_entry e = {.len = 0};
	char long_text[4000];

	journal_add_number(&e, "PRIORITY", 4);
	journal_add(&e, "XBD_NODE", NULL);
	journal_add(&e, "MESSAGE", "two\nlines");
	assert_int_equal(e.len, strlen("PRIORITY=4\nMESSAGE=two lines\n"));
	assert_memory_equal(e.text, "PRIORITY=4\nMESSAGE=two lines\n", e.len);

	memset(long_text, 'x', sizeof(long_text) - 1);
	long_text[sizeof(long_text) - 1] = '\0';
	journal_add(&e, "LONG", long_text);
	assert_true(e.len <= sizeof(e.text));
	assert_int_equal(e.text[e.len - 1], '\n');
	journal_add(&e, "MORE", "there is no room");
	assert_true(e.len <= sizeof(e.text));
	assert_int_equal(e.text[e.len - 1], '\n');
}

static void standard_error_is_known_to_be_the_journal(void **state)
{
	char stream[64];
	struct stat st;

	unsetenv("JOURNAL_STREAM");
	assert_false(journal_has_stderr());
	assert_int_equal(fstat(STDERR_FILENO, &st), 0);
	snprintf(stream, sizeof(stream), "%llu:%llu", (unsigned long long)st.st_dev,
		 (unsigned long long)st.st_ino);
	setenv("JOURNAL_STREAM", stream, 1);
	assert_true(journal_has_stderr());
	setenv("JOURNAL_STREAM", "1:1", 1);
	assert_false(journal_has_stderr());
	unsetenv("JOURNAL_STREAM");
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_word_is_one_datagram),
		T(the_watchdog_of_another_process_is_not_ours),
		T(a_loop_that_turns_feeds_the_watchdog),
		T(entries_of_the_journal_are_lines_of_fields),
		T(standard_error_is_known_to_be_the_journal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
