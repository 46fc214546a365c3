/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes when stores are full. */
#include "world.h"

#define BIG (128u << 10) /* largest write */

/* What the stores say from now on, and have said once. */
static void rooms(struct world *w, uint64_t a, uint64_t b, uint64_t c)
{
	w->store[0].room = a;
	w->store[1].room = b;
	w->store[2].room = c;
	world_run(w, 250 * MS);
}

static unsigned writes_got(const struct world *w)
{
	return w->store[0].got[XBD_T_WRITE] + w->store[1].got[XBD_T_WRITE] +
	       w->store[2].got[XBD_T_WRITE];
}

static void expect_enospc(struct world *w, uint64_t offset, uint32_t len)
{
	unsigned before = writes_got(w);
	struct want *q = world_submit(w, CO_WRITE, offset, len, 9);

	world_run(w, 250 * MS);
	assert_true(q->done && q->released);
	assert_int_equal(q->r.res, -ENOSPC);
	assert_int_equal(writes_got(w), before); /* nobody has heard of it */
}

static void without_room_only_new_blocks_are_refused(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, 10 * BLOCK, 4 * BLOCK, 1);
	rooms(w, 1 << 30, 1, 1);
	expect_enospc(w, 0, BLOCK);
	expect_enospc(w, 100, 200);
	expect_enospc(w, 12 * BLOCK, 4 * BLOCK); /* half of it is new */
	assert_true(world_status(w).replica[1].full);
	assert_false(world_status(w).replica[0].full);
	assert_int_equal(w->notes[CO_EVENT_FULL], 2);
	world_do(w, CO_WRITE, 10 * BLOCK, 4 * BLOCK, 2);
	world_do(w, CO_WRITE, 11 * BLOCK + 5, 2 * BLOCK, 3);
	assert_true(world_is(world_do(w, CO_READ, 11 * BLOCK + 5, 2 * BLOCK, 0), 3));
	world_do(w, CO_TRIM, 13 * BLOCK, BLOCK, 0);
	expect_enospc(w, 13 * BLOCK, BLOCK);
	assert_int_equal(world_status(w).epoch, 2);
	rooms(w, 1 << 30, 1, 1 << 30);
	world_do(w, CO_WRITE, 0, BIG, 4);
}

static void room_made_before_a_write_counts_for_it(void **state)
{
	struct world *w = *state;
	struct want *q;

	rooms(w, 1, 1, 1);
	expect_enospc(w, 0, BLOCK);
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].room = 1 << 30;
	q = world_submit(w, CO_WRITE, 0, BLOCK, 5);
	assert_false(q->done); /* what was said last is too old to refuse it */
	world_run(w, 250 * MS);
	assert_true(q->done);
	assert_int_equal(q->r.res, 0);
	assert_true(store_is(&w->store[1], 0, 5));
}

static void no_more_is_sent_than_there_is_room_for(void **state)
{
	struct world *w = *state;
	struct want *q[10];
	unsigned done = 0;

	rooms(w, 3 * BIG, 3 * BIG, 1 << 30);
	for (unsigned i = 0; i < 10; i++)
		q[i] = world_submit(w, CO_WRITE, (uint64_t)i * BIG, BIG, (uint8_t)(1 + i));
	for (unsigned i = 0; i < 10; i++)
		done += q[i]->done && !q[i]->r.res;
	assert_int_equal(done, 3);
	rooms(w, 1, 1, 1 << 30);
	for (unsigned i = 3; i < 10; i++)
		assert_true(q[i]->done && q[i]->r.res == -ENOSPC);
}

static void refuse(struct world *w, uint32_t node)
{
	struct held *h = world_take(w, node, XBD_T_WRITE);

	world_ack(w, h, 0, XBD_S_NOSPACE);
	world_drop(h);
	world_step(w);
}

static void what_all_stores_refuse_ends_in_a_new_epoch(void **state)
{
	struct world *w = *state;
	struct want *q;

	world_do(w, CO_WRITE, 0, BLOCK, 1);
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
	q = world_submit(w, CO_WRITE, BLOCK, BLOCK, 2);
	for (uint32_t i = 0; i < NODES; i++)
		refuse(w, i);
	assert_false(q->done); /* a late copy of it may still be on its way */
	world_run(w, 1000 * MS);
	assert_true(q->done && q->released);
	assert_int_equal(q->r.res, -ENOSPC);
	assert_int_equal(world_status(w).epoch, 3);
	for (uint32_t i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_WRITE);
	assert_true(world_is(world_do(w, CO_READ, BLOCK, BLOCK, 0), 0));
	assert_true(world_is(world_do(w, CO_READ, 0, BLOCK, 0), 1));
}

static void what_some_stores_refuse_waits_for_room_alone(void **state)
{
	struct world *w = *state;
	struct want *q;

	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
	q = world_submit(w, CO_WRITE, 0, BLOCK, 2);
	world_answer(w, world_take(w, 0, XBD_T_WRITE));
	refuse(w, 1); /* out of service: the others are enough */
	refuse(w, 2);
	world_let(w, 0, XBD_T_WRITE);
	world_let(w, 2, XBD_T_WRITE); /* has room again, but is not asked yet */
	world_do(w, CO_WRITE, BLOCK, BLOCK, 3);
	assert_false(q->done);
	world_run(w, 600 * MS);
	assert_true(q->done);
	assert_int_equal(q->r.res, 0);
	assert_int_equal(world_status(w).epoch, 2);
	assert_true(store_is(&w->store[2], 0, 2));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(without_room_only_new_blocks_are_refused),
		TEST(room_made_before_a_write_counts_for_it),
		TEST(no_more_is_sent_than_there_is_room_for),
		TEST(what_all_stores_refuse_ends_in_a_new_epoch),
		TEST(what_some_stores_refuse_waits_for_room_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
