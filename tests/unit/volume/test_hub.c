/* SPDX-License-Identifier: BSD-2-Clause */
/* Replies reach their volume by the shard's number alone, which restored metadata can give twice.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "volume/private.h"

static void a_shard_number_belongs_to_one_volume(void **state)
{
	static struct volume *by_shard[XBD_SHARDS_MAX], first, second;
	static struct hub_lane lane = {.by_shard = by_shard};
	const struct co_shard_config shards[] = {{.id = 7}, {.id = 8}, {.id = 9}};

	first.member.lane = second.member.lane = &lane;
	assert_null(hub_claim_shards(&first, shards + 1, 1));
	assert_non_null(hub_claim_shards(&second, shards, 2));
	assert_null(by_shard[7]);
	assert_ptr_equal(by_shard[8], &first);
	assert_null(hub_claim_shards(&first, shards + 1, 2)); /* it grows */
	assert_ptr_equal(by_shard[9], &first);
	assert_non_null(hub_claim_shards(&second, &(struct co_shard_config){XBD_SHARDS_MAX}, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_shard_number_belongs_to_one_volume)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
