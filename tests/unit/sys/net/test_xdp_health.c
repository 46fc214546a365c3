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

static void frames_on_their_way_are_not_lost(void **state)
{
	struct loss_watch w = {0};

	for (uint64_t i = 1; i < 100; i++)
		assert_int_equal(queue_count_lost(&w, i * 1000, i * 1000 - 64, 0), 0);
}

static void a_socket_that_loses_long_frames_is_found(void **state)
{
	struct loss_watch w = {0};
	uint64_t i = 1, lost = 0;

	for (; i < 100 && !lost; i++)
		lost = queue_count_lost(&w, i * 3, i, 0);
	assert_true(lost >= 3 && i < 10);
}

static void an_overflow_is_no_fault_and_hides_no_later_one(void **state)
{
	struct loss_watch w = {0};
	uint64_t received = 5000, lost = 0;

	assert_int_equal(queue_count_lost(&w, 9000, received, 0), 0);
	for (unsigned i = 0; i < 20; i++) {
		received += i % 2;
		assert_int_equal(queue_count_lost(&w, received + 4000, received, 4000), 0);
	}
	for (uint64_t i = 1; i < 10 && !lost; i++)
		lost = queue_count_lost(&w, received + 4000 + 3 * i, received + i, 4000);
	assert_in_range(lost, 3, 20);
}

static void a_queue_is_deaf_only_if_the_nic_drops_after_it_was_busy(void **state)
{
	struct silence_watch idle = {0}, deaf = {0}, unused = {0};
	bool is_deaf = false;

	for (uint64_t i = 0; i < 20; i++) {
		assert_false(queue_is_deaf(&idle, 1000, i < 10 ? 50 : 50 * i));
		assert_false(queue_is_deaf(&unused, 10, 50 * i));
		is_deaf |= queue_is_deaf(&deaf, 1000, 50 * i);
	}
	assert_true(is_deaf);
}

static void damage_is_blamed_on_the_port_only_if_the_socket_has_none(void **state)
{
	struct damage_watch both = {0}, rare = {0}, port = {0};
	uint64_t n[2];

	for (uint64_t i = 1; i < 100; i++) {
		assert_int_equal(damage_judge(&both, i * 100 * MS, 2 * i, i, n), DAMAGE_NONE);
		assert_int_equal(damage_judge(&rare, i * 1000 * NS_S, i, 0, n), DAMAGE_NONE);
	}
	assert_int_equal(damage_judge(&port, 100 * MS, 7, 0, n), DAMAGE_NONE);
	assert_int_equal(damage_judge(&port, 200 * MS, 30, 1, n), DAMAGE_BLAME);
	assert_true(n[0] == 23 && n[1] == 1);
	assert_int_equal(damage_judge(&port, 100 * NS_S, 30, 100, n), DAMAGE_NONE);
}

static void damage_that_continues_by_the_socket_acquits_the_port(void **state)
{
	struct damage_watch w = {0};
	uint64_t n[2];

	assert_int_equal(damage_judge(&w, NS_S, 10, 0, n), DAMAGE_BLAME);
	assert_int_equal(damage_judge(&w, 2 * NS_S, 10, 10, n), DAMAGE_ACQUIT);
	assert_int_equal(damage_judge(&w, 3 * NS_S, 1000, 10, n), DAMAGE_NONE);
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
		cmocka_unit_test(frames_on_their_way_are_not_lost),
		cmocka_unit_test(a_socket_that_loses_long_frames_is_found),
		cmocka_unit_test(an_overflow_is_no_fault_and_hides_no_later_one),
		cmocka_unit_test(a_queue_is_deaf_only_if_the_nic_drops_after_it_was_busy),
		cmocka_unit_test(damage_is_blamed_on_the_port_only_if_the_socket_has_none),
		cmocka_unit_test(damage_that_continues_by_the_socket_acquits_the_port),
	};

	return cmocka_run_group_tests_name("rung watch", tests, NULL, NULL);
}
