/* SPDX-License-Identifier: BSD-2-Clause */
/* A volume that grows while it is served, and a catalogue that has missed that. */
#include <errno.h>

#include "world.h"

#define SIZE ((uint64_t)BLOCKS * BLOCK)

static void open_with(struct world *w, uint32_t blocks)
{
	w->shard.blocks = w->shard.rec.used = blocks;
	w->cfg.size = (uint64_t)blocks * BLOCK;
	w->cfg.shards_spare = 1;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 10 * MS);
}

static void the_last_shard_grows_in_a_new_epoch(void **state)
{
	struct world *w = *state;
	struct co_shard_config whole;
	struct want *write;

	open_with(w, 100);
	whole = w->shard;
	whole.blocks = whole.rec.used = BLOCKS;
	for (unsigned i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
	write = world_submit(w, CO_WRITE, 0, BLOCK, 1);
	world_step(w);
	assert_int_equal(co_grow(w->co, w->now, SIZE, &whole, 1), -EINPROGRESS);
	assert_int_equal(co_grow(w->co, w->now, SIZE, &whole, 1), -EINPROGRESS);
	for (unsigned i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_WRITE);
	world_run(w, 10 * MS);
	assert_int_equal(co_grow(w->co, w->now, SIZE, &whole, 1), 0);
	assert_int_equal(w->store[0].st.rec.used, BLOCKS);
	assert_true(write->done && !write->r.res);
	world_do(w, CO_WRITE, SIZE - BLOCK, BLOCK, 2);
	assert_true(world_is(world_do(w, CO_READ, SIZE - BLOCK, BLOCK, 0), 2));
	assert_true(world_is(world_do(w, CO_READ, 0, BLOCK, 0), 1));
}

static void an_owner_that_was_replaced_opens_no_new_shard(void **state)
{
	struct world *w = *state;
	struct co_shard_config two[2];
	struct co_shard_status s;

	open_with(w, BLOCKS);
	two[0] = two[1] = w->shard;
	two[0].rec.marks = XBD_MARK_MORE;
	two[1].id = SHARD + 1;
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].st.prom += 5;
	assert_int_equal(co_grow(w->co, w->now, 2 * SIZE, two, 2), -EINPROGRESS);
	assert_int_equal(co_grow(w->co, w->now, 2 * SIZE, two, 2), -EINPROGRESS);
	world_run(w, 10 * MS);
	assert_int_equal(co_grow(w->co, w->now, 2 * SIZE, two, 2), -XBD_EFENCED);
	assert_false(co_shard_status(w->co, 1, &s));
}

static void a_volume_is_not_opened_smaller_than_it_was(void **state)
{
	struct world *w = *state;

	open_with(w, 200);
	assert_true(co_is_serving(w->co));
	assert_false(co_is_outdated(w->co));
	open_with(w, 100);
	world_run(w, 1000 * MS);
	assert_false(co_is_serving(w->co));
	assert_true(co_is_outdated(w->co));
	assert_int_equal(w->store[0].st.rec.used, 200);
}

static void a_member_without_a_node_is_noticed(void **state)
{
	struct world *w = *state;

	w->shard.node[2] = XBD_SLOT_NONE;
	open_with(w, BLOCKS);
	world_run(w, 1000 * MS);
	assert_true(co_is_outdated(w->co));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_last_shard_grows_in_a_new_epoch),
		TEST(an_owner_that_was_replaced_opens_no_new_shard),
		TEST(a_volume_is_not_opened_smaller_than_it_was),
		TEST(a_member_without_a_node_is_noticed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
