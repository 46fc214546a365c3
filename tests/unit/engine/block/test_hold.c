/* SPDX-License-Identifier: BSD-2-Clause */
/* Quiescing, held requests, and the fencing of old writers. */
#include "base/time.h"
#include "fixture.h"

static const struct blk_request change = {.op = BLK_ZERO, .len = XBD_BLOCK_SIZE};
static const struct blk_request flush = {.op = BLK_FLUSH};

static void advance_time(uint64_t ms)
{
	memory.now_ns += ms * NS_MS;
	settle();
}

static void held_requests_run_after_resume(void **state)
{
	struct null_request before = {change}, held = {change};

	null_submit(&a, &before);
	blk_hold(&blk);
	null_submit(&a, &held);
	assert_int_equal(blk.in_flight, 1);
	assert_int_equal(execute(&a, flush), 0);
	assert_int_equal(blk.in_flight, 0);
	assert_true(before.completions && !held.completions);
	assert_true(blk_waiters(&blk).any && blk_waiters(&blk).writer);
	blk_resume(&blk);
	assert_int_equal(blk_deadline(&blk), 0);
	settle();
	assert_true(held.completions == 1 && !held.req.result && !blk_waiters(&blk).any);
}

static void a_fenced_request_is_held_only_if_the_volume_may_return(void **state)
{
	struct null_request r = {change};

	memory.fail_to = SIZE;
	memory.fail_res = -XBD_EFENCED;
	assert_int_equal(execute(&a, change), -XBD_EFENCED);
	blk.holds_when_fenced = true;
	null_submit(&a, &r);
	settle();
	assert_true(blk.holds && !r.completions && !blk.in_flight);
	memory.fail_to = 0;
	blk_resume(&blk);
	settle();
	assert_true(r.completions == 1 && !r.req.result);
}

static void a_held_request_waits_for_a_sign_of_its_client(void **state)
{
	struct null_request r = {change};

	blk_hold(&blk);
	a.presence = BLK_UNCONFIRMED;
	null_submit(&a, &r);
	settle();
	assert_true(blk_waiters(&blk).any);
	advance_time(1000);
	assert_false(blk_waiters(&blk).any);
	blk_resume(&blk);
	settle();
	assert_int_equal(memory.by_kind[CO_ZERO], 0);
	a.presence = BLK_PRESENT;
	advance_time(1000);
	assert_true(r.completions == 1 && !r.req.result);
}

static void nothing_of_a_departed_client_runs(void **state)
{
	struct null_request r = {{.op = BLK_ZERO, .flags = BLK_KEEP_SPACE, .len = SIZE}};
	struct null_request queued = {change};

	blk_hold(&blk);
	null_submit(&a, &r);
	null_submit(&a, &queued);
	a.presence = BLK_GONE;
	blk_resume(&blk);
	settle();
	assert_int_equal(r.req.result, -ESHUTDOWN);
	assert_int_equal(queued.req.result, -ESHUTDOWN);
	assert_int_equal(memory.by_kind[CO_WRITE] + memory.by_kind[CO_ZERO], 0);
}

static void only_writers_and_their_sibling_channels_are_fenced(void **state)
{
	struct null_client later = {0};

	blk_mark_writers(&blk);
	assert_int_equal(blk_fence_writers(&blk), 0);
	assert_int_equal(execute(&a, change), 0);
	blk_mark_writers(&blk);
	null_connect(&later, &blk);
	assert_int_equal(blk_fence_writers(&blk), 2);
	assert_int_equal(execute(&a, flush), -ESHUTDOWN);
	assert_int_equal(execute(&b, change), -ESHUTDOWN);
	assert_int_equal(execute(&later, change), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(held_requests_run_after_resume),
		TEST(a_fenced_request_is_held_only_if_the_volume_may_return),
		TEST(a_held_request_waits_for_a_sign_of_its_client),
		TEST(nothing_of_a_departed_client_runs),
		TEST(only_writers_and_their_sibling_channels_are_fenced),
	};

	return cmocka_run_group_tests_name("block-hold", tests, NULL, NULL);
}
