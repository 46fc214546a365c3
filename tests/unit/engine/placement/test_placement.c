/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "engine/placement/placement.h"

static void test_shards(void **state)
{
	const uint64_t gib = 1ull << 30;
	uint32_t n = 0;

	assert_int_equal(place_count_shards(4096, XBD_SHARD_BLOCKS_MAX, &n), 0);
	assert_int_equal(n, 1);
	assert_int_equal(place_count_shards(64 * gib, XBD_SHARD_BLOCKS_MAX, &n), 0);
	assert_int_equal(n, 1);
	assert_int_equal(place_count_shards(64 * gib + 4096, XBD_SHARD_BLOCKS_MAX, &n), 0);
	assert_int_equal(n, 2);
	assert_int_equal(place_count_shards(gib, XBD_RANGE_BLOCKS, &n), 0);
	assert_int_equal(n, 8);
	n = 77;
	assert_int_equal(place_count_shards(0, XBD_SHARD_BLOCKS_MAX, &n), -EINVAL);
	assert_int_equal(place_count_shards(4097, XBD_SHARD_BLOCKS_MAX, &n), -EINVAL);
	assert_int_equal(place_count_shards(gib, 0, &n), -EINVAL);
	assert_int_equal(place_count_shards(gib, XBD_RANGE_BLOCKS + 1, &n), -EINVAL);
	assert_int_equal(place_count_shards(gib, 2 * XBD_SHARD_BLOCKS_MAX, &n), -EINVAL);
	assert_int_equal(place_count_shards(65537ull << 36, XBD_SHARD_BLOCKS_MAX, &n), -E2BIG);
	assert_int_equal(n, 77);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_shards),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
