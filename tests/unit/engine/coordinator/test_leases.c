/* SPDX-License-Identifier: BSD-2-Clause */
/* Leases of many shards: few messages, to nodes of any version. And what else idle shards cost. */
#include "crowd.h"

#include <sys/resource.h>

#define SECOND (1000 * MS)
#define BLOCKS XBD_RANGE_BLOCKS

static void an_idle_volume_costs_packets_by_its_stores(void **state)
{
	static const uint32_t shards[] = {12, 60, 240}; /* at most 60 replicas on each store */

	for (unsigned i = 0; i < sizeof(shards) / sizeof(shards[0]); i++) {
		struct crowd *c = crowd_new(shards[i], 12, BLOCKS);

		assert_int_equal(crowd_count(c, 10 * SECOND), 10 * CROWD_INTERVALS * 12);
		assert_int_equal(c->notes[CO_EVENT_REPLICA_DOWN], 0);
		crowd_free(c);
	}
}

static void a_list_that_is_full_is_followed_by_another(void **state)
{
	struct crowd *c = crowd_new(2 * XBD_LEASES_MAX + 2, CROWD_REPLICAS, BLOCKS);

	assert_int_equal(crowd_count(c, SECOND), 3 * CROWD_INTERVALS * CROWD_REPLICAS);
	crowd_free(c);
}

static void a_single_lease_needs_no_list(void **state)
{
	struct crowd *c = crowd_new(1, CROWD_REPLICAS, BLOCKS);

	assert_int_equal(crowd_count(c, SECOND), CROWD_INTERVALS * CROWD_REPLICAS);
	for (unsigned i = 0; i < CROWD_REPLICAS; i++)
		assert_int_equal(c->store[i].lists, 0);
	crowd_free(c);
}

static void an_unreachable_node_gets_one_probe_per_round(void **state)
{
	struct crowd *c = crowd_new(20, CROWD_REPLICAS, BLOCKS);

	c->store[1].silent = true;
	crowd_run(c, SECOND);
	assert_int_equal(c->notes[CO_EVENT_REPLICA_DOWN], 20);
	assert_int_equal(crowd_count(c, SECOND), CROWD_INTERVALS * (2 + 1));
	c->store[1].silent = false;
	crowd_run(c, SECOND);
	assert_int_equal(c->notes[CO_EVENT_REPLICA_UP], 20);
	assert_int_equal(crowd_count(c, SECOND), CROWD_INTERVALS * 3);
	crowd_free(c);
}

static void an_idle_volume_is_woken_for_its_leases_alone(void **state)
{
	struct crowd *c = crowd_new(100, 12, BLOCKS);
	unsigned before = c->ticks;

	crowd_run(c, 10 * SECOND);
	/* when they are due, and when the answers are here */
	assert_in_range(c->ticks - before, 10 * CROWD_INTERVALS, 2 * 10 * CROWD_INTERVALS + 2);
	crowd_free(c);
}

/* A socket has room for some hundred answers, and what is lost is asked for again and again. */
static void shards_are_opened_some_at_a_time(void **state)
{
	struct crowd *c = crowd_new(500, 12, BLOCKS);

	assert_in_range(c->burst, 30, 200);
	crowd_free(c);
}

/* In MiB, at most. */
static long memory(void)
{
	struct rusage usage;

	assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
	return usage.ru_maxrss >> 10;
}

static void shards_without_writes_take_hardly_any_memory(void **state)
{
	long before = memory();
	struct crowd *c = crowd_new(16, CROWD_REPLICAS, XBD_SHARD_BLOCKS_MAX);

	assert_true(memory() - before < 512);
	crowd_free(c);
}

static void ignore_request(struct co_req *req)
{
}

/* No version is ever on all stores, because one is down. */
static void writes_all_over_a_tebibyte_take_bounded_memory(void **state)
{
	static uint8_t data[XBD_BLOCK_SIZE] __attribute__((aligned(XBD_BLOCK_SIZE)));
	struct crowd *c = crowd_new(16, CROWD_REPLICAS, XBD_SHARD_BLOCKS_MAX);
	long before = memory();

	c->acknowledges = c->store[2].silent = true;
	crowd_run(c, SECOND);
	for (uint64_t offset = 0; offset < 1ull << 40; offset += 8 << 20) {
		struct co_req req = {.kind = CO_WRITE,
				     .refs = 1,
				     .res = 1,
				     .offset = offset,
				     .len = sizeof(data),
				     .buf = data,
				     .done = ignore_request,
				     .release = ignore_request};

		co_submit(c->co, c->now, &req);
		crowd_run(c, MS / 10);
		assert_int_equal(req.res, 0);
		assert_int_equal(req.refs, 1);
	}
	assert_in_range(memory() - before, 0, 40);
	crowd_free(c);
}

/* Another host that opens at the same time has taken the first shard after it began to serve. */
static void no_write_starts_before_all_shards_are_confirmed(void **state)
{
	static uint8_t data[XBD_BLOCK_SIZE] __attribute__((aligned(XBD_BLOCK_SIZE)));
	struct crowd *c = crowd_start(2, 3, XBD_RANGE_BLOCKS);
	struct co_req req = {.kind = CO_WRITE,
			     .offset = (uint64_t)XBD_RANGE_BLOCKS * XBD_BLOCK_SIZE,
			     .len = sizeof(data),
			     .buf = data,
			     .done = ignore_request,
			     .release = ignore_request};

	c->lost_first = true;
	crowd_run(c, 50 * MS);
	assert_true(co_is_serving(c->co));
	co_submit(c->co, c->now, &req);
	crowd_run(c, 200 * MS);
	assert_int_equal(c->writes, 0);
	c->lost_first = false;
	crowd_run(c, 1000 * MS);
	assert_true(c->writes > 0);
	crowd_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_write_starts_before_all_shards_are_confirmed),
		cmocka_unit_test(an_idle_volume_costs_packets_by_its_stores),
		cmocka_unit_test(a_list_that_is_full_is_followed_by_another),
		cmocka_unit_test(a_single_lease_needs_no_list),
		cmocka_unit_test(an_unreachable_node_gets_one_probe_per_round),
		cmocka_unit_test(an_idle_volume_is_woken_for_its_leases_alone),
		cmocka_unit_test(shards_are_opened_some_at_a_time),
		cmocka_unit_test(shards_without_writes_take_hardly_any_memory),
		cmocka_unit_test(writes_all_over_a_tebibyte_take_bounded_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
