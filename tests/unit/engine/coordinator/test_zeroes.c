/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes of zeroes, which stores get without a body. */
#include "engine/coordinator/state/state.h"
#include "world.h"

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)

static void open_volume(struct world *w)
{
	co_open(w->co, w->now);
	world_run(w, 1000 * MS);
	world_open_windows(w);
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
}

static void expect_write(struct world *w, uint32_t node)
{
	struct held *h = world_take(w, node, XBD_T_WRITE);

	assert_int_equal(h->s.body_len, 0);
	assert_int_equal(h->s.flags & ~XBD_F_RETRY, XBD_F_ZERO);
	assert_int_equal(h->s.commit, XBD_WRITE_ALLOCATES);
	world_answer(w, h);
	world_step(w);
}

static void zeroes_travel_without_a_body(void **state)
{
	struct world *w = *state;
	struct want *q;

	open_volume(w);
	q = world_submit(w, CO_WRITE, 0, CO_CHUNK, 0);
	assert_int_equal(w->co->path[0].writes.in_flight, 0);
	expect_write(w, 0);
	world_drop(world_take(w, 1, XBD_T_WRITE));
	world_drop(world_take(w, 2, XBD_T_WRITE));
	world_run(w, 50 * MS);
	assert_false(q->done);
	expect_write(w, 1);
	assert_true(q->done && !q->r.res);
	world_let(w, 2, XBD_T_WRITE);
}

static void a_store_that_returns_gets_no_body_either(void **state)
{
	struct world *w = *state;
	struct want *q;

	open_volume(w);
	w->store[2].silent = true;
	world_run(w, 1000 * MS);
	q = world_submit(w, CO_WRITE, 0, BLOCK, 0);
	expect_write(w, 0);
	w->store[2].silent = false;
	world_run(w, 300 * MS);
	assert_false(q->done);
	expect_write(w, 2);
	assert_true(q->done && !q->r.res);
	world_let(w, 1, XBD_T_WRITE);
}

static void zeroes_wait_for_the_buffers_of_a_store_and_pass_it(void **state)
{
	struct world *w = *state;

	open_volume(w);
	world_let(w, 0, XBD_T_WRITE);
	world_let(w, 1, XBD_T_WRITE);
	w->co->shards[0].replica[2].flow.room = 4 * CO_CHUNK;
	for (uint64_t i = 0; i < 10; i++)
		world_do(w, CO_WRITE, i * CO_CHUNK, CO_CHUNK, 0);
	assert_int_equal(world_kept(w, 2, XBD_T_WRITE), 4);
	world_let(w, 2, XBD_T_WRITE);
	assert_int_equal(w->store[2].got[XBD_T_WRITE], 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(zeroes_travel_without_a_body),
		TEST(a_store_that_returns_gets_no_body_either),
		TEST(zeroes_wait_for_the_buffers_of_a_store_and_pass_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
