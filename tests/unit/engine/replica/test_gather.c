/* SPDX-License-Identifier: BSD-2-Clause */
/* The REPAIRs of a run reach the store as one operation. */
#include "rig.h"

#define FIRST 64u /* the first block of a region */

static int setup(void **state)
{
	rig_setup(state);
	rig_own(*state, ALICE, 5, true);
	return 0;
}

static uint64_t version_of(uint32_t i)
{
	return XBD_VER(4, 100 - i);
}

static void send_block(struct rig *g, uint32_t i, uint64_t expect, bool more)
{
	struct xbd_send s = rig_repair(g, 5, FIRST + i, expect, version_of(i));

	s.ver = XBD_VER(5, 1000);
	s.flags = more ? XBD_F_MORE : 0;
	rig_send(g, ALICE, &s);
}

static void send_run(struct rig *g, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		send_block(g, i, 0, i + 1 < count);
}

static void expect_repaired(struct rig *g, uint64_t blocks)
{
	const struct sent *a;

	fake_end_all(g->st);
	rig_flush(g);
	a = rig_sent(g, XBD_T_REPAIRED, ALICE);
	assert_true(a->s.status == XBD_S_OK && a->s.commit == blocks);
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
		if (blocks >> i & 1)
			assert_true(rig_block(g, FIRST + i)->ver == version_of(i));
}

static void a_run_with_a_version_per_block_is_one_operation(void **state)
{
	struct rig *g = *state;

	send_run(g, XBD_OP_BLOCKS);
	send_block(g, 3, 0, true); /* a duplicate */
	rig_silent(g);
	expect_repaired(g, UINT32_MAX);
	assert_int_equal(g->st->submitted[STORE_REPAIR], 1);
	assert_int_equal(rig_counters(g).repairs, XBD_OP_BLOCKS);
}

static void a_lost_block_splits_the_run(void **state)
{
	struct rig *g = *state;

	for (uint32_t i = 0; i < 8; i++)
		if (i != 3)
			send_block(g, i, 0, i < 7);
	expect_repaired(g, 0xf7);
	assert_int_equal(g->st->submitted[STORE_REPAIR], 2);
}

static void a_run_without_its_end_is_written_after_a_millisecond(void **state)
{
	struct rig *g = *state;

	send_block(g, 0, 0, true);
	send_block(g, 1, 0, true);
	assert_int_equal(g->st->nops, 0);
	rig_pass(g, MS);
	fake_end(g->st, 0);
	rig_pass(g, 4 * MS);
	expect_repaired(g, 0x3);
}

static void a_block_that_was_written_meanwhile_fails_alone(void **state)
{
	struct rig *g = *state;
	struct xbd_send w = rig_write(XBD_VER(5, 1), FIRST + 2, 1);
	const struct sent *a;

	rig_send(g, ALICE, &w);
	send_run(g, 4);
	fake_end_all(g->st);
	a = rig_sent(g, XBD_T_REPAIRED, ALICE);
	assert_true(a->s.status == XBD_S_CONFLICT && a->s.block == FIRST + 2 && a->s.ver2 == w.ver);
	rig_flush(g);
	rig_sent(g, XBD_T_ACK, ALICE);
	expect_repaired(g, 0xb);
	assert_true(rig_block(g, FIRST + 2)->ver == w.ver);
}

static void a_block_whose_version_is_lowered_goes_alone(void **state)
{
	struct rig *g = *state;

	g->st->block[SHARD][FIRST + 2].ver = XBD_VER(4, 500);
	for (uint32_t i = 0; i < 5; i++)
		send_block(g, i, i == 2 ? XBD_VER(4, 500) : 0, i < 4);
	expect_repaired(g, 0x1f);
	assert_int_equal(g->st->submitted[STORE_REPAIR], 3);
}

static void a_promise_waits_for_gathered_blocks(void **state)
{
	struct rig *g = *state;

	send_block(g, 0, 0, true);
	send_block(g, 1, 0, true);
	rig_promise(g, ALICE, 6);
	assert_int_equal(g->st->nops, 0);
	rig_pass(g, MS);
	assert_int_equal(g->st->nops, 1);
	fake_end_kind(g->st, STORE_REPAIR, 0);
	fake_end_kind(g->st, STORE_STATE, 0);
	rig_sent(g, XBD_T_PROMISED, ALICE);
	rig_pass(g, 4 * MS);
	expect_repaired(g, 0x3);
}

static void no_block_reaches_the_store_after_a_later_change_of_state(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 6, false);
	for (uint32_t i = 0; i < 2; i++) {
		struct xbd_send s = rig_repair(g, 6, FIRST + i, 0, version_of(i));

		s.ver = XBD_VER(6, 1000);
		s.flags = XBD_F_MORE;
		rig_send(g, ALICE, &s);
	}
	rig_sync(g, ALICE, 6);
	assert_true(g->st->nops == 2 && g->st->ops[0].op->kind == STORE_REPAIR);
	fake_end(g->st, -ESTALE);
	assert_int_equal(g->st->nops, 1);
	for (uint32_t i = 0; i < 2; i++) {
		const struct sent *a = rig_sent(g, XBD_T_REPAIRED, ALICE);

		assert_true(a->s.status == XBD_S_CONFLICT && a->s.ver2 != version_of(i));
	}
	fake_end(g->st, 0);
	rig_flush(g);
	rig_sent(g, XBD_T_SYNCED, ALICE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_run_with_a_version_per_block_is_one_operation),
		TEST(a_lost_block_splits_the_run),
		TEST(a_run_without_its_end_is_written_after_a_millisecond),
		TEST(a_block_that_was_written_meanwhile_fails_alone),
		TEST(a_block_whose_version_is_lowered_goes_alone),
		TEST(a_promise_waits_for_gathered_blocks),
		TEST(no_block_reaches_the_store_after_a_later_change_of_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
