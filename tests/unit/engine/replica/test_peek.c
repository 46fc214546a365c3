/* SPDX-License-Identifier: BSD-2-Clause */
/* VIEW and PEEK, and the owner's READ and LIST with a cut. */
#include "rig.h"

#define CUT XBD_VER(1, 1u << 20)

static const uint8_t reply_to[] = {[XBD_T_PEEK] = XBD_T_DATA,
				   [XBD_T_PEEK_LIST] = XBD_T_LIST_R,
				   [XBD_T_PEEK_REGIONS] = XBD_T_REGIONS_R};

static const struct sent *ask_view(struct rig *g, uint64_t cut, uint64_t volume_tag)
{
	struct xbd_send s = rig_ask(g, XBD_T_VIEW, 0);

	s.ver2 = cut;
	s.commit = volume_tag;
	rig_send(g, BOB, &s);
	return rig_sent(g, XBD_T_VIEW_R, BOB);
}

static uint64_t get_ticket(struct rig *g)
{
	const struct sent *reply;

	g->st->cut[0] = (struct xbd_cut){.ver = CUT, .flags = XBD_CUT_F_WHOLE};
	g->st->cut[1] = (struct xbd_cut){.ver = CUT + 5, .flags = XBD_CUT_F_WHOLE};
	g->st->ncuts = 2;
	reply = ask_view(g, CUT, 0);
	assert_int_equal(reply->s.status, XBD_S_OK);
	return reply->s.commit;
}

static struct xbd_send make_peek(struct rig *g, uint8_t type, uint64_t cut, uint64_t ticket)
{
	struct xbd_send s = rig_ask(g, type, 0);

	s.count = type == XBD_T_PEEK;
	s.ver2 = cut;
	s.commit = ticket;
	if (type == XBD_T_PEEK_REGIONS) {
		s.stamp = s.ver;
		s.ver = cut;
		s.ver2 = 0;
	}
	return s;
}

static uint8_t peek(struct rig *g, uint32_t from, uint8_t type, uint64_t cut, uint64_t ticket)
{
	struct xbd_send s = make_peek(g, type, cut, ticket);
	const struct sent *reply;

	rig_send(g, from, &s);
	fake_end_all(g->st);
	reply = rig_sent(g, reply_to[type], from);
	assert_int_equal(reply->s.ver, type == XBD_T_PEEK_REGIONS ? s.stamp : s.ver);
	return reply->s.status;
}

static void only_a_whole_store_of_that_volume_gives_a_ticket(void **state)
{
	struct rig *g = *state;

	get_ticket(g);
	assert_int_equal(ask_view(g, CUT, 0x77)->s.status, XBD_S_NOSHARD);
	assert_int_equal(ask_view(g, CUT - 1, 0)->s.status, XBD_S_NOTWHOLE);
	g->st->cut[0].flags = 0;
	assert_int_equal(ask_view(g, CUT, 0)->s.status, XBD_S_NOTWHOLE);
}

static void live_blocks_are_listed_but_never_read(void **state)
{
	struct rig *g = *state;
	uint64_t ticket = ask_view(g, 0, 0)->s.commit;

	assert_int_equal(peek(g, BOB, XBD_T_PEEK_LIST, 0, ticket), XBD_S_OK);
	assert_int_equal(peek(g, BOB, XBD_T_PEEK, 0, ticket), XBD_S_INVALID);
	assert_int_equal(peek(g, ALICE, XBD_T_PEEK_LIST, 0, ticket), XBD_S_INVALID);
}

static void a_ticket_is_for_one_address_cut_and_start(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 2, true);
	for (uint8_t type = XBD_T_PEEK; type <= XBD_T_PEEK_REGIONS; type++) {
		uint64_t ticket = get_ticket(g);

		assert_int_equal(peek(g, BOB, type, CUT, ticket), XBD_S_OK);
		assert_int_equal(peek(g, ALICE, type, CUT, ticket), XBD_S_INVALID);
		assert_int_equal(peek(g, BOB, type, CUT + 5, ticket), XBD_S_INVALID);
		assert_int_equal(rig_state(g)->prom, 2);
		g->cfg.secret.k[0]++;
		rig_restart(g);
		assert_int_equal(peek(g, BOB, type, CUT, ticket), XBD_S_INVALID);
	}
}

