/* SPDX-License-Identifier: BSD-2-Clause */
/* Directories that a fresh machine does not have yet. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/config/config.h"
#include "sys/config/paths.h"

static char top[] = "/tmp/xbd-paths-XXXXXX";

static void missing_parents_are_made(void **state)
{
	char path[128];
	struct stat st;

	snprintf(path, sizeof(path), "%s/lib/xbd/meta", top);
	assert_int_equal(path_make_dir(path), 0);
	assert_int_equal(path_make_dir(path), 0);
	assert_int_equal(stat(path, &st), 0);
	assert_true(S_ISDIR(st.st_mode));
	snprintf(path, sizeof(path), "%s/etc/key", top);
	assert_int_equal(path_make_dir_of(path), 0);
	assert_int_equal(stat(path, &st), -1);
	snprintf(path, sizeof(path), "%s/etc", top);
	assert_int_equal(stat(path, &st), 0);
}

static void a_file_in_the_way_is_an_error(void **state)
{
	char path[128];
	FILE *f;

	snprintf(path, sizeof(path), "%s/file", top);
	f = fopen(path, "w");
	assert_non_null(f);
	fclose(f);
	assert_int_equal(path_make_dir(path), -EEXIST);
	snprintf(path, sizeof(path), "%s/file/below", top);
	assert_int_equal(path_make_dir(path), -EEXIST);
}

static void a_plain_name_has_no_parents(void **state)
{
	char longest[CONF_PATH_MAX + 16];

	assert_int_equal(path_make_dir_of("key"), 0);
	assert_int_equal(path_make_dir_of("/key"), 0);
	for (size_t i = 0; i < sizeof(longest) - 1; i++)
		longest[i] = '/';
	longest[sizeof(longest) - 1] = 0;
	assert_int_equal(path_make_dir(longest), -ENAMETOOLONG);
}

static int set_up(void **state)
{
	return mkdtemp(top) ? 0 : -1;
}

static int tear_down(void **state)
{
	static const char *const made[] = {"lib/xbd/meta", "lib/xbd", "lib", "etc"};
	char path[128];

	for (unsigned i = 0; i < sizeof(made) / sizeof(made[0]); i++) {
		snprintf(path, sizeof(path), "%s/%s", top, made[i]);
		rmdir(path);
	}
	snprintf(path, sizeof(path), "%s/file", top);
	unlink(path);
	return rmdir(top);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(missing_parents_are_made),
		cmocka_unit_test(a_file_in_the_way_is_an_error),
		cmocka_unit_test(a_plain_name_has_no_parents),
	};

	return cmocka_run_group_tests_name("paths", tests, set_up, tear_down);
}
