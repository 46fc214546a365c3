/* SPDX-License-Identifier: BSD-2-Clause */
/* LEASES: leases of many shards in one message. */
#include "rig.h"

#include <string.h>

#include "engine/core/lease_list.h"

#define OTHER	2u /* a second shard that is held */
#define MISSING 0u /* one that is not */
#define SLOT	2u /* given by rig_promise */

static void hold_other(struct rig *g)
{
	g->st->held[OTHER] = true;
	g->st->state[OTHER] = g->st->state[SHARD];
	rig_restart(g);
}

static void promise(struct rig *g, uint32_t shard, uint32_t owner, uint32_t epoch)
{
	struct xbd_promise body = {.owner = rig_uuid((uint8_t)owner), .slot = SLOT};
	struct xbd_send s = rig_ask(g, XBD_T_PROMISE, epoch);

	s.shard = shard;
	s.body = &body;
	s.body_len = sizeof(body);
	rig_send(g, owner, &s);
	fake_end_all(g->st);
	assert_int_equal(g->sent[g->taken].s.type, XBD_T_PROMISED);
	assert_int_equal(g->sent[g->taken++].s.status, XBD_S_OK);
}

static void add(struct rig *g, struct lease_list *l, uint32_t shard, uint32_t epoch,
		uint64_t commit)
{
	struct xbd_send s = rig_ask(g, XBD_T_LEASE, epoch);

	s.shard = shard;
	s.sender = SLOT;
	s.commit = commit;
	lease_list_add(l, &s);
}

static void send_list(struct rig *g, uint32_t from, const struct lease_list *l)
{
	struct xbd_send s = lease_list_message(l, XBD_T_LEASES, 77, 0);

	rig_send(g, from, &s);
}

/* The answer, which is of `count` leases. */
static struct lease_list answered(struct rig *g, uint32_t to, uint32_t count)
{
	const struct sent *a = &g->sent[g->taken++];
	struct lease_list l = {.count = count};

	assert_true(g->taken <= g->nsent);
	assert_int_equal(a->s.type, XBD_T_LEASES_R);
	assert_int_equal(a->to, to);
	assert_int_equal(a->s.count, count);
	assert_int_equal(a->s.stamp, 77);
	memcpy(&l.u, a->s.body, a->s.body_len);
	return l;
}

static void a_list_renews_the_lease_of_each_shard(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	hold_other(g);
	promise(g, SHARD, ALICE, 5);
	promise(g, OTHER, ALICE, 6);
	g->st->room = 5 * XBD_BLOCK_SIZE;
	add(g, &l, SHARD, 5, 0);
	add(g, &l, OTHER, 6, 0);
	send_list(g, ALICE, &l);
	assert_int_equal(g->sent[g->taken].s.commit,
			 5 * XBD_BLOCK_SIZE + (XBD_ROOM_SAID | XBD_KNOWS_REST | XBD_FORWARDS));
	l = answered(g, ALICE, 2);
	assert_int_equal(l.u.leased[0].shard, SHARD);
	assert_int_equal(l.u.leased[0].status, XBD_S_NOTSYNCED);
	assert_int_equal(l.u.leased[0].slot, SLOT);
	assert_int_equal(l.u.leased[1].shard, OTHER);
	assert_int_equal(replica_lease_left(g->r, SHARD, g->now), GRACE);
	assert_int_equal(replica_lease_left(g->r, OTHER, g->now), GRACE);
	rig_silent(g);
}

static uint64_t renew_both(struct rig *g)
{
	struct lease_list l = {0};

	add(g, &l, SHARD, 5, 0);
	add(g, &l, OTHER, 6, 0);
	send_list(g, ALICE, &l);
	answered(g, ALICE, 2);
	return g->sent[g->taken - 1].s.ver2;
}

static void poll_shard(struct rig *g, uint64_t flags)
{
	struct xbd_send s = {
		.type = XBD_T_INFO, .sender = XBD_SLOT_NONE, .shard = SHARD, .ver2 = flags};

	rig_send(g, BOB, &s);
	rig_sent(g, XBD_T_INFO_R, BOB);
}

static void a_list_is_unwatched_only_if_no_standby_polls_any_of_its_shards(void **state)
{
	struct rig *g = *state;

	hold_other(g);
	promise(g, SHARD, ALICE, 5);
	promise(g, OTHER, ALICE, 6);
	g->st->state[SHARD].synced = 5;
	g->st->state[OTHER].synced = 6;
	poll_shard(g, XBD_INFO_USED); /* as xbd status does */
	assert_int_equal(renew_both(g), XBD_LEASED_UNWATCHED);
	poll_shard(g, 0);
	rig_pass(g, 4000 * MS);
	assert_int_equal(renew_both(g), 0);
	rig_pass(g, 1000 * MS);
	assert_int_equal(renew_both(g), XBD_LEASED_UNWATCHED);
}

static void a_list_carries_commit_points(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	rig_own(g, ALICE, 5, true);
	add(g, &l, SHARD, 5, XBD_VER(5, (1ull << 33) + 7));
	send_list(g, ALICE, &l);
	assert_int_equal(answered(g, ALICE, 1).u.leased[0].status, XBD_S_OK);
	rig_promise(g, BOB, 6);
	rig_pass(g, GRACE);
	fake_end_all(g->st);
	assert_int_equal(((const struct xbd_state *)rig_sent(g, XBD_T_PROMISED, BOB)->s.body)->comp,
			 XBD_VER(5, (1ull << 33) + 7));
}

