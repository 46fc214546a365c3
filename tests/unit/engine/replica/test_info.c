/* SPDX-License-Identifier: BSD-2-Clause */
/* What a store says to whoever asks. */
#include "engine/core/record.h"
#include "engine/core/use.h"
#include "rig.h"

#include <string.h>

/* What the store answers when it is asked how a shard is. */
static struct xbd_info ask_info(struct rig *g, uint32_t shard, const struct sent **answer)
{
	struct xbd_send s = rig_ask(g, XBD_T_INFO, 0);
	struct xbd_info info;

	s.shard = shard;
	rig_send(g, BOB, &s);
	assert_true(g->taken < g->nsent);
	*answer = &g->sent[g->taken++];
	assert_int_equal((*answer)->s.type, XBD_T_INFO_R);
	memcpy(&info, (*answer)->body, sizeof(info));
	assert_true(info.flags & XBD_INFO_SHARD);
	return info;
}

static void a_store_reports_that_it_is_no_full_member_yet(void **state)
{
	struct rig *g = *state;
	struct xbd_record *rec = &g->st->state[SHARD].rec;
	const struct sent *a;

	assert_false(ask_info(g, SHARD, &a).flags & XBD_INFO_JOINING);
	rec->base[0] = rig_uuid(0x33);
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_JOINING);
	rec->member[0] = rec->base[0];
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_JOINING);
}

static void a_store_says_whether_a_host_has_the_shard(void **state)
{
	struct rig *g = *state;
	struct xbd_send release;
	const struct sent *a;
	struct xbd_info info = ask_info(g, SHARD, &a);

	assert_true(info.flags & XBD_INFO_HELD);
	assert_false(info.flags & (XBD_INFO_OWNED | XBD_INFO_CLOSED)); /* it has just started */
	assert_false(ask_info(g, 2, &a).flags & XBD_INFO_HELD);
	rig_own(g, ALICE, 5, true);
	rig_lease(g, ALICE, 5, XBD_VER(5, 10));
	rig_sent(g, XBD_T_LEASED, ALICE);
	info = ask_info(g, SHARD, &a);
	assert_true(info.flags & XBD_INFO_OWNED);
	assert_int_equal(info.promised, 5);
	assert_int_equal(XBD_VER_EPOCH(a->s.ver2), 5);
	assert_true(a->s.commit == XBD_VER(5, 10));
	rig_pass(g, 3000 * MS); /* she is gone, but may come back */
	info = ask_info(g, SHARD, &a);
	assert_false(info.flags & (XBD_INFO_OWNED | XBD_INFO_CLOSED));
	assert_int_equal(info.quiet_ms, 3000);
	rig_own(g, ALICE, 6, true);
	rig_lease(g, ALICE, 6, 0);
	rig_sent(g, XBD_T_LEASED, ALICE);
	release = rig_ask(g, XBD_T_RELEASE, 6);
	rig_send(g, ALICE, &release);
	rig_sent(g, XBD_T_RELEASED, ALICE);
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
}

/* An administrator who deletes the volume, or a maintainer, must not take it for free. */
static void an_owner_that_rests_has_the_shard_but_no_lease(void **state)
{
	struct rig *g = *state;
	struct xbd_send rest, retire;
	const struct sent *a;
	struct xbd_info info;

	rig_own(g, ALICE, 5, true);
	rest = rig_ask(g, XBD_T_LEASE, 5);
	rest.ver2 = 7000;
	rig_send(g, ALICE, &rest);
	assert_true(rig_sent(g, XBD_T_LEASED, ALICE)->s.commit & XBD_KNOWS_REST);
	assert_int_equal(replica_lease_left(g->r, SHARD, g->now), 0);
	rig_pass(g, 6000 * MS);
	info = ask_info(g, SHARD, &a);
	assert_true(info.flags & XBD_INFO_OWNED);
	retire = rig_ask(g, XBD_T_RETIRE, 0);
	retire.ver2 = info.boot;
	retire.commit = info.alive_ms;
	rig_send(g, BOB, &retire);
	assert_int_equal(rig_sent(g, XBD_T_RETIRED, BOB)->s.status, XBD_S_BUSY);
	rig_pass(g, 2000 * MS); /* she has not come back */
	assert_false(ask_info(g, SHARD, &a).flags & XBD_INFO_OWNED);

	rest = rig_ask(g, XBD_T_LEASE, 5);
	rest.ver2 = 7000;
	rig_send(g, ALICE, &rest);
	rig_sent(g, XBD_T_LEASED, ALICE);
	rig_promise(g, BOB, 6);
	fake_end_all(g->st);
	rig_sent(g, XBD_T_PROMISED, BOB); /* no time has passed */
}