static void a_store_that_stops_being_whole_during_a_read_refuses_it(void **state)
{
	struct rig *g = *state;

	for (uint8_t type = XBD_T_PEEK; type <= XBD_T_PEEK_REGIONS; type++) {
		struct xbd_send s = make_peek(g, type, CUT, get_ticket(g));
		const struct sent *reply;

		rig_send(g, BOB, &s);
		assert_int_equal(g->st->ops[0].op->cut, type == XBD_T_PEEK_REGIONS ? 0 : CUT);
		g->st->cut[0].flags = 0;
		fake_end_all(g->st);
		reply = rig_sent(g, reply_to[type], BOB);
		assert_int_equal(reply->s.status, XBD_S_NOTWHOLE);
		assert_int_equal(reply->s.body_len, 0);
		assert_int_equal(peek(g, BOB, type, CUT, s.commit), XBD_S_NOTWHOLE);
	}
}

static void readers_leave_three_quarters_of_the_buffers_to_the_owner(void **state)
{
	struct rig *g = *state;
	struct xbd_send s;
	uint64_t ticket;

	g->cfg.data_bytes = 2ull * 8 * XBD_OP_BLOCKS * XBD_BLOCK_SIZE; /* half: 8 large buffers */
	rig_restart(g);
	rig_own(g, ALICE, 2, true);
	ticket = get_ticket(g);
	for (unsigned i = 0; i < 8; i++) {
		s = make_peek(g, XBD_T_PEEK, CUT, ticket);
		s.count = XBD_OP_BLOCKS;
		rig_send(g, BOB, &s);
	}
	assert_int_equal(rig_counters(g).no_buffer, 6);
	for (unsigned i = 0; i < 6; i++) {
		s = rig_ask(g, XBD_T_READ, 2);
		s.count = XBD_OP_BLOCKS;
		rig_send(g, ALICE, &s);
	}
	assert_int_equal(rig_counters(g).no_buffer, 6);
	while (g->st->nops) {
		fake_end_all(g->st);
		rig_pass(g, 100 * MS);
	}
	g->taken = g->nsent;
	assert_int_equal(peek(g, BOB, XBD_T_PEEK, CUT, ticket), XBD_S_OK);
}

static void the_owner_lists_a_view_that_is_not_whole_unless_it_asks_for_a_whole_one(void **state)
{
	static const struct {
		uint64_t commit;
		int res;
		uint8_t status;
	} cases[] = {{0, 0, XBD_S_OK},
		     {XBD_LIST_SYNCED, 0, XBD_S_NOTWHOLE},
		     {0, -ENODATA, XBD_S_NOTWHOLE}};
	struct rig *g = *state;

	rig_own(g, ALICE, 2, true);
	get_ticket(g);
	g->st->cut[0].flags = 0;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct xbd_send s = rig_ask(g, XBD_T_LIST, 2);

		s.ver2 = CUT;
		s.commit = cases[i].commit;
		rig_send(g, ALICE, &s);
		assert_int_equal(g->st->ops[0].op->cut, CUT);
		fake_end(g->st, cases[i].res);
		assert_int_equal(rig_sent(g, XBD_T_LIST_R, ALICE)->s.status, cases[i].status);
	}
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_whole_store_of_that_volume_gives_a_ticket),
		TEST(live_blocks_are_listed_but_never_read),
		TEST(a_ticket_is_for_one_address_cut_and_start),
		TEST(a_store_that_stops_being_whole_during_a_read_refuses_it),
		TEST(readers_leave_three_quarters_of_the_buffers_to_the_owner),
		TEST(the_owner_lists_a_view_that_is_not_whole_unless_it_asks_for_a_whole_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
