/* SPDX-License-Identifier: BSD-2-Clause */
/* TRIM and ZERO of areas that hold no data: found out by one question, and then nothing is sent. */
#include "world.h"

#define REGION	((uint64_t)XBD_REGION_BLOCKS * BLOCK)
#define REGIONS (BLOCKS / XBD_REGION_BLOCKS)

/* Messages of a type to all stores so far. */
static unsigned sent(const struct world *w, uint8_t type)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < NODES; i++)
		n += w->store[i].got[type];
	return n;
}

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

/* The blocks that the next write to each store is about. */
static void is_sent(struct world *w, uint32_t block, uint32_t count)
{
	for (uint32_t i = 0; i < NODES; i++) {
		struct held *h = world_take(w, i, XBD_T_WRITE);

		assert_int_equal(h->s.block, block);
		assert_int_equal(h->s.count, count);
		world_answer(w, h);
	}
	world_step(w);
}

/* A volume that was written before it was opened: these regions hold a block of data each. */
static void open_with_data(struct world *w, uint32_t first, uint32_t end, uint32_t step)
{
	for (uint32_t r = first; r < end; r += step)
		for (uint32_t i = 0; i < NODES; i++)
			store_put(&w->store[i], r * XBD_REGION_BLOCKS + 5, XBD_VER(1, 1), 7);
	co_open(w->co, w->now);
	world_run(w, 100 * MS);
	assert_true(co_is_serving(w->co));
}

static void an_empty_volume_is_trimmed_by_one_question(void **state)
{
	struct world *w = *state;
	unsigned asked = sent(w, XBD_T_REGIONS);

	for (unsigned k = 0; k < 5; k++) {
		world_do(w, CO_TRIM, 0, CO_RANGE, 0);
		world_do(w, CO_ZERO, CO_RANGE, CO_RANGE, 0);
		world_do(w, CO_TRIM, 3 * BLOCK, BLOCK, 0);
	}
	assert_int_equal(sent(w, XBD_T_REGIONS), asked + 1);
	assert_int_equal(sent(w, XBD_T_WRITE), 0);
	assert_int_equal(world_counters(w)->zeroes, 15);
	assert_int_equal(world_counters(w)->idle_zeroes, 15);
}

static void a_trim_is_sent_where_data_is(void **state)
{
	struct world *w = *state;
	struct want *q;

	open_with_data(w, 100, 201, 100);
	world_do(w, CO_WRITE, 104 * REGION, BLOCK, 1); /* behind a short gap */
	hold_all(w, XBD_T_WRITE);
	q = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	is_sent(w, 100 * XBD_REGION_BLOCKS, 5 * XBD_REGION_BLOCKS);
	assert_false(q->done);
	is_sent(w, 200 * XBD_REGION_BLOCKS, XBD_REGION_BLOCKS);
	assert_true(q->done);
	world_submit(w, CO_TRIM, 150 * REGION + BLOCK, 200 * REGION, 0);
	assert_int_equal(world_kept(w, 0, XBD_T_WRITE), 0); /* it is gone already */
	let_all(w, XBD_T_WRITE);
	world_do(w, CO_WRITE, 150 * REGION, BLOCK, 1);
	hold_all(w, XBD_T_WRITE);
	world_submit(w, CO_TRIM, 150 * REGION + BLOCK, 200 * REGION, 0);
	is_sent(w, 150 * XBD_REGION_BLOCKS + 1, XBD_REGION_BLOCKS - 1);
}

/* Its client may have left, and the write may be that of the next one. */
static void a_split_trim_does_not_undo_a_later_write(void **state)
{
	struct world *w = *state;
	struct want *trim, *write;

	open_with_data(w, 100, 401, 100);
	hold_all(w, XBD_T_WRITE);
	trim = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	write = world_submit(w, CO_WRITE, 400 * REGION, BLOCK, 1);
	let_all(w, XBD_T_WRITE);
	world_step(w);
	assert_true(trim->done && write->done);
	assert_true(world_is(world_do(w, CO_READ, 400 * REGION, BLOCK, 0), 1));
	assert_true(world_is(world_do(w, CO_READ, 400 * REGION + 5 * BLOCK, BLOCK, 0), 0));
}

