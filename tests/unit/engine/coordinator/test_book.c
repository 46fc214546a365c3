/* SPDX-License-Identifier: BSD-2-Clause */
/* The record's marks decide what an owner may do. The simulator's option `encrypt` tests the I/O.
 */
#include <errno.h>

#include "engine/coordinator/history.h"
#include "world.h"

/* The metadata knows nothing of the marks. */
static void begin_open(struct world *w, uint8_t marks, bool has_key)
{
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].st.rec.marks = marks;
	w->cfg.books = true;
	w->cfg.has_key = has_key;
	world_new_co(w);
	co_open(w->co, w->now);
}

static void open_with(struct world *w, uint8_t marks, bool has_key)
{
	begin_open(w, marks, has_key);
	world_run(w, 3000 * MS);
	assert_true(co_is_serving(w->co));
}

static void expect_no_key(struct world *w)
{
	static const enum co_kind kinds[] = {CO_READ, CO_WRITE, CO_ZERO, CO_TRIM};

	for (unsigned i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		assert_int_equal(world_submit(w, kinds[i], 0, BLOCK, 1)->r.res, -ENOKEY);
	assert_int_equal(w->store[0].got[XBD_T_WRITE], 0);
}

static void an_encrypted_volume_refuses_io_without_a_key(void **state)
{
	open_with(*state, XBD_MARKS_FOR_GOOD, false);
	expect_no_key(*state);
}

static void a_plain_volume_refuses_io_with_a_key(void **state)
{
	open_with(*state, 0, true);
	expect_no_key(*state);
}

static void list_no_cuts(struct world *w)
{
	for (uint32_t i = 0; i < NODES; i++) {
		while (world_kept(w, i, XBD_T_CUTS)) {
			struct held *h = world_take(w, i, XBD_T_CUTS);
			struct xbd_hdr reply = world_reply_to(h, XBD_T_CUTS_R, XBD_S_OK);

			world_say(w, i, &reply, NULL);
			world_drop(h);
			world_step(w);
		}
	}
}

/* Opens without the last store, which gets no further than `step`. */
static void open_without_last(struct world *w, uint8_t step)
{
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_CUTS);
	w->cfg.gather_ms = 30; /* the opening gives up on it */
	world_hold(w, NODES - 1, step);
	begin_open(w, XBD_MARK_BOOK, false);
	for (unsigned ms = 0; ms < 400 && !co_is_serving(w->co); ms++)
		world_run(w, MS);
	assert_true(co_is_serving(w->co));
	co_cuts_changed(w->co, w->now);
	world_step(w);
	list_no_cuts(w);
}

/* A command closes the volume as soon as no cuts are being synced. */
static void expect_wait_for_last(struct world *w, uint8_t step)
{
	open_without_last(w, step);
	assert_true(co_is_syncing_cuts(w->co));
	world_let(w, NODES - 1, step);
	world_run(w, 50 * MS);
	assert_true(world_kept(w, NODES - 1, XBD_T_CUTS));
	list_no_cuts(w);
	assert_false(co_is_syncing_cuts(w->co));
}

static void cuts_are_synced_with_a_store_that_promises_late(void **state)
{
	expect_wait_for_last(*state, XBD_T_PROMISE);
}

static void cuts_are_synced_with_a_store_that_accepts_late(void **state)
{
	expect_wait_for_last(*state, XBD_T_ACCEPT);
}

static void cuts_do_not_wait_for_a_store_that_is_down(void **state)
{
	struct world *w = *state;

	open_without_last(w, XBD_T_PROMISE);
	world_run(w, 500 * MS);
	assert_false(co_is_syncing_cuts(w->co));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_encrypted_volume_refuses_io_without_a_key),
		TEST(a_plain_volume_refuses_io_with_a_key),
		TEST(cuts_are_synced_with_a_store_that_promises_late),
		TEST(cuts_are_synced_with_a_store_that_accepts_late),
		TEST(cuts_do_not_wait_for_a_store_that_is_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
