/* SPDX-License-Identifier: BSD-2-Clause */
/* Files that another user has replaced. */
#include <errno.h>
#include <fcntl.h>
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

#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "stranger.h"

#define TEMPLATE   "/tmp/xbd-test-foreign-XXXXXX"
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

static void only_a_small_regular_file_is_read(void **state)
{
	char *text;

	assert_false(file_replace("file", "12345") || symlink("file", "link") ||
		     mkfifo("fifo", 0600));
	text = foreign_read("file", 5);
	assert_string_equal(text, "12345");
	free(text);
	assert_true(!foreign_read("file", 4) && errno == EFBIG);
	assert_true(!foreign_read("link", 5) && errno == ELOOP);
	assert_true(!foreign_read("fifo", 5) && errno == EINVAL);
	assert_true(!foreign_read("none", 5) && errno == ENOENT);
}

static void nothing_is_written_through_a_link(void **state)
{
	int at = open(".", O_RDONLY | O_DIRECTORY);
	struct new_file f;
	struct stat st;

	assert_false(mkdir("real", 0700) || file_replace("real/file", "1") ||
		     symlink("real", "linked") || link("real/file", "hard") ||
		     symlink("absent", "dangling"));
	assert_int_equal(foreign_open(at, "hard", O_RDWR, 0), -EINVAL);
	assert_int_equal(foreign_open(at, "dangling", O_RDWR | O_CREAT, 0600), -ELOOP);
	assert_int_equal(foreign_open(at, "linked/new", O_RDWR | O_CREAT, 0600), -ENOTDIR);
	assert_false(file_begin(&f, at, "record", "hard", 0600) || file_commit(&f, 0));
	assert_true(!stat("real/file", &st) && st.st_size == 1);
	close(at);
}

static void a_tree_is_removed_without_the_targets_of_its_links(void **state)
{
	assert_false(mkdir("kept", 0700) || file_replace("kept/file", "") || mkdir("tree", 0700) ||
		     mkdir("tree/a", 0700) || mkdir("tree/a/b", 0700) ||
		     file_replace("tree/a/b/file", "") || symlink("../../kept", "tree/a/link") ||
		     symlink("kept", "top"));
	foreign_remove_tree("tree");
	foreign_remove_tree("top");
	assert_true(access("tree", F_OK) && access("top", F_OK));
	assert_int_equal(access("kept/file", F_OK), 0);
}

static void a_socket_is_reached_through_no_link_of_another_user(void **state)
{
	const struct sockaddr_un real = {AF_UNIX, "socket"}, linked = {AF_UNIX, "link"};
	int server = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
	char absolute[PATH_MAX];
	struct stat st;

	assert_false(bind(server, (const struct sockaddr *)&real, sizeof(real)) ||
		     listen(server, 4) || symlink("socket", "link"));
	assert_int_equal(foreign_set_socket_access("socket", getegid(), 0640), 0);
	assert_int_equal(foreign_set_socket_access("link", getegid(), 0666), -ECONNREFUSED);
	assert_true(!stat("socket", &st) && st.st_mode == (S_IFSOCK | 0640));
	assert_int_equal(foreign_connect(client, &linked), -ECONNREFUSED);
	assert_true(realpath("socket", absolute) && !unlink("link") && !symlink(absolute, "link"));
	if (!geteuid())
		assert_false(lchown("link", 1, 1));
	assert_int_equal(foreign_connect(client, &linked), -ECONNREFUSED);
	assert_int_equal(foreign_connect(client, lchown("link", 0, 0) ? &real : &linked), 0);
	close(client);
	close(server);
}

/* In a root directory of its own. Returns the step that has failed. */
static int choose_run_dir(void)
{
	char own[64];

	if (chroot(".") || mkdir("/run", 0755) || mkdir(DAEMONS_RUN_DIR, 0755))
		return 1;
	own_run_dir(DAEMONS_RUN_DIR, own, sizeof(own));
	if (strcmp(own, DAEMONS_RUN_DIR) || chown(DAEMONS_RUN_DIR, STRANGER, STRANGER))
		return 2;
	own_run_dir(DAEMONS_RUN_DIR, own, sizeof(own));
	return strcmp(own, ROOT_RUN_DIR) ? 3 : 0;
}

static void root_keeps_its_state_out_of_the_directory_of_another_user(void **state)
{
	int status = -1;
	pid_t pid;

	if (geteuid())
		skip();
	pid = fork();
	if (!pid)
		_exit(choose_run_dir());
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_small_regular_file_is_read),
		TEST(nothing_is_written_through_a_link),
		TEST(a_tree_is_removed_without_the_targets_of_its_links),
		TEST(a_socket_is_reached_through_no_link_of_another_user),
		TEST(root_keeps_its_state_out_of_the_directory_of_another_user),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
