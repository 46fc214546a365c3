/* SPDX-License-Identifier: BSD-2-Clause */
/* The planner's step for one shard, in states that random events rarely bring about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/placement/moves.h"
#include "engine/placement/outage.h"

#define STORES 5u
#define GOALS  (PLACE_APART | PLACE_RELIEVE | PLACE_LEVEL)

static struct place_store store[STORES];
static struct place_shard shards[2], *const shard = shards;
static struct place_move steps[PLACE_MOVES_MAX(2)];

/* Three replicas on the first of five hosts. */
static int setup(void **state)
{
	static const struct xbd_uuid volume = {{1}};

	for (uint32_t i = 0; i < STORES; i++)
		store[i] = (struct place_store){.weight = 100, .host = i};
	shards[0] = shards[1] = (struct place_shard){&volume, 0, 0, 10, 3, {0, 1, 2}};
	return 0;
}

/* A plan changes the stores, so it gets copies. */
static int plan_shards(uint32_t nshards, unsigned goals)
{
	struct place_store copies[STORES];
	struct place_task t = {copies, shards, STORES, nshards, goals, 80};

	for (uint32_t i = 0; i < STORES; i++)
		copies[i] = store[i];
	return place_plan_moves(&t, steps);
}

static void expect_step(unsigned goals, enum place_reason why)
{
	assert_int_equal(plan_shards(1, goals), 1);
	assert_int_equal(steps[0].why, why);
}

/* Else one more failure during the move would cost the majority. */
static void expect_only_while_complete(unsigned goal, enum place_reason why)
{
	expect_step(goal, why);
	assert_int_equal(plan_shards(1, 0), 0);
	store[2].state = PLACE_ABSENT;
	assert_int_equal(plan_shards(1, GOALS), 0);
}

static void only_a_complete_shard_is_moved_apart(void **state)
{
	store[1].host = 0;
	expect_only_while_complete(PLACE_APART, PLACE_REASON_APART);
}

static void only_a_complete_shard_is_moved_to_its_class(void **state)
{
	shard->class = store[1].class = store[2].class = store[3].class = 1;
	expect_only_while_complete(PLACE_APART, PLACE_REASON_CLASS);
}

static void only_a_complete_shard_leaves_a_full_store(void **state)
{
	shard->data = 10;
	store[0].filled = 85;
	expect_only_while_complete(PLACE_RELIEVE, PLACE_REASON_FULL);
}

static void a_rack_without_the_class_does_not_stop_a_new_replica(void **state)
{
	shard->class = store[0].class = store[1].class = 1;
	shard->copies = 1;
	shard->wanted = 2;
	store[4].rack = 1;
	expect_step(0, PLACE_REASON_ADD);
	assert_int_equal(steps[0].to, 1);
}

static void a_replica_that_is_being_filled_keeps_its_space(void **state)
{
	store[0].closed = store[4].closed = true;
	shard->data = 50;
	shards[1] =
		(struct place_shard){shard->volume, 0, 1, 50, 1, {3}, .data = 50, .served = true};
	assert_int_equal(plan_shards(2, 0), 1);
	shards[1].lacking = 1;
	assert_int_equal(plan_shards(2, 0), 0);
}

static void an_addition_that_is_no_longer_wanted_is_dropped(void **state)
{
	shard->adding = 1 << 2;
	expect_step(0, PLACE_REASON_ADD);
	shard->wanted = 2;
	expect_step(0, PLACE_REASON_DROP);
	assert_int_equal(steps[0].copy, 2);
}

static void a_shard_has_one_step_at_a_time(void **state)
{
	shard->witness = 4;
	shard->witness_leaves = true;
	expect_step(0, PLACE_REASON_WITNESS);
	shard->leaving = 1;
	shard->target = 3;
	shard->lacking = 1 << 1;
	expect_step(0, PLACE_REASON_BEGUN);
}

static void an_owner_repairs_its_own_witness(void **state)
{
	shard->witness = 4;
	shard->witness_lacks = true;
	expect_step(0, PLACE_REASON_REPAIR);
	shard->served = true;
	assert_int_equal(plan_shards(1, 0), 0);
}