static uint8_t ask_to_retire(struct rig *g)
{
	const struct sent *a;
	struct xbd_info info = ask_info(g, SHARD, &a);
	struct xbd_send retire = rig_ask(g, XBD_T_RETIRE, 0);

	retire.ver2 = info.boot;
	retire.commit = info.alive_ms;
	rig_send(g, BOB, &retire);
	fake_end_all(g->st);
	return rig_sent(g, XBD_T_RETIRED, BOB)->s.status;
}

/* The last use tells the administrator of an idle owner. */
static void a_store_that_starts_again_retires_at_once(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	rig_restart(g);
	assert_int_equal(ask_to_retire(g), XBD_S_OK);
}

static void report_use(struct rig *g, uint64_t use, uint64_t tag)
{
	struct xbd_send s = rig_ask(g, XBD_T_STATE, 0);

	s.ver = s.ver2 = use;
	s.commit = tag;
	rig_send(g, ALICE, &s);
}

static void a_store_keeps_the_highest_use_of_its_volume(void **state)
{
	struct rig *g = *state;
	const uint64_t tag = rec_volume_tag(&rig_state(g)->rec.volume);
	const uint64_t closed = use_make(5, USE_CLOSED, 7);

	rig_own(g, ALICE, 5, true);
	report_use(g, closed, tag);
	rig_silent(g); /* until it is durable */
	fake_end_all(g->st);
	rig_sent(g, XBD_T_STATE_R, ALICE);
	rig_restart(g);
	report_use(g, use_make(5, USE_OPEN, 7), tag);
	report_use(g, use_make(6, USE_OPEN, 7), tag + 1);
	g->taken = g->nsent;
	rig_pass(g, GRACE);
	rig_own(g, BOB, 6, true);
	assert_int_equal(use_load(rig_state(g)), closed);
}

/* An export of 0.1.6 sends one also when it parks its clients. */
static void a_release_without_a_use_stores_no_close(void **state)
{
	struct rig *g = *state;
	struct xbd_send release = rig_ask(g, XBD_T_RELEASE, 5);

	rig_own(g, ALICE, 5, true);
	g->st->state[SHARD].rec.epoch = 5;
	rig_send(g, ALICE, &release);
	fake_end_all(g->st);
	assert_int_equal(use_load(rig_state(g)), 0);
}

static void a_store_that_starts_again_is_no_longer_closed_to_a_new_owner(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	rig_restart(g);
	rig_pass(g, GRACE);
	rig_promise(g, BOB, 6);
	fake_end_all(g->st);
	rig_sent(g, XBD_T_PROMISED, BOB); /* no more time has passed */
}

/* Bob has opened and closed the shard with the other stores before this one could promise. */
static void a_store_that_starts_again_takes_no_departed_owner_for_resting(void **state)
{
	struct rig *g = *state;
	struct xbd_send release = rig_ask(g, XBD_T_RELEASE, 6);
	const struct sent *a;

	rig_own(g, ALICE, 5, true);
	rig_restart(g);
	rig_pass(g, GRACE);
	rig_promise(g, BOB, 6);
	fake_end_all(g->st);
	rig_sent(g, XBD_T_PROMISED, BOB);
	assert_false(ask_info(g, SHARD, &a).flags & (XBD_INFO_OWNED | XBD_INFO_CLOSED));
	rig_send(g, BOB, &release);
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
}

