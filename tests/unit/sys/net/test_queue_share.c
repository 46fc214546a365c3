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

static void memory_does_not_grow_with_the_queues(void **state)
{
	for (uint32_t count = 1; count <= XBD_QUEUES_MAX; count++) {
		uint64_t share = UINT64_MAX >> (64 - count);
		uint32_t sockets = (uint32_t)__builtin_popcountll(queue_choose(share, 0, NULL));

		assert_int_equal(sockets, count < QUEUES_SOCKETS ? count : QUEUES_SOCKETS);
		assert_true(sockets * queue_frames(4096, count) <= QUEUES_FULL * 4096);
		assert_true(queue_frames(256, count) == 256);
	}
	assert_int_equal(queue_frames(4096, QUEUES_FULL), 4096);
}

static void sockets_follow_the_traffic_and_stay_if_it_is_even(void **state)
{
	uint32_t packets[XBD_QUEUES_MAX] = {[40] = 1000, [50] = 900, [60] = 20, [15] = 500};
	uint64_t open = queue_choose(UINT64_MAX, 0, NULL), before;

	for (unsigned i = 0; i < 10; i++)
		open = queue_choose(UINT64_MAX, open, packets);
	assert_int_equal(open, 0x9fff | 1ull << 40 | 1ull << 50);
	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++)
		packets[q] = 1000 + 20 * q;
	before = open;
	assert_int_equal(queue_choose(UINT64_MAX, open, packets), before);
	assert_int_equal(queue_choose(0xff00, open, packets), 0xff00);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_store_alone_has_all_queues),
		cmocka_unit_test(shares_are_fair_and_complete),
		cmocka_unit_test(the_order_of_starting_does_not_matter),
		cmocka_unit_test(a_store_gets_the_queues_it_was_told_to_take),
		cmocka_unit_test(memory_does_not_grow_with_the_queues),
		cmocka_unit_test(sockets_follow_the_traffic_and_stay_if_it_is_even),
	};

	return cmocka_run_group_tests_name("queue-share", tests, NULL, NULL);
}
