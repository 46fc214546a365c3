/* SPDX-License-Identifier: BSD-2-Clause */
/* The requests of a mirror's other site. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ops/mirror/request.h"

static const struct xbd_uuid mirror = {.b = {7}};

/* Parses a valid request in which `value` has replaced the member `key`. */
static int parse_with(const char *key, json_t *value)
{
	struct mirror_request r = {.verb = VERB_DROP, .state = mirror_request_state(&mirror, "a")};
	json_t *o = mirror_request_encode(&r);
	char line[MIRROR_LINE_MAX];

	json_object_set_new(o, key, value);
	return mirror_request_parse(line, mirror_format_line(o, line), &r);
}

static void a_malformed_member_is_refused(void **state)
{
	assert_int_equal(parse_with("unknown", json_true()), 0);
	assert_int_equal(parse_with("common", json_string("no UUID")), -EPROTO);
	assert_int_equal(parse_with("verb", json_string("erase")), -EPROTO);
	assert_int_equal(parse_with("index", json_integer(1)), -EPROTO);
	assert_int_equal(parse_with("subject", json_object()), -EPROTO);
}

static void only_a_later_version_calls_for_an_upgrade(void **state)
{
	assert_int_equal(parse_with("version", json_integer(MIRROR_VERSION + 1)), -EOPNOTSUPP);
	assert_int_equal(parse_with("version", json_null()), -EPROTO);
}

static void limits_without_a_schedule_count_as_settings(void **state)
{
	assert_int_equal(mirror_settings_digest(&(struct mirror_subject){0}), 0);
	assert_int_not_equal(mirror_settings_digest(&(struct mirror_subject){.limits.iops = 1}), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_malformed_member_is_refused),
		cmocka_unit_test(only_a_later_version_calls_for_an_upgrade),
		cmocka_unit_test(limits_without_a_schedule_count_as_settings),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