static void a_store_that_starts_again_hears_the_release_of_an_owner_that_rested(void **state)
{
	struct rig *g = *state;
	struct xbd_send older = rig_ask(g, XBD_T_RELEASE, 4), last = rig_ask(g, XBD_T_RELEASE, 5);
	const struct sent *a;

	rig_own(g, ALICE, 5, true);
	rig_restart(g);
	rig_pass(g, GRACE);
	rig_send(g, ALICE, &older);
	assert_false(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
	rig_send(g, ALICE, &last);
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
	assert_int_equal(ask_to_retire(g), XBD_S_OK);
}

static void a_store_names_its_next_shard_and_promises_nothing(void **state)
{
	struct rig *g = *state;
	struct xbd_send s = rig_ask(g, XBD_T_STATE, 9);
	struct xbd_state before = *rig_state(g);
	const struct sent *a;

	s.shard = 0;
	rig_send(g, BOB, &s);
	a = &g->sent[g->taken++];
	assert_int_equal(a->s.type, XBD_T_STATE_R);
	assert_int_equal(a->s.block, SHARD);
	assert_memory_equal(a->body, &before, sizeof(before));
	assert_memory_equal(rig_state(g), &before, sizeof(before));
	s.shard = SHARD + 1;
	rig_send(g, BOB, &s);
	assert_int_equal(g->sent[g->taken++].s.status, XBD_S_NOSHARD);
	ask_info(g, 0, &a);
	assert_int_equal(a->s.block, SHARD);
}

static void late_packets_do_not_reopen_a_released_shard(void **state)
{
	struct rig *g = *state;
	struct xbd_promise body = {0};
	struct xbd_send promise, lease, release;
	const struct sent *a;

	rig_own(g, ALICE, 5, true);
	body.owner = rig_state(g)->owner;
	promise = rig_ask(g, XBD_T_PROMISE, 5);
	promise.body = &body;
	promise.body_len = sizeof(body);
	lease = rig_ask(g, XBD_T_LEASE, 5);
	release = rig_ask(g, XBD_T_RELEASE, 5);
	rig_send(g, ALICE, &release);
	rig_send(g, ALICE, &promise);
	rig_send(g, ALICE, &lease);
	fake_end_all(g->st);
	g->taken = g->nsent;
	assert_true(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
}

static void a_repeated_release_does_not_close_the_next_owners_shard(void **state)
{
	struct rig *g = *state;
	struct xbd_send lease, release;
	const struct sent *a;

	rig_own(g, ALICE, 5, true);
	lease = rig_ask(g, XBD_T_LEASE, 5);
	release = rig_ask(g, XBD_T_RELEASE, 5);
	rig_send(g, ALICE, &lease);
	rig_send(g, ALICE, &release);
	rig_promise(g, BOB, 6);
	fake_end_all(g->st);
	rig_send(g, ALICE, &release);
	g->taken = g->nsent;
	assert_false(ask_info(g, SHARD, &a).flags & XBD_INFO_CLOSED);
}

/* Returns the number of the revision that the store keeps. */
static uint64_t offer_revision(struct rig *g, uint64_t number, uint16_t fifth_stamp)
{
	struct xbd_revision r = {.number = number, .stamp[5] = fifth_stamp};
	struct xbd_send s = rig_ask(g, XBD_T_REVISION, 0);
	struct store_info store;

	store_info(g->st, &store);
	r.cluster = store.cluster;
	s.body = &r;
	s.body_len = sizeof(r);
	rig_send(g, BOB, &s);
	memcpy(&r, rig_sent(g, XBD_T_REVISION_R, BOB)->body, sizeof(r));
	return r.number;
}

static void a_store_adopts_only_revisions_that_include_its_own(void **state)
{
	assert_int_equal(offer_revision(*state, 5, 1), 5);
	assert_int_equal(offer_revision(*state, 4, 0), 5);
	assert_int_equal(offer_revision(*state, 7, 2), 5);
	assert_int_equal(offer_revision(*state, 7, 1), 7);
}

static void a_parked_volume_stays_in_use_in_either_order(void **state)
{
	struct rig *g = *state;
	const struct sent *a;

	rig_own(g, ALICE, 5, true);
	rig_lease(g, ALICE, 5, 0);
	rig_sent(g, XBD_T_LEASED, ALICE);
	for (unsigned is_swapped = 0; is_swapped < 2; is_swapped++) {
		struct xbd_send m[2];

		m[0] = rig_ask(g, XBD_T_RELEASE, 5);
		m[1] = rig_ask(g, XBD_T_LEASE, 5);
		m[1].ver2 = 10000;
		for (unsigned i = 0; i < 2; i++) {
			rig_send(g, ALICE, &m[i ^ is_swapped]);
			fake_end_all(g->st);
			rig_sent(g, i ^ is_swapped ? XBD_T_LEASED : XBD_T_RELEASED, ALICE);
		}
		assert_int_equal(ask_info(g, SHARD, &a).flags & (XBD_INFO_OWNED | XBD_INFO_CLOSED),
				 XBD_INFO_OWNED);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_parked_volume_stays_in_use_in_either_order,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(late_packets_do_not_reopen_a_released_shard,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(
			a_repeated_release_does_not_close_the_next_owners_shard, rig_setup,
			rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_adopts_only_revisions_that_include_its_own,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_names_its_next_shard_and_promises_nothing,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_that_starts_again_retires_at_once,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_keeps_the_highest_use_of_its_volume,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_release_without_a_use_stores_no_close, rig_setup,
						rig_teardown),
		cmocka_unit_test_setup_teardown(
			a_store_that_starts_again_is_no_longer_closed_to_a_new_owner, rig_setup,
			rig_teardown),
		cmocka_unit_test_setup_teardown(
			a_store_that_starts_again_takes_no_departed_owner_for_resting, rig_setup,
			rig_teardown),
		cmocka_unit_test_setup_teardown(
			a_store_that_starts_again_hears_the_release_of_an_owner_that_rested,
			rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(an_owner_that_rests_has_the_shard_but_no_lease,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_reports_that_it_is_no_full_member_yet,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_store_says_whether_a_host_has_the_shard,
						rig_setup, rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