/* One list, in which only the first lease is to be granted. */
static void each_lease_of_a_list_is_judged_by_itself(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	hold_other(g);
	promise(g, SHARD, ALICE, 5);
	promise(g, OTHER, BOB, 7);
	add(g, &l, SHARD, 5, 0);
	add(g, &l, OTHER, 5, 0);   /* of an owner that was fenced */
	add(g, &l, MISSING, 5, 0); /* not held */
	add(g, &l, SHARD, 5, 0);
	l.u.lease[3].slot = 1; /* for another replica of the shard */
	send_list(g, ALICE, &l);
	assert_int_equal(g->sent[g->taken].s.type, XBD_T_STALE);
	assert_int_equal(g->sent[g->taken].s.shard, OTHER);
	assert_int_equal(XBD_VER_EPOCH(g->sent[g->taken++].s.ver), 7);
	assert_int_equal(g->sent[g->taken].s.type, XBD_T_LEASED);
	assert_int_equal(g->sent[g->taken++].s.status, XBD_S_NOSHARD);
	assert_int_equal(answered(g, ALICE, 1).u.leased[0].shard, SHARD);
	rig_silent(g);
	assert_int_equal(replica_lease_left(g->r, SHARD, g->now), GRACE);
	assert_int_equal(replica_lease_left(g->r, OTHER, g->now), 0);
	assert_int_equal(rig_counters(g).astray, 1);
}

static void a_damaged_block_is_named_in_an_answer_of_its_own(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	rig_own(g, ALICE, 5, true);
	g->st->bad_ver = XBD_VER(3, 3);
	g->st->bad_block = 9;
	add(g, &l, SHARD, 5, 0);
	send_list(g, ALICE, &l);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.block, 9);
	rig_silent(g);
}

/* A list in an epoch of its own making: XDP does not look into it. */
static void nonsense_in_a_list_changes_nothing(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	rig_own(g, ALICE, 5, true);
	add(g, &l, SHARD, 5, 0);
	add(g, &l, SHARD, 5, 0);
	l.u.lease[0].ver = 9; /* epoch 0 */
	l.u.lease[1].slot = XBD_SLOTS;
	send_list(g, ALICE, &l);
	rig_silent(g);
	assert_int_equal(replica_lease_left(g->r, SHARD, g->now), 0);
}

static void a_store_says_that_it_takes_lists(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	rig_lease(g, ALICE, 5, 0);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.count, XBD_LEASES_MAX);
	rig_restart(g);
	rig_lease(g, ALICE, 5, 0);
	assert_int_equal(g->sent[g->taken].s.status, XBD_S_INVALID);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.count, XBD_LEASES_MAX);
}

static uint64_t get_request(struct rig *g)
{
	rig_pass(g, 500 * MS);
	rig_lease(g, ALICE, 5, 0);
	return rig_sent(g, XBD_T_LEASED, ALICE)->s.ver2 & ~XBD_LEASED_UNWATCHED;
}

static void a_store_says_how_much_room_it_has(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	rig_lease(g, ALICE, 5, 0);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.commit, 13); /* none, which is told */
	g->st->room = 5 * XBD_BLOCK_SIZE;
	rig_lease(g, ALICE, 5, 0);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.commit, 5 * XBD_BLOCK_SIZE + 13);
}

static void report_compared(struct rig *g, uint64_t first, uint32_t end)
{
	struct xbd_send s = rig_ask(g, XBD_T_REGIONS, 5);

	s.block = end;
	s.commit = first << 32 | XBD_REGIONS_COMPARED;
	rig_send(g, ALICE, &s);
	fake_end_all(g->st);
	rig_sent(g, XBD_T_REGIONS_R, ALICE);
}

static void a_comparison_is_requested_until_it_has_covered_the_shard(void **state)
{
	struct rig *g = *state;
	struct lease_list l = {0};

	rig_own(g, ALICE, 5, true);
	replica_request_comparison(g->r, SHARD);
	add(g, &l, SHARD, 5, 0);
	send_list(g, ALICE, &l);
	assert_int_equal(rig_sent(g, XBD_T_LEASED, ALICE)->s.ver2,
			 XBD_LEASED_COMPARE | XBD_LEASED_UNWATCHED);
	report_compared(g, 0, 300);
	report_compared(g, 0, 100);
	report_compared(g, 301, XBD_REGIONS_END);
	replica_request_comparison(g->r, SHARD);
	assert_int_equal(get_request(g), XBD_LEASED_COMPARE | 300);
	report_compared(g, 300, XBD_REGIONS_END);
	assert_int_equal(get_request(g), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
		T(a_list_renews_the_lease_of_each_shard),
		T(a_list_is_unwatched_only_if_no_standby_polls_any_of_its_shards),
		T(a_list_carries_commit_points),
		T(each_lease_of_a_list_is_judged_by_itself),
		T(a_damaged_block_is_named_in_an_answer_of_its_own),
		T(nonsense_in_a_list_changes_nothing),
		T(a_store_says_that_it_takes_lists),
		T(a_store_says_how_much_room_it_has),
		T(a_comparison_is_requested_until_it_has_covered_the_shard),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
