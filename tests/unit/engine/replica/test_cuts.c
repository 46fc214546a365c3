/* SPDX-License-Identifier: BSD-2-Clause */
/* CUT, CUTS and KEEP. */
#include <string.h>

#include "rig.h"

#define EPOCH 2u
#define CUT   XBD_VER(EPOCH, 1u << 20)

static void own_marked_shard(struct rig *g)
{
	rig_own(g, ALICE, EPOCH, true);
	g->st->state[SHARD].rec.marks = XBD_MARK_BOOK;
}

static struct xbd_send make_cut(struct rig *g, uint64_t action)
{
	struct xbd_send s = rig_ask(g, XBD_T_CUT, EPOCH);

	s.ver2 = CUT;
	s.commit = action;
	return s;
}

static uint8_t carry_out(struct rig *g, const struct xbd_send *s)
{
	rig_send(g, ALICE, s);
	fake_end_all(g->st);
	return rig_sent(g, XBD_T_CUT_R, ALICE)->s.status;
}

static void a_cut_is_confirmed_only_when_it_is_durable(void **state)
{
	struct rig *g = *state;
	struct xbd_send s;

	own_marked_shard(g);
	s = make_cut(g, XBD_CUT_SEAL);
	rig_send(g, ALICE, &s);
	rig_send(g, ALICE, &s);
	rig_silent(g);
	assert_int_equal(g->st->nops, 1);
	assert_int_equal(g->st->ops[0].op->cut, CUT);
	assert_int_equal(g->st->ops[0].op->flags, STORE_F_SEAL);
	fake_end(g->st, -ENODATA);
	assert_int_equal(rig_sent(g, XBD_T_CUT_R, ALICE)->s.status, XBD_S_NOTWHOLE);
	assert_int_equal(carry_out(g, &s), XBD_S_NOTWHOLE);
	assert_int_equal(g->st->submitted[STORE_CUT], 1);
}

static void a_late_cut_does_not_undo_a_drop(void **state)
{
	struct rig *g = *state;
	struct xbd_send add, drop;

	own_marked_shard(g);
	add = make_cut(g, XBD_CUT_ADD);
	drop = make_cut(g, XBD_CUT_DROP);
	assert_int_equal(carry_out(g, &add), XBD_S_OK);
	assert_int_equal(carry_out(g, &drop), XBD_S_OK);
	rig_send(g, ALICE, &add);
	rig_silent(g);
	assert_int_equal(g->st->submitted[STORE_CUT], 2);
}

static void only_a_new_snapshot_needs_a_tenth_of_the_store(void **state)
{
	struct rig *g = *state;
	struct xbd_send s;

	own_marked_shard(g);
	g->st->room = XBD_BLOCK_SIZE;
	g->st->info.slots_free = g->st->info.slots / 10 - 1;
	s = make_cut(g, XBD_CUT_NEW);
	assert_int_equal(carry_out(g, &s), XBD_S_NOSPACE);
	s = make_cut(g, XBD_CUT_ADD);
	assert_int_equal(carry_out(g, &s), XBD_S_OK);
	g->st->info.slots_free++;
	s = make_cut(g, XBD_CUT_NEW);
	assert_int_equal(carry_out(g, &s), XBD_S_OK);
}

static void a_shard_without_a_book_takes_no_cut(void **state)
{
	struct rig *g = *state;
	struct xbd_send s;

	rig_own(g, ALICE, EPOCH, true);
	s = make_cut(g, XBD_CUT_ADD);
	assert_int_equal(carry_out(g, &s), XBD_S_INVALID);
	assert_int_equal(g->st->submitted[STORE_CUT], 0);
}

static void cuts_are_listed_in_pages(void **state)
{
	struct rig *g = *state;
	struct xbd_send s = rig_ask(g, XBD_T_CUTS, 0);
	const struct sent *reply;

	for (; g->st->ncuts < XBD_CUTS_MAX + 1; g->st->ncuts++)
		g->st->cut[g->st->ncuts].ver = CUT + g->st->ncuts;
	rig_send(g, BOB, &s);
	reply = rig_sent(g, XBD_T_CUTS_R, BOB);
	assert_int_equal(reply->s.count, XBD_CUTS_MAX);
	assert_int_equal(reply->s.flags, XBD_F_MORE);
	s.commit = CUT + 1;
	rig_send(g, BOB, &s);
	reply = rig_sent(g, XBD_T_CUTS_R, BOB);
	assert_int_equal(reply->s.flags, 0);
	assert_memory_equal(reply->body, g->st->cut + 1, XBD_CUTS_MAX * sizeof(struct xbd_cut));
	s.ver2 = 1;
	rig_send(g, BOB, &s);
	assert_int_equal(rig_sent(g, XBD_T_CUTS_R, BOB)->s.status, XBD_S_NOSHARD);
}

static void keep_names_the_cut_and_the_version(void **state)
{
	struct rig *g = *state;
	struct xbd_send s;

	own_marked_shard(g);
	s = rig_repair(g, EPOCH, 3, CUT, XBD_VER(EPOCH, 5));
	s.type = XBD_T_KEEP;
	rig_send(g, ALICE, &s);
	assert_int_equal(g->st->ops[0].op->kind, STORE_KEEP);
	assert_int_equal(g->st->ops[0].op->cut, CUT);
	assert_int_equal(g->st->ops[0].op->ver, XBD_VER(EPOCH, 5));
	fake_end_all(g->st);
	assert_int_equal(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.status, XBD_S_OK);
}

static void a_lease_reports_damaged_history(void **state)
{
	struct rig *g = *state;
	const struct sent *reply;

	own_marked_shard(g);
	g->st->has_damaged_history = true;
	rig_lease(g, ALICE, EPOCH, 0);
	reply = rig_sent(g, XBD_T_LEASED, ALICE);
	assert_int_equal(reply->s.flags, XBD_F_BAD);
	assert_int_equal(reply->s.block, XBD_BAD_HISTORY);
	fake_end_all(g->st);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_cut_is_confirmed_only_when_it_is_durable),
		TEST(a_late_cut_does_not_undo_a_drop),
		TEST(only_a_new_snapshot_needs_a_tenth_of_the_store),
		TEST(a_shard_without_a_book_takes_no_cut),
		TEST(cuts_are_listed_in_pages),
		TEST(keep_names_the_cut_and_the_version),
		TEST(a_lease_reports_damaged_history),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
