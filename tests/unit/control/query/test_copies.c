/* SPDX-License-Identifier: BSD-2-Clause */
/* What follows from the answers of a volume's nodes. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "control/query/holdings.h"
#include "control/query/take_over.h"

static struct cluster cl;
static struct meta_shard shard;
static struct meta_volume v;
static struct copy copy[1][XBD_SLOTS];
static struct xbd_record record;
static struct copies copies = {.v = &v, .of = copy, .record = &record};

/* Three copies of a volume that its host has closed in epoch 5. */
static int setup(void **state)
{
	shard = (struct meta_shard){.id = 7};
	v = (struct meta_volume){.name = "v", .nshards = 1, .shards = &shard};
	memset(copy, 0, sizeof(copy));
	record = (struct xbd_record){0};
	for (unsigned i = 0; i < 3; i++) {
		snprintf(shard.member[i].node, sizeof(shard.member[i].node), "n%u", i);
		copy[0][i] = (struct copy){.here = true,
					   .held = true,
					   .closed = true,
					   .name = {{(uint8_t)(i + 1)}},
					   .promised = 5,
					   .synced = 5,
					   .commit = XBD_VER(5, 9)};
	}
	return 0;
}

static void a_closed_volume_is_free(void **state)
{
	assert_int_equal(copies_check_free(&copies, &cl), 0);
	copy[0][2].promised = 8;
	assert_int_equal(copies_epoch(&copies, 0), 8);
	copy[0][1] = (struct copy){0}; /* does not answer */
	assert_int_equal(copies_check_free(&copies, &cl), 0);
}

static void a_volume_is_not_free_while_one_store_knows_an_owner(void **state)
{
	copy[0][1].owned = true;
	copy[0][0] = copy[0][2] = (struct copy){0};
	assert_int_equal(copies_check_free(&copies, &cl), -EBUSY);
	assert_non_null(strstr(cl.why, "node n1"));
}

static void a_host_that_did_not_close_may_come_back(void **state)
{
	copy[0][0].closed = false;
	assert_int_equal(copies_check_free(&copies, &cl), 0); /* that store has just started */
	copy[0][1].closed = false;
	assert_int_equal(copies_check_free(&copies, &cl), -EAGAIN);
	copy[0][1].quiet_ms = COPIES_QUIET_MS;
	assert_int_equal(copies_check_free(&copies, &cl), 0);
	copy[0][1].quiet_ms = 5000;
	assert_int_equal(copies_check_free(&copies, &cl), -EAGAIN);
	copies.patience_ms = 5000;
	assert_int_equal(copies_check_free(&copies, &cl), 0);
	copies.patience_ms = 0;
}

static void restarted_stores_wait_for_an_idle_owner(void **state)
{
	copies.patience_ms = 5000;
	for (unsigned i = 0; i < 3; i++) {
		copy[0][i].closed = false;
		copy[0][i].unheard = true;
		copy[0][i].quiet_ms = 9000;
	}
	assert_int_equal(copies_check_free(&copies, &cl), -EAGAIN);
	assert_true(copies_may_have_idle_owner(&copies));
	copy[0][0].quiet_ms = copy[0][1].quiet_ms = COPIES_REST_MS;
	assert_int_equal(copies_check_free(&copies, &cl), 0);
	copies.patience_ms = 0;
}

static void only_a_majority_can_say_that_a_volume_is_free(void **state)
{
	copy[0][0].here = copy[0][1].here = false;
	assert_int_equal(copies_check_free(&copies, &cl), -ENOTCONN);
	snprintf(shard.member[3].node, sizeof(shard.member[3].node), "n3");
	shard.joining = 1 << 3;
	copy[0][3] = copy[0][2];
	assert_int_equal(copies_check_free(&copies, &cl), -ENOTCONN); /* it does not count yet */
}

static void a_copy_that_lacks_something_is_found(void **state)
{
	for (unsigned i = 0; i < 3; i++)
		assert_false(copies_lacks(&copies, 0, i));
	copy[0][0].commit = XBD_VER(5, 8);
	copy[0][1].synced = 4;
	copy[0][2].commit = XBD_VER(5, 10);
	assert_true(copies_lacks(&copies, 0, 0));
	assert_true(copies_lacks(&copies, 0, 1));
	assert_false(copies_lacks(&copies, 0, 2));
	copy[0][2].held = false; /* a new disk */
	assert_true(copies_lacks(&copies, 0, 2));
	copy[0][2].here = false; /* who knows? */
	assert_false(copies_lacks(&copies, 0, 2));
}

static void after_a_crash_of_the_host_other_commit_points_say_nothing(void **state)
{
	copy[0][0].closed = copy[0][1].closed = copy[0][2].closed = false;
	copy[0][0].commit = XBD_VER(5, 8);
	assert_false(copies_lacks(&copies, 0, 0));
}

