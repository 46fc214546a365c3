/* SPDX-License-Identifier: BSD-2-Clause */
/* How the stores of a machine divide the receive queues of an interface. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "sys/net/af_xdp/queue_share.h"

static struct xbd_store stores[XBD_STORES_MAX];

static void reset(void)
{
	memset(stores, 0, sizeof(stores));
}

static void add(uint32_t number, uint16_t port, uint64_t wanted)
{
	stores[number].at.port = htons(port);
	stores[number].wanted = wanted;
}

static void a_store_alone_has_all_queues(void **state)
{
	reset();
	add(5, 7117, 0);
	assert_int_equal(queue_share(stores, 5, 1), 1);
	assert_int_equal(queue_share(stores, 5, 16), 0xffff);
	assert_int_equal(queue_share(stores, 5, 64), UINT64_MAX);
	assert_int_equal(queue_share(stores, 5, 200), UINT64_MAX);
}

/* Every queue has one store, and nobody has two more than another. */
static void expect_fair(uint32_t n, uint32_t queues)
{
	uint64_t all = 0;

	for (uint32_t i = 0; i < n; i++) {
		uint64_t share = queue_share(stores, i, queues);
		uint32_t count = (uint32_t)__builtin_popcountll(share);

		assert_int_equal(share & all, 0);
		assert_in_range(count, queues / n, queues / n + 1);
		all |= share;
	}
	assert_int_equal(all, (1ull << queues) - 1);
}

static void shares_are_fair_and_complete(void **state)
{
	reset();
	for (uint32_t n = 1; n <= 12; n++) {
		add(n - 1, (uint16_t)(8000 - n), 0);
		for (uint32_t queues = 1; queues < 40; queues++)
			expect_fair(n, queues);
	}
}

/* Which number a store has depends on who started first; its port does not. */
static void the_order_of_starting_does_not_matter(void **state)
{
	uint64_t first, second;

	reset();
	add(0, 7117, 0);
	add(1, 7118, 0);
	first = queue_share(stores, 0, 3);
	second = queue_share(stores, 1, 3);
	reset();
	add(0, 7118, 0);
	add(1, 7117, 0);
	assert_int_equal(queue_share(stores, 1, 3), first);
	assert_int_equal(queue_share(stores, 0, 3), second);
	reset(); /* one port at two addresses */
	add(0, 7117, 0);
	add(1, 7117, 0);
	stores[0].at.a.b[15] = 1;
	assert_int_equal(queue_share(stores, 0, 2) ^ queue_share(stores, 1, 2), 3);
}

static void a_store_gets_the_queues_it_was_told_to_take(void **state)
{
	reset();
	add(0, 7117, 0);
	add(1, 7118, 0x6);
	add(2, 7119, 0x4); /* a mistake: the lower port has it */
	add(3, 7120, 1ull << 40);
	assert_int_equal(queue_share(stores, 0, 4), 0x9);
	assert_int_equal(queue_share(stores, 1, 4), 0x6);
	assert_int_equal(queue_share(stores, 2, 4), 0);
	assert_int_equal(queue_share(stores, 3, 4), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_store_alone_has_all_queues),
		cmocka_unit_test(shares_are_fair_and_complete),
		cmocka_unit_test(the_order_of_starting_does_not_matter),
		cmocka_unit_test(a_store_gets_the_queues_it_was_told_to_take),
	};

	return cmocka_run_group_tests_name("queue-share", tests, NULL, NULL);
}
