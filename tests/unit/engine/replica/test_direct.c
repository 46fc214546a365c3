/* SPDX-License-Identifier: BSD-2-Clause */
/* Direct reads are admitted only while the replica would admit the same READ. */
#include "rig.h"

static void read_block(struct rig *g, uint8_t flags, uint64_t cut)
{
	struct xbd_send s = rig_ask(g, XBD_T_READ, 5);

	s.count = 1;
	s.flags = flags;
	s.ver2 = cut;
	rig_send(g, ALICE, &s);
}

static void end_all(struct rig *g)
{
	while (g->st->nops)
		fake_end(g->st, 0);
	rig_pass(g, 2 * GRACE);
	g->taken = g->nsent;
}

static void only_a_plain_read_of_a_synced_store_admits_them(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, false);
	read_block(g, 0, 0);
	read_block(g, XBD_F_RECOVER, 0);
	read_block(g, 0, XBD_VER(1, 1));
	assert_int_equal(g->st->direct_epoch, 0);
	end_all(g);
	rig_sync(g, ALICE, 5);
	end_all(g);
	read_block(g, 0, 0);
	assert_int_equal(g->st->direct_epoch, 5);
	end_all(g);
}

static void a_promise_ends_them_before_older_writes_have_drained(void **state)
{
	struct rig *g = *state;
	struct xbd_send w = rig_write(XBD_VER(5, 1), 3, 1);

	rig_own(g, ALICE, 5, true);
	read_block(g, 0, 0);
	rig_send(g, ALICE, &w);
	assert_int_equal(g->st->direct_epoch, 5);
	rig_promise(g, BOB, 6);
	read_block(g, 0, 0);
	assert_int_equal(g->st->direct_epoch, 0);
	end_all(g);
}

static void they_pause_while_a_state_is_written(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	rig_pass(g, 60000 * MS);
	read_block(g, 0, 0);
	assert_int_equal(g->st->direct_epoch, 5);
	g->st->submitted[STORE_STATE] = 0;
	rig_lease(g, ALICE, 5, XBD_VER(5, 9));
	assert_int_equal(g->st->submitted[STORE_STATE], 1);
	read_block(g, 0, 0);
	assert_int_equal(g->st->direct_epoch, 0);
	end_all(g);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(only_a_plain_read_of_a_synced_store_admits_them),
		TEST(a_promise_ends_them_before_older_writes_have_drained),
		TEST(they_pause_while_a_state_is_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
