/* SPDX-License-Identifier: BSD-2-Clause */
/* Atomic replacement of files. Each test runs in an empty directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/errors.h"
#include "sys/io/file.h"

static char dir[32];
static unsigned syncs, failing_sync;

/* Replaces libc's, to count the calls and to fail one of them. */
int fsync(int fd)
{
	errno = ENOSPC;
	return ++syncs == failing_sync ? -1 : 0;
}

static int enter(void **state)
{
	syncs = failing_sync = 0;
	umask(077);
	snprintf(dir, sizeof(dir), "/tmp/xbd-file-XXXXXX");
	return !mkdtemp(dir) || chdir(dir);
}

/* Fails if a temporary file is left. */
static int leave(void **state)
{
	unlink("a");
	return chdir("/") || rmdir(dir);
}

static void check(const char *text, mode_t mode)
{
	char have[16] = "";
	int fd = open("a", O_RDONLY);
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	assert_int_equal(st.st_mode & 07777, mode);
	assert_int_equal(read(fd, have, sizeof(have) - 1), strlen(text));
	assert_string_equal(have, text);
	close(fd);
}

static int commit(struct new_file *f, const char *text, enum file_flags flags)
{
	assert_int_equal(file_begin(f, AT_FDCWD, "a", NULL, 0600), 0);
	fputs(text, f->out);
	return file_commit(f, flags);
}

static void replacing_keeps_the_mode_and_syncs_file_and_directory(void **state)
{
	assert_int_equal(file_replace("a", "one"), 0);
	assert_int_equal(syncs, 2);
	check("one", 0644);
	assert_int_equal(chmod("a", 0660), 0);
	assert_int_equal(file_replace("./a", "2"), 0);
	check("2", 0660);
	assert_int_equal(file_replace("missing/a", "x"), -ENOENT);
}

static void a_failed_sync_reports_whether_the_file_is_visible(void **state)
{
	struct new_file f;

	assert_int_equal(commit(&f, "old", FILE_NO_SYNC), 0);
	assert_int_equal(syncs, 0);
	failing_sync = 1;
	assert_int_equal(commit(&f, "new", 0), -ENOSPC);
	assert_false(f.visible);
	check("old", 0600);
	failing_sync = syncs + 2;
	assert_int_equal(commit(&f, "new", 0), -ENOSPC);
	assert_true(f.visible);
	check("new", 0600);
}

static void an_exclusive_commit_replaces_nothing(void **state)
{
	struct new_file f;

	assert_int_equal(commit(&f, "first", FILE_EXCLUSIVE), 0);
	assert_int_equal(commit(&f, "second", FILE_EXCLUSIVE), -EEXIST);
	check("first", 0600);
}

static void a_leftover_with_the_fixed_name_is_overwritten(void **state)
{
	int at = open(dir, O_RDONLY | O_DIRECTORY);
	bool visible = false;
	struct new_file f;

	assert_int_equal(file_replace(".new", "left by a crash"), 0);
	assert_int_equal(chdir("/"), 0);
	assert_int_equal(file_begin(&f, at, "a", ".new", 0600), 0);
	fputs("new", f.out);
	assert_int_equal(file_commit(&f, 0), 0);
	assert_int_equal(chdir(dir), 0);
	check("new", 0600);
	syncs = 0;
	assert_int_equal(file_remove(at, "a", &visible), 0);
	assert_true(visible && syncs == 1 && access("a", F_OK));
	close(at);
}

static void a_symbolic_link_is_replaced(void **state)
{
	char target[8] = "";

	assert_int_equal(file_symlink("one", "a"), 0);
	assert_int_equal(file_symlink("two", "a"), 0);
	assert_int_equal(readlink("a", target, sizeof(target) - 1), 3);
	assert_string_equal(target, "two");
}

static void expect_code(int number, int err, const char *allowed)
{
	char word[64];

	snprintf(word, sizeof(word), " %s ", error_code(err));
	if (!strstr(allowed, word))
		fail_msg("errno %d gets the code%s", number, word);
}

static void no_errno_gets_a_code_that_describes_the_cluster(void **state)
{
	for (int e = 1; e < XBD_EFENCED; e++) {
		expect_code(
			e, file_error(-e),
			" ACCESS_DENIED FILE_ERROR FILE_FULL INTERRUPTED NO_MEMORY NO_SUCH_FILE ");
		expect_code(e, system_error(-e),
			    " ACCESS_DENIED FAILED INTERRUPTED INVALID IN_USE NEEDS_ROOT NO_MEMORY "
			    "NO_SUCH_FILE TIMEOUT TRY_AGAIN ");
	}
	assert_int_equal(file_error(-XBD_ECORRUPT), -XBD_ECORRUPT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			replacing_keeps_the_mode_and_syncs_file_and_directory, enter, leave),
		cmocka_unit_test_setup_teardown(a_failed_sync_reports_whether_the_file_is_visible,
						enter, leave),
		cmocka_unit_test_setup_teardown(an_exclusive_commit_replaces_nothing, enter, leave),
		cmocka_unit_test_setup_teardown(a_leftover_with_the_fixed_name_is_overwritten,
						enter, leave),
		cmocka_unit_test_setup_teardown(a_symbolic_link_is_replaced, enter, leave),
		cmocka_unit_test(no_errno_gets_a_code_that_describes_the_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
