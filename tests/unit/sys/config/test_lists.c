/* SPDX-License-Identifier: BSD-2-Clause */
/* Recipients and host names as people write them. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "sys/config/lists.h"

struct row {
	const char *text, *entries, *cause; /* NULL = it is valid */
};

static void check_rows(typeof(recipients_parse) *parse, const struct row *r)
{
	for (; r->text; r++) {
		char out[LIST_TEXT], why[400] = "";
		int err = parse(r->text, out, why, sizeof(why));

		assert_string_equal(out, r->entries);
		if (err != (r->cause ? -EINVAL : 0) || !strstr(why, r->cause ?: ""))
			fail_msg("%s: %d, \"%s\"", r->text, err, why);
	}
}

static void recipients_are_found_or_refused_with_the_cause(void **state)
{
	static const struct row rows[] = {
		{"", ""},
		{"root ops@x.org,\xc2\xa0o'hara@x.org;", "root,ops@x.org,o'hara@x.org"},
		{"Storage Team <ops@x.org>; <b@x.org>", "ops@x.org,b@x.org"},
		{"\"Doe, J.\" <j@x.org> a@x.org Ops < o@x.org >", "j@x.org,a@x.org,o@x.org"},
		{"j@x.org (Doe, J.), mailto:a@x.org, 'b', \"c\"", "j@x.org,a@x.org,b,c"},
		{"a,b,c,d,e,f,g,h,oncall", "a,b,c,d,e,f,g,h,oncall"},
		{"a@, b@x.org", "b@x.org", "\"a@\" is not a mail address"},
		{"a@x.orgb@x.org", "", "is not a mail address"},
		{"https://x.org/hook", "", "is not a mail address"},
		{"Ops <o@x.org", "o@x.org", "is not of the form"},
		{"root, Ops <>", "root", "is not of the form"},
		{"\"root", "root", "closing quote"},
		{" , ", "", "has no entry"},
		{NULL},
	};

	check_rows(recipients_parse, rows);
}

static void host_names_are_found_or_refused_with_the_cause(void **state)
{
	static const struct row rows[] = {
		{"", ""},
		{"a.org:7117; http://b.org:7117/ https://c.org/xbd/?x", "a.org,b.org,c.org"},
		{"10.0.0.1:80,[fd00::1]:7117,fd00::2,d/", "10.0.0.1,fd00::1,fd00::2,d"},
		{"*.a.org, b", "b", "pattern or range"},
		{"10.0.0.0/24", "", "pattern or range"},
		{"0.0.0.0", "", "does not mean all"},
		{"[::]:7117", "", "does not mean all"},
		{"http:", "", "put the value in quotes"},
		{"a:b", "", "is not a host name"},
		{"b\xc3\xbcro", "", "in ASCII"},
		{",", "", "has no entry"},
		{NULL},
	};

	check_rows(host_names_parse, rows);
}

static void only_whole_names_match(void **state)
{
	static const char list[] = "*, http://Host1.example.org.:7117/, FD00:0::01";

	assert_true(host_names_have(list, "host1.example.org"));
	assert_true(host_names_have(list, "fd00::1"));
	assert_false(host_names_have(list, "host1"));
	assert_false(host_names_have(list, "host1.example.org.other"));
	assert_false(host_names_have(list, "*"));
	assert_false(host_names_have("", ""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(recipients_are_found_or_refused_with_the_cause),
		cmocka_unit_test(host_names_are_found_or_refused_with_the_cause),
		cmocka_unit_test(only_whole_names_match),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
