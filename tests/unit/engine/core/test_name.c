/* SPDX-License-Identifier: BSD-2-Clause */
/* How a node tells its name: to today's versions, and to those that know 31 characters at most. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/name.h"

#define SHORT_MAX 31

/* "nnn...x" of `len` characters. */
static const char *make(char *name, size_t len, char last)
{
	memset(name, 'n', len);
	name[len - 1] = last;
	name[len] = 0;
	return name;
}

/* As versions do that know only short names. */
static bool older_has_name(const struct xbd_info *info, const char *name)
{
	return !strncmp(info->name, name, sizeof(info->name));
}

static void a_short_name_is_told_as_ever(void **state)
{
	static const struct xbd_info zero;
	struct xbd_info info = zero, want = zero;
	char name[XBD_NAME_MAX + 1];

	for (size_t len = 1; len <= SHORT_MAX; len++) {
		make(name, len, 'a');
		memcpy(want.name, name, len);
		info_set_name(&info, name);
		assert_memory_equal(&info, &want, sizeof(info));
		assert_true(info_has_name(&info, name) && older_has_name(&info, name));
		assert_false(info_has_name(&info, make(name, len, 'b')));
		assert_false(info_has_name(&info, make(name, len + 1, 'a')));
	}
}

static void long_names_that_begin_alike_are_told_apart(void **state)
{
	char name[XBD_NAME_MAX + 1];
	struct xbd_info info = {0};

	for (size_t len = SHORT_MAX + 1; len <= XBD_NAME_MAX; len++) {
		info_set_name(&info, make(name, len, 'a'));
		assert_true(info_has_name(&info, name));
		assert_false(info_has_name(&info, make(name, len, 'b')));
		for (size_t other = 1; other <= XBD_NAME_MAX; other++)
			assert_int_equal(info_has_name(&info, make(name, other, 'a')),
					 other == len);
	}
}

static void older_versions_take_a_long_name_for_none_that_they_know(void **state)
{
	char name[XBD_NAME_MAX + 1];
	struct xbd_info info = {0};

	for (size_t len = SHORT_MAX + 1; len <= XBD_NAME_MAX; len++) {
		info_set_name(&info, make(name, len, 'a'));
		for (size_t other = 0; other <= SHORT_MAX; other++) {
			memset(name, 'n', other);
			name[other] = 0;
			assert_false(older_has_name(&info, name));
			assert_false(info_has_name(&info, name));
		}
	}
}

static void people_see_that_a_name_is_longer(void **state)
{
	char name[XBD_NAME_MAX + 1], text[XBD_NAME_MAX + 1];
	struct xbd_info info = {0};

	info_set_name(&info, make(name, SHORT_MAX, 'a'));
	info_name_text(&info, text);
	assert_string_equal(text, name);
	info_set_name(&info, "ip-10-0-12-34.eu-west-1.compute.example");
	info_name_text(&info, text);
	assert_string_equal(text, "ip-10-0-12-34.eu-west-1.compute....");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_short_name_is_told_as_ever),
		cmocka_unit_test(long_names_that_begin_alike_are_told_apart),
		cmocka_unit_test(older_versions_take_a_long_name_for_none_that_they_know),
		cmocka_unit_test(people_see_that_a_name_is_longer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
