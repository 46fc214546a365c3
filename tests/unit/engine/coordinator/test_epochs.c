/* SPDX-License-Identifier: BSD-2-Clause */
/* Epochs are spent slowly, and their end leaves the data readable. */
#include "world.h"

#include <errno.h>

#include "engine/core/epochs.h"

#define SECOND (1000 * MS)

/* A new owner opens the volume, whose stores have promised `epoch`. */
static void open_after(struct world *w, uint32_t epoch)
{
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].st.prom = epoch;
	w->cfg.owner.b[0]++;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 100 * MS);
}

static void restart_store(struct world *w, uint32_t node)
{
	w->store[node].before = w->store[node].st.prom;
	world_run(w, 200 * MS);
}

static void the_last_epochs_refuse_changes_and_serve_reads(void **state)
{
	static const enum co_kind changes[] = {CO_WRITE, CO_TRIM, CO_ZERO};
	struct world *w = *state;

	open_after(w, EPOCH_READ_ONLY - 2);
	world_do(w, CO_WRITE, 0, BLOCK, 7);
	restart_store(w, 0);
	assert_int_equal(world_status(w).served_epoch, EPOCH_READ_ONLY);
	for (unsigned i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		struct want *q = world_submit(w, changes[i], 0, BLOCK, 8);

		world_step(w);
		assert_true(q->done);
		assert_int_equal(q->r.res, -EROFS);
	}
	open_after(w, XBD_EPOCH_MAX - 1);
	assert_true(world_is(world_do(w, CO_READ, 0, BLOCK, 0), 7));
}

static void without_an_epoch_the_volume_stays_closed(void **state)
{
	struct world *w = *state;
	unsigned promises;

	open_after(w, XBD_EPOCH_MAX);
	promises = w->store[0].got[XBD_T_PROMISE];
	world_run(w, 60 * SECOND);
	assert_int_equal(w->store[0].got[XBD_T_PROMISE], promises);
	assert_int_equal(world_status(w).phase, CO_OPENING);
	assert_int_equal(world_status(w).epoch, XBD_EPOCH_MAX);
}

static uint32_t count_epochs_of_a_flapping_store(struct world *w, uint32_t first)
{
	open_after(w, first);
	for (unsigned i = 0; i < 200; i++) /* 40 s */
		restart_store(w, 0);
	return world_status(w).epoch - first;
}

static void epochs_are_spent_slowly_when_many_are_gone(void **state)
{
	struct world *w = *state;

	assert_true(count_epochs_of_a_flapping_store(w, 100) >= 200);
	/* a burst, then one in 4 s */
	assert_in_range(count_epochs_of_a_flapping_store(w, 8000000), 16 + 9, 16 + 11);
	world_run(w, 10 * SECOND);
	assert_int_equal(world_status(w).phase, CO_SERVING);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup_open, world_teardown)
	const struct CMUnitTest tests[] = {
		TEST(the_last_epochs_refuse_changes_and_serve_reads),
		TEST(without_an_epoch_the_volume_stays_closed),
		TEST(epochs_are_spent_slowly_when_many_are_gone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