/* 400 of the regions: an answer has room for 256. */
static void more_data_takes_more_questions(void **state)
{
	struct world *w = *state;
	unsigned asked;

	open_with_data(w, 10, 410, 1);
	asked = sent(w, XBD_T_REGIONS);
	hold_all(w, XBD_T_WRITE);
	world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	is_sent(w, 10 * XBD_REGION_BLOCKS, 400 * XBD_REGION_BLOCKS);
	assert_int_equal(sent(w, XBD_T_REGIONS), asked + 2);
}

static void a_small_trim_asks_nothing(void **state)
{
	struct world *w = *state;
	unsigned asked;

	open_with_data(w, 0, 1, 1);
	asked = sent(w, XBD_T_REGIONS);
	world_do(w, CO_TRIM, BLOCK, REGION, 0);
	assert_int_equal(sent(w, XBD_T_WRITE), NODES);
	assert_int_equal(sent(w, XBD_T_REGIONS), asked);
}

/* Each store in turn is the only one that answers, and has missed a write. */
static void what_a_store_lacks_is_trimmed(void **state)
{
	struct world *w = *state;

	for (uint32_t late = 0; late < NODES; late++) {
		hold_all(w, XBD_T_REGIONS);
		world_let(w, late, XBD_T_REGIONS);
		world_hold(w, late, XBD_T_WRITE);
		world_do(w, CO_WRITE, late * REGION, BLOCK, 1);
		world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
		world_run(w, 2000 * MS);
		assert_true(world_is(world_do(w, CO_READ, late * REGION, BLOCK, 0), 0));
		world_let(w, late, XBD_T_WRITE);
		let_all(w, XBD_T_REGIONS);
		world_run(w, 500 * MS);
	}
}

/* The first trim is at one store only, and a crash would undo it. */
static void a_trim_that_is_not_complete_proves_nothing(void **state)
{
	struct world *w = *state;
	struct want *second;

	open_with_data(w, 0, 1, 1);
	hold_all(w, XBD_T_WRITE);
	world_submit(w, CO_TRIM, BLOCK, 10 * BLOCK, 0);
	world_let(w, 2, XBD_T_WRITE);
	hold_all(w, XBD_T_REGIONS);
	world_let(w, 2, XBD_T_REGIONS);
	second = world_submit(w, CO_TRIM, 0, REGION, 0);
	world_run(w, 300 * MS);
	assert_false(second->done);
	let_all(w, XBD_T_WRITE);
	assert_true(second->done);
}

static void a_younger_write_waits_until_a_trim_is_sent(void **state)
{
	struct world *w = *state;
	struct want *trim, *write;

	open_with_data(w, 0, 1, 1);
	hold_all(w, XBD_T_REGIONS);
	trim = world_submit(w, CO_TRIM, 0, 2 * REGION, 0);
	write = world_submit(w, CO_WRITE, 5 * BLOCK, BLOCK, 9);
	assert_false(trim->done || write->done);
	let_all(w, XBD_T_REGIONS);
	assert_true(trim->done && write->done);
	assert_true(world_is(world_do(w, CO_READ, 5 * BLOCK, BLOCK, 0), 9));
}

static void another_store_is_asked_if_one_does_not_answer(void **state)
{
	struct world *w = *state;
	struct want *q;

	hold_all(w, XBD_T_REGIONS);
	q = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	world_run(w, 400 * MS);
	for (uint32_t i = 0; i < NODES; i++)
		assert_true(world_kept(w, i, XBD_T_REGIONS) > 0);
	assert_false(q->done);
	let_all(w, XBD_T_REGIONS);
	world_run(w, 300 * MS);
	assert_true(q->done && q->r.res == 0);
	assert_int_equal(sent(w, XBD_T_WRITE), 0);
}

