/* SPDX-License-Identifier: BSD-2-Clause */
/* Usable space, for stores given as {free, host}. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/placement/capacity.h"

static void a_store_holds_one_replica_at_most(void **state)
{
	static const struct place_room stores[] = {{10, 0}, {100, 1}, {20, 2}, {20, 3}};
	static const uint64_t usable[] = {150, 50, 25, 10, 0};

	for (uint32_t i = 0; i < 5; i++)
		assert_int_equal(place_count_usable(stores, 4, i + 1), usable[i]);
	assert_int_equal(place_count_usable(NULL, 0, 3), 0);
}

static void stores_on_one_disk_hold_one_replica(void **state)
{
	static const struct place_room stores[] = {{30, 0, 1}, {10, 0}, {30, 0, 1}};

	assert_int_equal(place_count_usable(stores, 3, 2), 10);
	assert_int_equal(place_count_usable(stores, 3, 3), 0);
}

static void a_host_holds_one_replica_at_most(void **state)
{
	static const struct place_room stores[] = {{30, 0}, {30, 1}, {30, 0}, {30, 2}, {30, 0}};

	assert_int_equal(place_count_usable(stores, 5, 3), 30);
	assert_int_equal(place_count_usable(stores, 5, 2), 60);
}

static void a_full_host_is_not_replaced_by_a_second_disk(void **state)
{
	static const struct place_room stores[] = {{30, 0}, {30, 0}, {30, 1}, {0, 2}};

	assert_int_equal(place_count_usable(stores, 4, 3), 0);
}

static void replicas_share_hosts_if_there_are_too_few(void **state)
{
	static const struct place_room stores[] = {{30, 0}, {30, 0}, {30, 0}, {5, 1}};

	assert_int_equal(place_count_usable(stores, 3, 3), 30);
	assert_int_equal(place_count_usable(stores, 4, 3), 5);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(stores_on_one_disk_hold_one_replica),
		cmocka_unit_test(a_store_holds_one_replica_at_most),
		cmocka_unit_test(a_host_holds_one_replica_at_most),
		cmocka_unit_test(a_full_host_is_not_replaced_by_a_second_disk),
		cmocka_unit_test(replicas_share_hosts_if_there_are_too_few),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
