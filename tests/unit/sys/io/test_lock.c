/* SPDX-License-Identifier: BSD-2-Clause */
/* The lock on a directory, beside older versions and other users. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/foreign.h"
#include "sys/io/lock.h"
#include "sys/io/unix.h"
#include "stranger.h"

#define TEMPLATE   "/tmp/xbd-test-lock-XXXXXX"
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static char dir[sizeof(TEMPLATE)]; /* the working directory */

static int setup(void **state)
{
	memcpy(dir, TEMPLATE, sizeof(dir));
	return !mkdtemp(dir) || chmod(dir, 0755) || chdir(dir);
}

static int teardown(void **state)
{
	foreign_remove_tree(dir);
	return chdir("/") || !access(dir, F_OK);
}

static struct lock open_lock(void)
{
	return (struct lock){.fd = open(dir, O_RDONLY | O_DIRECTORY)};
}

static void an_older_version_and_this_one_exclude_each_other(void **state)
{
	struct lock older = open_lock(), l = open_lock();

	assert_int_equal(flock(older.fd, LOCK_EX), 0);
	assert_int_equal(lock_take(&l, 20), -EWOULDBLOCK);
	assert_int_equal(flock(older.fd, LOCK_UN), 0);
	assert_int_equal(lock_try(&l), 0);
	assert_int_equal(flock(older.fd, LOCK_EX | LOCK_NB), -1);
	lock_release(&l);
	assert_int_equal(flock(older.fd, LOCK_EX | LOCK_NB), 0);
	assert_int_equal(access(".lock", F_OK), -1);
	close(older.fd);
	close(l.fd);
}

static void a_stranger_neither_delays_nor_admits_a_second_holder(void **state)
{
	for (int how = LOCK_SH; how <= LOCK_EX; how++) {
		pid_t stranger = stranger_lock(dir, how);
		struct lock first = open_lock(), second = open_lock();
		struct stat st;

		assert_int_equal(lock_try(&first), 0);
		assert_true(!stat(".lock", &st) && !(st.st_mode & 077));
		assert_int_equal(lock_try(&second), -EWOULDBLOCK);
		stranger_end(stranger);
		assert_int_equal(lock_try(&second), -EWOULDBLOCK);
		lock_release(&first);
		assert_int_equal(lock_try(&second), 0);
		assert_int_equal(lock_try(&first), -EWOULDBLOCK);
		lock_release(&second);
		close(first.fd);
		close(second.fd);
	}
}

static void a_writer_of_the_directory_is_no_stranger(void **state)
{
	pid_t other = stranger_lock(dir, LOCK_EX);
	struct lock l = open_lock();

	assert_false(chown(dir, 0, STRANGER));
	assert_true(lock_is_held_by_stranger(l.fd));
	assert_false(chmod(dir, 0775));
	assert_int_equal(lock_try(&l), -EWOULDBLOCK);
	assert_false(chmod(dir, 0755) || chown(dir, STRANGER, 0));
	assert_int_equal(lock_try(&l), -EWOULDBLOCK);
	stranger_end(other);
	close(l.fd);
}

static void a_stranger_does_not_keep_a_server_from_its_socket(void **state)
{
	pid_t stranger = stranger_lock(dir, LOCK_EX);
	struct unix_file file;
	char why[UNIX_WHY];
	int fd = unix_listen("socket", NULL, &file, why);

	stranger_end(stranger);
	assert_true(fd >= 0);
	close(fd);
}

static void the_lock_of_a_network_namespace_is_for_the_group_of_its_guard(void **state)
{
	const char *namespace = "/proc/thread-self/ns/net";
	struct lock l = {.guard_path = "guard"};
	pid_t other;

	if (unshare(CLONE_NEWNET))
		skip();
	assert_int_equal(close(creat("guard", 0600)), 0);
	l.fd = open(namespace, O_RDONLY);
	other = stranger_lock(namespace, LOCK_EX);
	assert_int_equal(lock_try(&l), 0);
	lock_release(&l);
	assert_false(chown("guard", 0, STRANGER) || chmod("guard", 0640));
	assert_int_equal(lock_try(&l), -EWOULDBLOCK);
	stranger_end(other);
	close(l.fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_older_version_and_this_one_exclude_each_other),
		TEST(a_stranger_neither_delays_nor_admits_a_second_holder),
		TEST(a_writer_of_the_directory_is_no_stranger),
		TEST(a_stranger_does_not_keep_a_server_from_its_socket),
		TEST(the_lock_of_a_network_namespace_is_for_the_group_of_its_guard),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
