/* SPDX-License-Identifier: BSD-2-Clause */
/* Stores whose leases are shorter than the owner's setting cost packets, and no time. */
#include "world.h"

static void open_with(struct world *w, uint32_t lease_ms)
{
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].lease_ms = lease_ms;
	co_open(w->co, w->now);
	world_step(w);
	world_do(w, CO_WRITE, 0, BLOCK, 7);
}

static void a_read_does_not_wait_for_the_regular_renewal(void **state)
{
	struct world *w = *state;

	open_with(w, XBD_LEASE_MIN_MS);
	for (unsigned i = 0; i < 20; i++) {
		world_run(w, 67 * MS);
		assert_true(world_is(world_do(w, CO_READ, 0, BLOCK, 0), 7));
	}
	assert_int_equal(w->notes[CO_EVENT_SUSPENDED], 0);
}

static void a_read_ends_though_the_round_trip_is_longer_than_a_lease(void **state)
{
	struct world *w = *state;
	struct want *q;

	open_with(w, XBD_LEASE_MIN_MS);
	for (unsigned i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_LEASE);
	world_run(w, 60 * MS);
	for (unsigned i = 0; i < NODES; i++)
		while (world_kept(w, i, XBD_T_LEASE))
			world_drop(world_take(w, i, XBD_T_LEASE));
	q = world_submit(w, CO_READ, 0, BLOCK, 0);
	world_run(w, 90 * MS);
	assert_false(q->done);
	for (unsigned i = 0; i < NODES; i++)
		world_answer(w, world_take(w, i, XBD_T_LEASE));
	world_step(w);
	assert_true(q->done && world_is(q, 7));
}

static void an_idle_owner_keeps_short_leases_running(void **state)
{
	struct world *w = *state;
	unsigned before;

	open_with(w, 60);
	before = w->store[0].got[XBD_T_LEASE];
	world_run(w, 1000 * MS);
	assert_in_range(w->store[0].got[XBD_T_LEASE] - before, 49, 51);
}

static void a_suspension_counts_no_store_that_gives_no_lease(void **state)
{
	struct world *w = *state;

	open_with(w, 600);
	for (unsigned i = 1; i < NODES; i++)
		world_hold(w, i, XBD_T_LEASE);
	for (unsigned i = 0; i < 7 && !w->notes[CO_EVENT_SUSPENDED]; i++) {
		world_do(w, CO_WRITE, 0, BLOCK, 7);
		world_run(w, 100 * MS);
	}
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 0);
	assert_int_equal(w->notes[CO_EVENT_SUSPENDED], 1);
	assert_int_equal(w->note_arg[CO_EVENT_SUSPENDED], 1);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_read_does_not_wait_for_the_regular_renewal),
		TEST(a_read_ends_though_the_round_trip_is_longer_than_a_lease),
		TEST(an_idle_owner_keeps_short_leases_running),
		TEST(a_suspension_counts_no_store_that_gives_no_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
