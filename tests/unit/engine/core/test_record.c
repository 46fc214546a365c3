/* SPDX-License-Identifier: BSD-2-Clause */
/* The order of membership records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/core/record.h"

static void the_generation_counts_before_the_ballot(void **state)
{
	const struct xbd_record before = {.gen = UINT64_MAX, .bal = 9},
				after = {.gen = 0, .bal = 3};

	assert_true(rec_is_newer(&after, &before));
	assert_false(rec_is_newer(&before, &after));
	assert_false(rec_is_newer(&after, &after));
}

static void a_blank_shard_has_no_newer_record(void **state)
{
	const struct xbd_record served = {.gen = 7, .bal = 2}, blank = {.gen = 8, .bal = 1};

	assert_true(rec_is_newer(&served, &blank));
	assert_false(rec_is_newer(&blank, &served));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_generation_counts_before_the_ballot),
		cmocka_unit_test(a_blank_shard_has_no_newer_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