static void answer_regions(struct world *w, struct held *h, uint8_t status, uint32_t a, uint32_t b)
{
	struct xbd_hdr r = world_reply_to(h, XBD_T_REGIONS_R, status);
	uint32_t nos[2] = {a, b};

	r.count = 2;
	r.len = sizeof(nos);
	world_say(w, h->node, &r, nos);
	world_drop(h);
	world_step(w);
}

static void answers_that_make_no_sense_do_not_count(void **state)
{
	struct world *w = *state;
	unsigned wrong = 0;
	struct want *q;

	hold_all(w, XBD_T_REGIONS);
	q = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	for (uint32_t turn = 0; turn < 2 * NODES; turn++)
		if (world_kept(w, turn % NODES, XBD_T_REGIONS)) {
			struct held *h = world_take(w, turn % NODES, XBD_T_REGIONS);

			answer_regions(w, h, wrong ? XBD_S_IO : 0, 9, wrong ? 10 : 9);
			wrong++;
		}
	assert_true(wrong >= 2);
	assert_false(q->done);
	let_all(w, XBD_T_REGIONS);
	world_run(w, 300 * MS);
	assert_true(q->done && q->r.res == 0);
	assert_int_equal(sent(w, XBD_T_WRITE), 0);
}

static void nothing_ends_without_leases(void **state)
{
	struct world *w = *state;
	struct want *q;

	world_do(w, CO_TRIM, 0, CO_RANGE, 0); /* it is known now that the volume is empty */
	for (uint32_t i = 0; i < NODES; i++)
		w->store[i].silent = true;
	world_run(w, 2000 * MS);
	q = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	world_run(w, 2000 * MS);
	assert_false(q->done);
	for (uint32_t i = 0; i < NODES; i++)
		w->store[i].silent = false;
	world_run(w, 2000 * MS);
	assert_true(q->done && q->r.res == 0);
	assert_int_equal(sent(w, XBD_T_WRITE), 0);
}

static void a_trim_that_waits_for_an_answer_outlives_the_epoch(void **state)
{
	struct world *w = *state;
	struct want *q;

	open_with_data(w, 3, 4, 1);
	world_hold(w, 0, XBD_T_REGIONS);
	world_hold(w, 1, XBD_T_REGIONS);
	world_hold(w, 2, XBD_T_REGIONS);
	q = world_submit(w, CO_TRIM, 0, CO_RANGE, 0);
	w->store[1].before = w->store[1].st.prom; /* it started again */
	world_run(w, 1000 * MS);
	assert_false(q->done);
	let_all(w, XBD_T_REGIONS);
	world_run(w, 1000 * MS);
	assert_true(q->done && q->r.res == 0);
	assert_true(w->notes[CO_EVENT_SERVING] >= 2);
	assert_true(world_is(world_do(w, CO_READ, 3 * REGION + 5 * BLOCK, BLOCK, 0), 0));
}

#define TEST(name)     cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)
#define TEST_NEW(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_empty_volume_is_trimmed_by_one_question),
		TEST_NEW(a_trim_is_sent_where_data_is),
		TEST_NEW(a_split_trim_does_not_undo_a_later_write),
		TEST_NEW(more_data_takes_more_questions),
		TEST_NEW(a_small_trim_asks_nothing),
		TEST(what_a_store_lacks_is_trimmed),
		TEST_NEW(a_trim_that_is_not_complete_proves_nothing),
		TEST_NEW(a_younger_write_waits_until_a_trim_is_sent),
		TEST(another_store_is_asked_if_one_does_not_answer),
		TEST(answers_that_make_no_sense_do_not_count),
		TEST(nothing_ends_without_leases),
		TEST_NEW(a_trim_that_waits_for_an_answer_outlives_the_epoch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
