/* SPDX-License-Identifier: BSD-2-Clause */
/* When a way by AF_XDP counts as broken, and when it is tried again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sys/net/af_xdp/xdp_health.h"

#define MS 1000000ull

static void a_queue_that_delivers_is_not_stuck(void **state)
{
	struct queue_watch w = {0};

	for (uint64_t i = 1; i < 100; i++)
		assert_false(queue_is_stuck(&w, i * 100 * MS, i * 10, i * 9));
}

static void an_idle_queue_is_not_stuck(void **state)
{
	struct queue_watch w = {0};

	for (uint64_t i = 1; i < 100; i++)
		assert_false(queue_is_stuck(&w, i * 100 * MS, 7, 5));
}

static void a_queue_that_swallows_leases_is_stuck_at_once(void **state)
{
	struct queue_watch w = {0};
	uint64_t i = 1;

	while (!queue_is_stuck(&w, i * 100 * MS, 50 + i, 50) && i < 10)
		i++;
	assert_int_equal(i, 4);
}

/* The first look after a pause comes before the process has read what waits for it. */
static void a_process_that_was_asleep_has_no_stuck_queue(void **state)
{
	struct queue_watch w = {0};

	assert_false(queue_is_stuck(&w, 1000 * MS, 10, 10));
	assert_false(queue_is_stuck(&w, 9000 * MS, 500, 10));
	assert_false(queue_is_stuck(&w, 9001 * MS, 500, 500));
}

static void a_counter_that_goes_back_is_not_a_stuck_queue(void **state)
{
	struct queue_watch w = {0};

	assert_false(queue_is_stuck(&w, 100 * MS, 15, 10));
	for (uint64_t i = 2; i < 10; i++)
		assert_false(queue_is_stuck(&w, i * 100 * MS, 11, 10));
}

static void a_driver_that_hides_packets_is_noticed(void **state)
{
	struct port_watch w = {0};
	uint64_t i = 1;

	while (!port_is_blind(&w, i * 100 * MS, 3, i * 20, i * 15) && i < 20)
		i++;
	assert_int_equal(i, 5);
}

/* Packets of the same machine come by the loopback interface: no driver could show them. */
static void packets_from_elsewhere_blame_no_driver(void **state)
{
	struct port_watch w = {0};

	for (uint64_t i = 1; i < 100; i++)
		assert_false(port_is_blind(&w, i * 100 * MS, 3, 8, i * 1000));
}

static void a_driver_that_starts_to_count_anew_is_no_fault(void **state)
{
	struct port_watch w = {0};

	assert_false(port_is_blind(&w, 100 * MS, 3, 1000000, 0));
	assert_false(port_is_blind(&w, 900 * MS, 3, 5, 1000));
	assert_false(port_is_blind(&w, 1000 * MS, 3, 6, 1001));
}

static void pauses_grow_until_a_way_has_held(void **state)
{
	struct level_retry r = {0};
	uint64_t now = 1000 * MS;

	level_failed(&r, now, now);
	assert_int_equal(r.at_ns, now + LEVEL_PAUSE_MIN_NS);
	for (int i = 0; i < 20; i++) {
		now = r.at_ns;
		level_failed(&r, now + 500 * MS, now);
	}
	assert_int_equal(r.pause_ns, LEVEL_PAUSE_MAX_NS);
	now = r.at_ns;
	level_failed(&r, now + 3 * LEVEL_PAUSE_MAX_NS, now);
	assert_int_equal(r.pause_ns, LEVEL_PAUSE_MIN_NS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_queue_that_delivers_is_not_stuck),
		cmocka_unit_test(an_idle_queue_is_not_stuck),
		cmocka_unit_test(a_queue_that_swallows_leases_is_stuck_at_once),
		cmocka_unit_test(a_process_that_was_asleep_has_no_stuck_queue),
		cmocka_unit_test(a_counter_that_goes_back_is_not_a_stuck_queue),
		cmocka_unit_test(a_driver_that_hides_packets_is_noticed),
		cmocka_unit_test(packets_from_elsewhere_blame_no_driver),
		cmocka_unit_test(a_driver_that_starts_to_count_anew_is_no_fault),
		cmocka_unit_test(pauses_grow_until_a_way_has_held),
	};

	return cmocka_run_group_tests_name("rung watch", tests, NULL, NULL);
}
