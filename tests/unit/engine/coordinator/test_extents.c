/* SPDX-License-Identifier: BSD-2-Clause */
/* Which blocks hold data: block by block, and in runs at a cost that follows the data. */
#include "world.h"

#define REGION (XBD_REGION_BLOCKS * BLOCK)
#define HOLE   (CO_MAP_ZERO | CO_MAP_HOLE)

static void hold_all(struct world *w, uint8_t type)
{
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, type);
}

static void let_all(struct world *w, uint8_t type)
{
	for (uint32_t i = 0; i < NODES; i++)
		world_let(w, i, type);
}

static unsigned questions(const struct world *w, uint8_t type)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < NODES; i++)
		n += w->store[i].got[type];
	return n;
}

/* The run at `i`: so many regions in this state. */
static void is_run(const struct want *q, unsigned i, uint32_t regions, uint32_t state)
{
	const struct co_run *run = (const struct co_run *)q->r.buf;

	assert_int_equal(run[i].blocks, regions * XBD_REGION_BLOCKS);
	assert_int_equal(run[i].state, state);
}

/* 64 blocks with data. */
static void fill(struct world *w, uint32_t region)
{
	world_do(w, CO_WRITE, region * REGION, REGION / 2, 1);
	world_do(w, CO_WRITE, region * REGION + REGION / 2, REGION / 2, 1);
}

static void the_map_tells_holes_from_data(void **state)
{
	struct world *w = *state;
	struct want *q;

	world_do(w, CO_WRITE, 32 * BLOCK, BLOCK, 1);
	world_do(w, CO_WRITE, 34 * BLOCK, BLOCK, 1);
	world_do(w, CO_TRIM, 34 * BLOCK, BLOCK, 0);
	q = world_do(w, CO_MAP, 32 * BLOCK, 4 * BLOCK, 0);
	assert_int_equal(q->r.buf[0], 0);
	assert_int_equal(q->r.buf[1], CO_MAP_ZERO | CO_MAP_HOLE);
	assert_int_equal(q->r.buf[2], CO_MAP_ZERO | CO_MAP_HOLE);
	hold_all(w, XBD_T_WRITE);
	world_submit(w, CO_WRITE, 35 * BLOCK, BLOCK, 1);
	q = world_submit(w, CO_MAP, 32 * BLOCK, 4 * BLOCK, 0);
	assert_false(q->done); /* waits like a read */
	let_all(w, XBD_T_WRITE);
	assert_true(q->done);
	assert_int_equal(q->r.buf[3], 0);
}

static void an_empty_volume_costs_one_question(void **state)
{
	struct world *w = *state;
	unsigned before = questions(w, XBD_T_REGIONS);
	struct want *q = world_do(w, CO_EXTENTS, 0, BLOCKS * BLOCK, 0);

	is_run(q, 0, BLOCKS / XBD_REGION_BLOCKS, HOLE);
	is_run(q, 1, 0, ((const struct co_run *)q->r.buf)[1].state);
	assert_int_equal(questions(w, XBD_T_REGIONS), before + 1);
	assert_int_equal(questions(w, XBD_T_LIST), 0);
	q = world_do(w, CO_EXTENTS, 5 * BLOCK, 3 * BLOCK, 0);
	assert_int_equal(((const struct co_run *)q->r.buf)->blocks, 3);
}

static void runs_tell_full_regions_from_others(void **state)
{
	struct world *w = *state;
	struct want *q;

	fill(w, 3);
	fill(w, 4);
	world_do(w, CO_WRITE, 9 * REGION, BLOCK, 1);
	fill(w, 20);
	world_do(w, CO_TRIM, 20 * REGION, REGION, 0);
	world_do(w, CO_ZERO, 100 * REGION, 7 * REGION, 0);
	q = world_do(w, CO_EXTENTS, 0, BLOCKS * BLOCK, 0);
	is_run(q, 0, 3, HOLE);
	is_run(q, 1, 2, 0);
	is_run(q, 2, 4, HOLE);
	is_run(q, 3, 1, CO_MAP_ASK);
	is_run(q, 4, BLOCKS / XBD_REGION_BLOCKS - 10, HOLE);
	is_run(q, 5, 0, ((const struct co_run *)q->r.buf)[5].state);
}

