/* SPDX-License-Identifier: BSD-2-Clause */
/* The limits of JSON input. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sys/config/json_input.h"

static int read_stream(char *text, struct json_limit limit)
{
	FILE *f = fmemopen(text, strlen(text), "r");
	json_auto_t *o = NULL;
	int err = json_read_stream(f, limit, 0, &o);

	assert_int_equal(!err, o != NULL);
	fclose(f);
	return err;
}

static void values_count_but_the_content_of_strings_does_not(void **state)
{
	char text[] = "{\"a\": [\",[{\\\",,\", \"\\\\\", 3]}";
	json_auto_t *o = json_read_text(text, 4, 0);

	assert_non_null(o);
	assert_null(json_read_text(text, 3, 0));
	assert_int_equal(read_stream(text, (struct json_limit){strlen(text), 4}), 0);
	assert_int_equal(read_stream(text, (struct json_limit){strlen(text), 3}), -EFBIG);
	assert_int_equal(read_stream(text, (struct json_limit){strlen(text) - 1, 4}), -EFBIG);
	assert_int_equal(read_stream(text + 1, (struct json_limit){100, 100}), -EINVAL);
}

static void only_an_input_with_the_mark_may_be_large(void **state)
{
	const struct json_limit limit = {SIZE_MAX, 10, "mark"};
	static char text[2 * JSON_SMALL_BYTES];

	snprintf(text, sizeof(text), "[\"mark%*s\"]", (int)JSON_SMALL_BYTES, "");
	assert_int_equal(read_stream(text, limit), 0);
	text[2] = 'd';
	assert_int_equal(read_stream(text, limit), -EFBIG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_count_but_the_content_of_strings_does_not),
		cmocka_unit_test(only_an_input_with_the_mark_may_be_large),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
