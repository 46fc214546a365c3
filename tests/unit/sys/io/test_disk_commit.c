/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sys/io/disk_commit.h"

/* Returns how many of the commits had only writes with RWF_DSYNC. */
static unsigned commit(struct commit_choice *c, unsigned commits, unsigned writes, uint64_t sync_ns,
		       uint64_t flush_ns)
{
	unsigned synced = 0;

	while (commits--) {
		bool are_all = true;

		for (unsigned i = 0; i < writes; i++)
			are_all &= commit_begin_write(c);
		if (commit_begin_flush(c, are_all))
			commit_add_sample(c, are_all ? sync_ns : flush_ns);
		synced += are_all;
	}
	return synced;
}

static void the_faster_way_wins_and_the_other_is_tried_rarely(void **state)
{
	const unsigned all = COMMIT_ROUND * COMMIT_ROUNDS;
	struct commit_choice c = {0};

	assert_int_equal(commit(&c, all, 2, 70, 100), all - COMMIT_ROUND);
	assert_int_equal(commit(&c, all, 2, 70, 100), all - COMMIT_ROUND);
	assert_int_equal(commit(&c, all, 2, 200, 100), COMMIT_ROUND);
	assert_int_equal(commit(&c, all, 2, 98, 100), COMMIT_ROUND);
}

static void large_commits_share_a_flush(void **state)
{
	struct commit_choice c = {.prefers_sync = true};

	assert_int_equal(commit(&c, 1, COMMIT_SMALL_WRITES + 1, 1, 1), 0);
	assert_false(commit_begin_write(&c));
	assert_false(commit_begin_flush(&c, false));
	assert_int_equal(commit(&c, 1, COMMIT_SMALL_WRITES, 1, 1), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_faster_way_wins_and_the_other_is_tried_rarely),
		cmocka_unit_test(large_commits_share_a_flush),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
