/* SPDX-License-Identifier: BSD-2-Clause */
/* Rate limits. */
#include "base/time.h"
#include "fixture.h"

#define DEPTH 16

static uint8_t data[1 << 20];
static const struct iovec iov = {data, sizeof(data)};
static const struct blk_request small = {.op = BLK_WRITE, .len = 4096, .iov = &iov};

static void lift_limits(void)
{
	blk_set_limits(&blk, &(struct rate_limits){0});
	settle();
}

/* Both clients keep DEPTH requests in flight. Returns how many complete. */
static unsigned run_load(struct blk_request req, unsigned ms)
{
	static struct null_request r[2 * DEPTH];
	uint64_t end = memory.now_ns + ms * NS_MS;
	struct rate_limits limits = blk.limiter.limits;
	unsigned done = 0;

	for (unsigned i = 0; i < 2 * DEPTH; i++) {
		r[i].req = req;
		null_submit(i % 2 ? &a : &b, &r[i]);
	}
	for (; memory.now_ns < end; memory.now_ns += NS_MS) {
		settle();
		assert_int_equal(blk_oldest_ns(&blk, memory.now_ns), 0);
		for (unsigned i = 0; i < 2 * DEPTH; i++) {
			if (!r[i].completions)
				continue;
			assert_int_equal(r[i].req.result, 0);
			done++;
			null_submit(i % 2 ? &a : &b, &r[i]);
		}
	}
	lift_limits();
	blk_set_limits(&blk, &limits);
	return done;
}

static void requests_of_all_clients_share_the_limit(void **state)
{
	blk_set_limits(&blk, &(struct rate_limits){.iops = 500});
	assert_in_range(run_load(small, 10000), 5000, 5060);
}

static void a_request_of_many_parts_counts_once(void **state)
{
	blk_set_limits(&blk, &(struct rate_limits){.iops = 20});
	assert_in_range(
		run_load((struct blk_request){.op = BLK_READ, .len = 256 << 10, .iov = &iov},
			 10000),
		195, 205);
}

static void the_lower_of_both_limits_applies(void **state)
{
	blk_set_limits(&blk, &(struct rate_limits){.iops = 500, .bandwidth = 400 << 10});
	assert_in_range(run_load(small, 10000), 1000, 1020);
	assert_in_range(run_load((struct blk_request){.op = BLK_TRIM, .len = 1 << 20}, 2000), 1000,
			1060);
}

static void a_burst_is_used_once(void **state)
{
	blk_set_limits(&blk, &(struct rate_limits){.iops = 100, .burst_s = 5});
	assert_in_range(run_load(small, 10000), 1495, 1505);
}

static void delayed_writes_obey_the_handover_rules(void **state)
{
	struct null_request first = {small}, stays = {small}, leaves = {small};

	blk_set_limits(&blk, &(struct rate_limits){.iops = 1});
	null_submit(&a, &first);
	null_submit(&b, &leaves);
	null_submit(&a, &stays);
	settle();
	assert_int_equal(blk_delayed_ns(&blk, memory.now_ns + NS_MS), NS_MS);
	assert_int_equal(execute(&a, (struct blk_request){.op = BLK_FLUSH}), 0);
	blk_hold(&blk);
	b.presence = BLK_GONE;
	memory.now_ns += 10 * NS_S;
	settle();
	assert_int_equal(leaves.req.result, -ESHUTDOWN);
	assert_int_equal(memory.by_kind[CO_WRITE], 1);
	blk_resume(&blk);
	settle();
	assert_true(stays.completions == 1 && !stays.req.result);
}

static void a_cancelled_request_stops_waiting(void **state)
{
	struct null_request r = {small};

	blk_set_limits(&blk, &(struct rate_limits){.iops = 1});
	assert_int_equal(execute(&a, small), 0);
	null_submit(&a, &r);
	blk_cancel(&r.req);
	settle();
	assert_true(r.completions == 1 && memory.by_kind[CO_WRITE] == 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(requests_of_all_clients_share_the_limit),
		TEST(a_request_of_many_parts_counts_once),
		TEST(the_lower_of_both_limits_applies),
		TEST(a_burst_is_used_once),
		TEST(delayed_writes_obey_the_handover_rules),
		TEST(a_cancelled_request_stops_waiting),
	};

	return cmocka_run_group_tests_name("block-limit", tests, NULL, NULL);
}
