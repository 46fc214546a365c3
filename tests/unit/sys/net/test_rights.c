/* SPDX-License-Identifier: BSD-2-Clause */
/* What is said when the kernel refuses a program: the right that is missing, or the verifier's
 * word. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sys/net/attach/rights.h"

static void expect_missing(uint64_t have, const char *names)
{
	char text[128];

	rights_text(rights_lacking(RIGHTS_BPF, have), text, sizeof(text));
	assert_string_equal(text, names);
}

static void only_what_is_missing_is_named(void **state)
{
	expect_missing(RIGHTS_BPF, "");
	expect_missing(0, "CAP_BPF, CAP_NET_ADMIN and CAP_PERFMON");
	expect_missing(RIGHT(CAP_BPF), "CAP_NET_ADMIN and CAP_PERFMON");
	expect_missing(RIGHT(CAP_BPF) | RIGHT(CAP_NET_ADMIN), "CAP_PERFMON");
	expect_missing(RIGHT(CAP_SYS_ADMIN), "CAP_NET_ADMIN");
}

static void expect_verdict(const char *log, const char *want)
{
	char line[40];

	verifier_verdict(log, line, sizeof(line));
	assert_string_equal(line, want);
}

static void the_line_before_the_totals_decides(void **state)
{
	expect_verdict("prog 'x': -- BEGIN PROG LOAD LOG --\n"
		       "1: (85) call bpf_xdp_load_bytes#189\n"
		       "invalid access to map value\n"
		       "R3 min value is outside\n"
		       "processed 1057 insns (limit 1000000)\n"
		       "-- END PROG LOAD LOG --\n",
		       "R3 min value is outside");
	expect_verdict("BPF program is too large\n-- END PROG LOAD LOG --\n",
		       "BPF program is too large");
	expect_verdict("a line that is longer than the room that there is for it\nprocessed 1",
		       "a line that is longer than the room tha");
	expect_verdict("", "");
	expect_verdict("cut off in the middle", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_what_is_missing_is_named),
		cmocka_unit_test(the_line_before_the_totals_decides),
	};

	return cmocka_run_group_tests_name("rights", tests, NULL, NULL);
}
