/* SPDX-License-Identifier: BSD-2-Clause */
/* The REPAIRs of a run that passes the owner. */
#include "world.h"

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)

static void a_run_through_the_owner_announces_its_next_blocks(void **state)
{
	struct world *w = *state;
	unsigned blocks = 0;

	co_open(w->co, w->now);
	world_run(w, 100 * MS);
	w->store[2].silent = true;
	world_do(w, CO_WRITE, 0, BLOCK, 1);
	world_run(w, 1000 * MS);
	for (uint64_t i = 1; i < 6; i++)
		if (i != 3)
			world_do(w, CO_WRITE, i * BLOCK, BLOCK, 1);
	world_hold(w, 2, XBD_T_REPAIR);
	world_run(w, 2000 * MS);
	w->store[2].silent = false;
	while (!world_kept(w, 2, XBD_T_REPAIR))
		world_run(w, MS);
	while (world_kept(w, 2, XBD_T_REPAIR)) {
		struct held *h = world_take(w, 2, XBD_T_REPAIR);

		blocks |= h->s.flags & XBD_F_MORE ? 1u << h->s.block : 0;
		world_answer(w, h);
	}
	assert_int_equal(blocks, 0x13);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_run_through_the_owner_announces_its_next_blocks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