static void a_failed_disk_is_replaced_without_the_wait(void **state)
{
	const struct place_sighting seen[STORES] = {{.sign = PLACE_FAILED}, {.sign = PLACE_SILENT}};

	assert_int_equal(place_judge_stores(store, seen, STORES, 600), 0);
	assert_int_equal(store[0].state, PLACE_OUT);
	assert_int_equal(store[1].state, PLACE_ABSENT);
}

static bool has_majority(void)
{
	uint32_t held[STORES] = {0};

	for (uint32_t k = 0; k < shard->copies; k++)
		if (++held[store[shard->store[k]].host] > 1 &&
		    held[store[shard->store[k]].host] > shard->copies / 2)
			return true;
	return false;
}

static void reduce_without_majority(void)
{
	for (unsigned n = 0; shard->copies > shard->wanted; n++) {
		assert_true(n < STORES);
		assert_int_equal(plan_shards(1, 0), 1);
		if (steps[0].why == PLACE_REASON_DROP)
			shard->store[steps[0].copy] = shard->store[--shard->copies];
		else
			shard->store[steps[0].copy] = steps[0].to;
		assert_false(has_majority());
	}
}

/* Every layout on three or more machines, with each store in turn as the one that should leave. */
static void no_drop_leaves_a_majority_on_a_machine(void **state)
{
	for (uint32_t n = 0; n < 1024 * STORES * 3; n++) {
		uint32_t hosts = 0, worst = n / 1024 % STORES, flaw = n / 1024 / STORES;

		setup(state);
		for (uint32_t i = 0; i < STORES; i++) {
			store[i].host = n >> 2 * i & 3;
			hosts |= 1u << store[i].host;
		}
		store[worst].filled = flaw == 0 ? 50 : 0;
		store[worst].state = flaw == 1 && worst < 3 ? PLACE_ABSENT : PLACE_UP;
		store[worst].closed = flaw == 2 && worst < 3;
		for (uint32_t copies = 3; copies <= STORES; copies++)
			for (uint32_t wanted = 1; wanted < copies; wanted++) {
				*shard = (struct place_shard){shard->volume,   0,     0, 10, copies,
							      {0, 1, 2, 3, 4}, wanted};
				if (__builtin_popcount(hosts) >= 3 && !has_majority())
					reduce_without_majority();
			}
	}
}

static void a_pair_keeps_no_replica_beside_its_witness(void **state)
{
	shard->wanted = 2;
	shard->has_witness = true;
	shard->witness = 4;
	for (store[4].host = 0; store[4].host < 3; store[4].host++) {
		expect_step(0, PLACE_REASON_DROP);
		assert_int_equal(steps[0].copy, store[4].host);
	}
}

/* Else the drops would wait forever. */
static void a_replica_that_is_gone_leaves_if_no_store_can_replace_it(void **state)
{
	*shard = (struct place_shard){shard->volume, 0, 0, 10, 4, {0, 1, 2, 3}, 2};
	store[1].host = 0;
	store[3].state = PLACE_OUT;
	expect_step(0, PLACE_REASON_REPLACE);
	store[4].closed = true;
	expect_step(0, PLACE_REASON_DROP);
	assert_int_equal(steps[0].copy, 3);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_complete_shard_is_moved_apart),
		TEST(only_a_complete_shard_is_moved_to_its_class),
		TEST(only_a_complete_shard_leaves_a_full_store),
		TEST(a_rack_without_the_class_does_not_stop_a_new_replica),
		TEST(a_replica_that_is_being_filled_keeps_its_space),
		TEST(an_addition_that_is_no_longer_wanted_is_dropped),
		TEST(a_shard_has_one_step_at_a_time),
		TEST(an_owner_repairs_its_own_witness),
		TEST(a_failed_disk_is_replaced_without_the_wait),
		TEST(no_drop_leaves_a_majority_on_a_machine),
		TEST(a_pair_keeps_no_replica_beside_its_witness),
		TEST(a_replica_that_is_gone_leaves_if_no_store_can_replace_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
