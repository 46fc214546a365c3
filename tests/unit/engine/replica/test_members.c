/* SPDX-License-Identifier: BSD-2-Clause */
/* A store that leaves a shard, comes back, or is an older copy of itself. */
#include <string.h>

#include "rig.h"

static void say(struct rig *g, uint8_t type, uint32_t epoch, const void *body, uint32_t len)
{
	struct xbd_send s = rig_ask(g, type, epoch);

	s.body = body;
	s.body_len = len;
	rig_send(g, ALICE, &s);
}

static uint8_t outcome(struct rig *g, uint8_t type)
{
	return rig_sent(g, type, ALICE)->s.status;
}

static void accept_record(struct rig *g, uint32_t epoch, bool member)
{
	struct xbd_accept a = {.rec = rig_state(g)->rec};

	a.rec.bal = a.rec.epoch = epoch;
	for (unsigned i = 0; i < 3 && !member; i++)
		a.rec.member[i] = rig_uuid((uint8_t)(0x31 + i));
	say(g, XBD_T_ACCEPT, epoch, &a, sizeof(a));
	fake_end(g->st, 0);
	assert_int_equal(outcome(g, XBD_T_ACCEPTED), XBD_S_OK);
}

static void its_owner_lets_it_go_only_if_the_record_does_not_name_it(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	say(g, XBD_T_RETIRE, 5, NULL, 0); /* the record is of an earlier epoch */
	assert_int_equal(outcome(g, XBD_T_RETIRED), XBD_S_INVALID);
	accept_record(g, 5, true);
	say(g, XBD_T_RETIRE, 5, NULL, 0);
	assert_int_equal(outcome(g, XBD_T_RETIRED), XBD_S_INVALID);
	say(g, XBD_T_RETIRE, 4, NULL, 0); /* nor an owner that is none any more */
	assert_int_equal(outcome(g, XBD_T_RETIRED), XBD_S_INVALID);
	accept_record(g, 5, false);
	rig_lease(g, ALICE, 5, 0);
	rig_sent(g, XBD_T_LEASED, ALICE);
	say(g, XBD_T_RETIRE, 5, NULL, 0); /* his own lease is no reason to wait */
	fake_end(g->st, 0);
	assert_int_equal(outcome(g, XBD_T_RETIRED), XBD_S_OK);
	assert_int_equal(rig_state(g)->retired, 1);
}

static void who_asks_one_that_has_left_learns_the_members_of_today(void **state)
{
	struct rig *g = *state;
	const struct sent *a;
	struct xbd_uuid now = rig_uuid(0x31);
	struct xbd_state told;

	rig_own(g, ALICE, 5, true);
	accept_record(g, 5, false);
	say(g, XBD_T_RETIRE, 5, NULL, 0);
	fake_end(g->st, 0);
	rig_sent(g, XBD_T_RETIRED, ALICE);
	rig_promise(g, BOB, 9);
	a = rig_sent(g, XBD_T_PROMISED, BOB);
	assert_int_equal(a->s.status, XBD_S_MOVED);
	memcpy(&told, a->s.body, sizeof(told));
	assert_int_equal(told.rec.epoch, 5);
	assert_memory_equal(&told.rec.member[0], &now, sizeof(now));
}

static void one_that_has_left_comes_back_blank_and_under_another_name(void **state)
{
	struct rig *g = *state;
	struct xbd_record rec = {.bal = 1, .epoch = 1, .n = 3, .d_mask = 7, .w = 2, .gen = 99};

	for (uint8_t i = 0; i < 3; i++)
		rec.member[i] = rec.base[i] = rig_uuid(0x31 + i);
	rig_own(g, ALICE, 5, true);
	accept_record(g, 5, false);
	say(g, XBD_T_RETIRE, 5, NULL, 0);
	fake_end(g->st, 0);
	rig_sent(g, XBD_T_RETIRED, ALICE);
	say(g, XBD_T_CREATE, 5, &rec, sizeof(rec)); /* late, from before it left */
	assert_int_equal(outcome(g, XBD_T_CREATED), XBD_S_EXISTS);
	say(g, XBD_T_CREATE, 6, &rec, sizeof(rec));
	fake_end(g->st, 0);
	assert_int_equal(outcome(g, XBD_T_CREATED), XBD_S_OK);
	assert_int_equal(rig_state(g)->retired, 0);
	assert_int_equal(rig_state(g)->synced, 0);
	assert_int_equal(rig_state(g)->prom, 5); /* what it promised still holds */
	assert_memory_not_equal(&rig_state(g)->store, &g->st->info.uuid, 16);
}

