/* SPDX-License-Identifier: BSD-2-Clause */
/* A volume closes when its live replicas are in sync, and in bounded time if they cannot be. */
#include "world.h"

#include "engine/coordinator/closing.h"

#define TIMEOUT_NS (10 * NS_S)
#define REGION	   ((uint64_t)XBD_REGION_BLOCKS * BLOCK)

static struct co_closing closing;

static void begin(struct world *w)
{
	co_closing_begin(&closing, w->co, w->now, TIMEOUT_NS);
}

static enum co_closing_state run_for(struct world *w, uint64_t ns)
{
	for (uint64_t until = w->now + ns;; world_run(w, CO_CLOSING_POLL_NS)) {
		enum co_closing_state state = co_closing_step(&closing, w->co, w->now, false);

		if (state != CO_CLOSING_WAITS || w->now >= until)
			return state;
	}
}

static void open_and_write(struct world *w)
{
	co_open(w->co, w->now);
	world_run(w, 50 * MS);
	world_do(w, CO_WRITE, 0, BLOCK, 1);
}

/* Store 2 is marked down, misses these regions, and then responds again. */
static void miss_regions(struct world *w, unsigned n)
{
	open_and_write(w);
	w->store[2].silent = true;
	world_run(w, NS_S);
	for (unsigned i = 0; i < n; i++)
		world_do(w, CO_WRITE, i * REGION, BLOCK, 2);
	world_run(w, 15 * NS_S);
	w->store[2].silent = false;
}

static void replicas_in_sync_cause_no_wait(void **state)
{
	struct world *w = *state;

	open_and_write(w);
	world_run(w, 15 * NS_S);
	begin(w);
	assert_int_equal(co_closing_step(&closing, w->co, w->now, true), CO_CLOSING_WAITS);
	assert_int_equal(run_for(w, 0), CO_CLOSING_DONE);
}

static void expect_wait_for(struct world *w, uint8_t type)
{
	world_hold(w, 2, type);
	open_and_write(w);
	begin(w);
	assert_int_equal(run_for(w, 400 * MS), CO_CLOSING_WAITS);
	assert_int_equal(closing.nodes, 1 << 2);
	world_let(w, 2, type);
	assert_int_equal(run_for(w, NS_S), CO_CLOSING_DONE);
	assert_true(store_is(&w->store[2], 0, 1));
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
}

static void a_late_write_is_awaited(void **state)
{
	expect_wait_for(*state, XBD_T_WRITE);
}

static void a_late_promise_is_awaited(void **state)
{
	struct world *w = *state;

	w->cfg.gather_ms = 30; /* the opening gives up on it */
	world_new_co(w);
	expect_wait_for(w, XBD_T_PROMISE);
}

static void the_first_lease_is_awaited(void **state)
{
	expect_wait_for(*state, XBD_T_LEASE);
}

/* A store drops an ACCEPT that arrives while it writes the SYNC. */
static void the_record_is_awaited(void **state)
{
	expect_wait_for(*state, XBD_T_ACCEPT);
}

static void a_replica_that_has_just_returned_is_resynced(void **state)
{
	struct world *w = *state;

	miss_regions(w, 1);
	begin(w);
	assert_int_equal(run_for(w, NS_S), CO_CLOSING_DONE);
	assert_true(store_is(&w->store[2], 0, 2));
}

static void a_dead_replica_delays_the_close_for_under_a_second(void **state)
{
	struct world *w = *state;

	open_and_write(w);
	w->store[2].silent = true;
	world_do(w, CO_WRITE, 0, BLOCK, 2);
	begin(w);
	assert_int_equal(run_for(w, NS_S), CO_CLOSING_DONE);
}

static void a_lost_majority_is_not_awaited(void **state)
{
	struct world *w = *state;

	open_and_write(w);
	w->store[1].silent = w->store[2].silent = true;
	world_submit(w, CO_WRITE, 0, BLOCK, 2);
	begin(w);
	assert_int_equal(run_for(w, NS_S), CO_CLOSING_DONE);
}

static void an_opening_that_has_sent_nothing_is_not_continued(void **state)
{
	struct world *w = *state;

	co_open(w->co, w->now);
	begin(w);
	assert_int_equal(run_for(w, 0), CO_CLOSING_DONE);
	assert_int_equal(w->store[0].got[XBD_T_PROMISE], 0);
}

static void a_stalled_resync_ends_the_wait(void **state)
{
	struct world *w = *state;

	miss_regions(w, 1);
	world_hold(w, 2, XBD_T_LIST);
	world_hold(w, 2, XBD_T_REPAIR);
	begin(w);
	assert_int_equal(run_for(w, 2 * CO_CLOSING_WINDOW_NS), CO_CLOSING_STALLED);
	assert_int_equal(closing.nodes, 1 << 2);
}

/* Store 2 completes about five regions a second. Returns how long the close waited. */
static uint64_t resync_slowly(struct world *w, unsigned regions, enum co_closing_state expected)
{
	enum co_closing_state state;
	uint64_t since;

	miss_regions(w, regions);
	world_hold(w, 2, XBD_T_REPAIR);
	since = w->now;
	begin(w);
	while ((state = run_for(w, 200 * MS)) == CO_CLOSING_WAITS) {
		uint64_t lag = world_status(w).replica[2].lag_regions;

		while (world_kept(w, 2, XBD_T_REPAIR) &&
		       world_status(w).replica[2].lag_regions == lag) {
			world_answer(w, world_take(w, 2, XBD_T_REPAIR));
			world_step(w);
		}
	}
	assert_int_equal(state, expected);
	return w->now - since;
}

static void a_slow_resync_is_awaited(void **state)
{
	assert_true(resync_slowly(*state, 25, CO_CLOSING_DONE) > CO_CLOSING_WINDOW_NS);
}

static void a_resync_is_awaited_only_until_the_timeout(void **state)
{
	assert_int_equal(resync_slowly(*state, 60, CO_CLOSING_TOO_SLOW), TIMEOUT_NS);
}

static void a_resync_that_cannot_finish_in_time_is_left_early(void **state)
{
	assert_int_equal(resync_slowly(*state, 400, CO_CLOSING_TOO_SLOW), CO_CLOSING_WINDOW_NS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(replicas_in_sync_cause_no_wait),
		TEST(a_late_write_is_awaited),
		TEST(a_late_promise_is_awaited),
		TEST(the_first_lease_is_awaited),
		TEST(the_record_is_awaited),
		TEST(a_replica_that_has_just_returned_is_resynced),
		TEST(a_dead_replica_delays_the_close_for_under_a_second),
		TEST(a_lost_majority_is_not_awaited),
		TEST(an_opening_that_has_sent_nothing_is_not_continued),
		TEST(a_stalled_resync_ends_the_wait),
		TEST(a_slow_resync_is_awaited),
		TEST(a_resync_is_awaited_only_until_the_timeout),
		TEST(a_resync_that_cannot_finish_in_time_is_left_early),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