static void disks_declared_lost_have_no_vote(void **state)
{
	copy[0][1] = copy[0][2] = (struct copy){0};
	assert_int_equal(copies_check_free(&copies, &cl), -ENOTCONN);
	record = (struct xbd_record){.n = 1, .member = {copy[0][0].name}};
	assert_int_equal(copies_check_free(&copies, &cl), 0);
	copy[0][0].closed = false;
	assert_int_equal(copies_check_free(&copies, &cl), -EAGAIN);
}

static void blank_disks_do_not_make_a_majority(void **state)
{
	record = (struct xbd_record){.n = 3, .member = {copy[0][0].name, {{8}}, {{9}}}};
	copy[0][1].held = copy[0][2].held = false;
	assert_int_equal(copies_check_free(&copies, &cl), -ENOTCONN);
}

static void a_disk_is_lost_only_if_the_current_record_has_dropped_it(void **state)
{
	v.replicas = 3;
	copy[0][1] = copy[0][2] = (struct copy){0};
	assert_false(copies_is_lost(&copies, 0, 2)); /* no record was read */
	record = (struct xbd_record){.n = 2, .member = {{{1}}, {{2}}}};
	assert_false(copies_is_lost(&copies, 0, 1)); /* only down */
	assert_true(copies_is_lost(&copies, 0, 2));
	copy[0][2].here = true;
	assert_false(copies_is_lost(&copies, 0, 2));
	copy[0][2].here = false;
	v.gen++; /* a later declaration may have been the opposite one */
	assert_false(copies_is_lost(&copies, 0, 2));
}

static void only_a_forced_opening_fences_a_live_owner(void **state)
{
	assert_int_equal(take_over_decide(OPENER_FORCED, OWNER_LIVE, -EBUSY), 0);
	for (enum opener o = OPENER_IF_FREE; o < OPENERS; o++) {
		assert_int_equal(take_over_decide(o, OWNER_NONE, 0), 0);
		assert_int_equal(take_over_decide(o, OWNER_LIVE, -EBUSY), -EBUSY);
		assert_int_not_equal(take_over_decide(o, OWNER_PROGRAM_HERE, -EBUSY), 0);
		assert_int_not_equal(take_over_decide(o, OWNER_UNHEARD, -EAGAIN), 0);
		assert_int_equal(take_over_decide(o, OWNER_UNREPORTED, -ENOTCONN), -ENOTCONN);
	}
}

static void a_silent_owner_delays_a_repair_and_prevents_optional_work(void **state)
{
	assert_int_equal(take_over_decide(OPENER_MAINTENANCE, OWNER_SILENT, -EAGAIN), -EAGAIN);
	assert_int_equal(take_over_decide(OPENER_MAINTENANCE, OWNER_SILENT, 0), 0);
	assert_int_equal(take_over_decide(OPENER_OPTIONAL, OWNER_SILENT, 0), -EHOSTDOWN);
	assert_int_equal(take_over_decide(OPENER_OPTIONAL, OWNER_DEAD_HERE, 0), 0);
}

/* Until the change is complete, an opening may still need the vote of the former member. */
static void a_joint_record_does_not_exclude_the_replica_that_leaves(void **state)
{
	const struct xbd_uuid leaving = {{1}}, joining = {{2}};
	struct holding all[] = {
		{.name = leaving,
		 .rec = {.bal = 2, .n = 1, .member = {leaving}, .base = {leaving}}},
		{.name = joining,
		 .rec = {.bal = 3, .n = 1, .member = {joining}, .base = {leaving}}},
	};
	const struct holdings list = {.all = all, .n = 2};

	assert_false(holdings_exclude(&list, &all[0]));
	all[1].rec.base[0] = joining;
	assert_true(holdings_exclude(&list, &all[0]));
	assert_false(holdings_exclude(&list, &all[1]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_forced_opening_fences_a_live_owner),
		cmocka_unit_test(a_silent_owner_delays_a_repair_and_prevents_optional_work),
		cmocka_unit_test_setup(disks_declared_lost_have_no_vote, setup),
		cmocka_unit_test_setup(a_disk_is_lost_only_if_the_current_record_has_dropped_it,
				       setup),
		cmocka_unit_test_setup(blank_disks_do_not_make_a_majority, setup),
		cmocka_unit_test(a_joint_record_does_not_exclude_the_replica_that_leaves),
		cmocka_unit_test_setup(a_closed_volume_is_free, setup),
		cmocka_unit_test_setup(restarted_stores_wait_for_an_idle_owner, setup),
		cmocka_unit_test_setup(a_volume_is_not_free_while_one_store_knows_an_owner, setup),
		cmocka_unit_test_setup(a_host_that_did_not_close_may_come_back, setup),
		cmocka_unit_test_setup(only_a_majority_can_say_that_a_volume_is_free, setup),
		cmocka_unit_test_setup(a_copy_that_lacks_something_is_found, setup),
		cmocka_unit_test_setup(after_a_crash_of_the_host_other_commit_points_say_nothing,
				       setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