/* Each store in turn lacks what the two others have. */
static void what_a_store_lacks_is_not_told_wrong(void **state)
{
	struct world *w = *state;
	struct want *q;

	for (uint32_t late = 0; late < NODES; late++) {
		fill(w, 10 + late);
		world_run(w, 5 * MS);
		world_hold(w, late, XBD_T_WRITE);
		world_do(w, CO_WRITE, late * REGION, BLOCK, 1);
		world_do(w, CO_TRIM, (10 + late) * REGION, REGION, 0);
		for (unsigned i = 0; i < 10; i++) {
			q = world_do(w, CO_EXTENTS, late * REGION, REGION, 0);
			is_run(q, 0, 1, CO_MAP_ASK);
			q = world_do(w, CO_EXTENTS, (10 + late) * REGION, REGION, 0);
			is_run(q, 0, 1, HOLE);
		}
		world_let(w, late, XBD_T_WRITE);
		world_run(w, 5 * MS);
	}
}

static void zeroes_that_are_not_complete_are_waited_for(void **state)
{
	struct world *w = *state;
	struct want *q;

	fill(w, 2);
	world_hold(w, 0, XBD_T_WRITE);
	world_hold(w, 1, XBD_T_WRITE);
	world_submit(w, CO_TRIM, 2 * REGION, 2 * REGION, 0);
	q = world_do(w, CO_EXTENTS, 0, 8 * REGION, 0);
	is_run(q, 0, 2, HOLE); /* and no word about the rest */
	is_run(q, 1, 0, ((const struct co_run *)q->r.buf)[1].state);
	q = world_submit(w, CO_EXTENTS, 2 * REGION, 6 * REGION, 0);
	assert_false(q->done);
	let_all(w, XBD_T_WRITE);
	assert_true(q->done);
	is_run(q, 0, 6, HOLE);
}

/* 300 regions with data: more than one answer holds. */
static void a_long_answer_ends_early(void **state)
{
	struct world *w = *state;
	struct want *q;
	uint32_t told = 0;

	for (uint32_t r = 0; r < 600; r += 2)
		world_do(w, CO_WRITE, r * REGION, BLOCK, 1);
	q = world_do(w, CO_EXTENTS, 0, BLOCKS * BLOCK, 0);
	for (const struct co_run *run = (const struct co_run *)q->r.buf;
	     run < (const struct co_run *)q->r.buf + CO_RUNS && run->blocks; run++) {
		assert_int_equal(run->state, told / XBD_REGION_BLOCKS % 2 ? HOLE : CO_MAP_ASK);
		told += run->blocks;
	}
	assert_int_equal(told, 511 * XBD_REGION_BLOCKS);
}

static void a_block_of_a_damaged_table_is_no_hole(void **state)
{
	struct world *w = *state;

	for (uint32_t i = 0; i < NODES; i++)
		w->store[i].block[5].flags = XBD_F_BAD;
	assert_memory_equal(world_do(w, CO_MAP, 4 * BLOCK, 2 * BLOCK, 0)->r.buf, "\3\0", 2);
}

static unsigned count_questions(struct world *w)
{
	unsigned before = questions(w, XBD_T_LIST) + questions(w, XBD_T_REGIONS);

	is_run(world_do(w, CO_EXTENTS, 3 * REGION, 2 * REGION, 0), 0, 1, CO_MAP_ASK);
	is_run(world_do(w, CO_EXTENTS, 4 * REGION, 9 * REGION, 0), 0, 9, HOLE);
	assert_int_equal(world_do(w, CO_MAP, 3 * REGION, BLOCK, 0)->r.buf[0], 0);
	assert_int_equal(world_do(w, CO_MAP, 4 * REGION - BLOCK, BLOCK, 0)->r.buf[0], HOLE);
	return questions(w, XBD_T_LIST) + questions(w, XBD_T_REGIONS) - before;
}

static void replies_are_kept_while_nothing_is_written(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, 3 * REGION, BLOCK, 1);
	assert_int_equal(count_questions(w), 2);
	assert_int_equal(count_questions(w), 0);
	hold_all(w, XBD_T_WRITE);
	world_submit(w, CO_WRITE, 0, BLOCK, 1);
	assert_int_equal(count_questions(w), 4);
	let_all(w, XBD_T_WRITE);
	world_step(w);
	assert_int_equal(count_questions(w), 2);
	for (uint32_t i = 0; i < NODES; i++)
		w->store[i].silent = true;
	world_run(w, 2000 * MS);
	assert_false(world_submit(w, CO_MAP, 3 * REGION, BLOCK, 0)->done); /* without a lease */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_map_tells_holes_from_data),
		TEST(an_empty_volume_costs_one_question),
		TEST(runs_tell_full_regions_from_others),
		TEST(what_a_store_lacks_is_not_told_wrong),
		TEST(zeroes_that_are_not_complete_are_waited_for),
		TEST(a_long_answer_ends_early),
		TEST(a_block_of_a_damaged_table_is_no_hole),
		TEST(replies_are_kept_while_nothing_is_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