static void an_old_copy_takes_the_name_it_is_given_and_claims_nothing(void **state)
{
	struct rig *g = *state;
	struct xbd_join j = {.rec = rig_state(g)->rec, .alias = rig_uuid(0x44), .nlin = 1};
	struct xbd_sync sy = {.nlin = 1, .lin = {5}, .store = g->st->info.uuid};
	struct xbd_state told;
	struct xbd_uuid name;

	j.lin[0] = sy.lin[0] = 5;
	rig_own(g, ALICE, 5, false);
	for (unsigned i = 0; i < 2; i++) { /* the second time there is nothing to do */
		say(g, XBD_T_JOIN, 5, &j, sizeof(j));
		if (!i)
			fake_end(g->st, 0);
		assert_int_equal(outcome(g, XBD_T_JOINED), XBD_S_OK);
	}
	assert_int_equal(rig_state(g)->synced, 0);
	assert_int_equal(rig_state(g)->nhist, 0);
	name = rig_state(g)->store;
	assert_memory_not_equal(&name, &g->st->info.uuid, 16);
	say(g, XBD_T_SYNC, 5, &sy, sizeof(sy)); /* meant for the one it was */
	assert_int_equal(outcome(g, XBD_T_SYNCED), XBD_S_CONFLICT);
	sy.store = name;
	say(g, XBD_T_SYNC, 5, &sy, sizeof(sy));
	fake_end(g->st, 0);
	assert_int_equal(outcome(g, XBD_T_SYNCED), XBD_S_OK);
	rig_restart(g);
	rig_pass(g, GRACE);
	rig_promise(g, ALICE, 6);
	fake_end(g->st, 0);
	memcpy(&told, rig_sent(g, XBD_T_PROMISED, ALICE)->s.body, sizeof(told));
	assert_memory_equal(&told.store, &name, sizeof(name));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

static uint8_t of_another_shard(struct rig *g, uint8_t type)
{
	assert_int_equal(g->nsent, g->taken + 1);
	assert_int_equal(g->sent[g->taken].s.type, type);
	return g->sent[g->taken++].s.status;
}

/*
 * A disk was lost, and the new one was given the shard by a packet that was meant for another one
 * lost before: the owner must not go on asking it by the slot that it does not know of.
 */
static void who_was_created_and_never_asked_says_that_it_has_nothing(void **state)
{
	struct rig *g = *state;
	struct xbd_record rec = {.bal = 1, .epoch = 1, .n = 3, .d_mask = 7, .w = 2, .gen = 99};
	struct xbd_send s = rig_ask(g, XBD_T_CREATE, 9);

	for (uint8_t i = 0; i < 3; i++)
		rec.member[i] = rec.base[i] = rig_uuid(0x31 + i);
	s.shard = 2;
	s.body = &rec;
	s.body_len = sizeof(rec);
	rig_send(g, ALICE, &s);
	fake_end(g->st, 0);
	assert_int_equal(of_another_shard(g, XBD_T_CREATED), XBD_S_OK);
	s = rig_ask(g, XBD_T_LEASE, 9);
	s.shard = 2;
	s.sender = 1;
	rig_send(g, ALICE, &s);
	assert_int_equal(of_another_shard(g, XBD_T_LEASED), XBD_S_NOSHARD);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(its_owner_lets_it_go_only_if_the_record_does_not_name_it),
		TEST(who_asks_one_that_has_left_learns_the_members_of_today),
		TEST(one_that_has_left_comes_back_blank_and_under_another_name),
		TEST(an_old_copy_takes_the_name_it_is_given_and_claims_nothing),
		TEST(who_was_created_and_never_asked_says_that_it_has_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
