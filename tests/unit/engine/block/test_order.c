/* SPDX-License-Identifier: BSD-2-Clause */
/* Late writes of remote clients, and writers on several machines. */
#include "base/time.h"
#include "fixture.h"

static const struct blk_request change = {.op = BLK_ZERO, .len = XBD_BLOCK_SIZE};
static const struct blk_request flush = {.op = BLK_FLUSH};
static const struct blk_machine first = {{10, 0, 0, 1}}, second = {{10, 0, 0, 2}};

static void advance_time(uint64_t ms)
{
	while (ms--) {
		memory.now_ns += NS_MS;
		settle();
	}
}

static void expect_held_until_proof(struct null_client *c)
{
	struct null_request r = {change};

	c->presence = BLK_UNCONFIRMED;
	null_submit(c, &r);
	advance_time(40);
	assert_int_equal(r.completions, 0);
	c->presence = BLK_PRESENT;
	advance_time(10);
	assert_true(r.completions == 1 && !r.req.result);
}

static void a_remote_write_needs_proof_after_another_client_has_begun(void **state)
{
	blk_channel_set_remote(&a.channel, &first);
	blk_channel_set_remote(&b.channel, &first);
	a.presence = BLK_UNCONFIRMED;
	assert_int_equal(execute(&a, change), 0);
	assert_int_equal(execute(&b, flush), 0);
	expect_held_until_proof(&a);
	assert_int_equal(execute(&b, change), 0);
	expect_held_until_proof(&a);
	a.presence = b.presence = BLK_UNCONFIRMED; /* from now on, both write freely */
	assert_int_equal(execute(&b, change), 0);
	assert_int_equal(execute(&a, change), 0);
}

static void the_first_write_beside_an_earlier_client_needs_proof(void **state)
{
	assert_int_equal(execute(&a, change), 0);
	blk_channel_set_remote(&b.channel, &first);
	expect_held_until_proof(&b);
}

static void a_remote_write_needs_proof_after_a_handover(void **state)
{
	blk_channel_set_remote(&a.channel, &first);
	assert_int_equal(execute(&a, flush), 0);
	blk_hold(&blk);
	blk_resume(&blk);
	expect_held_until_proof(&a);
}

static void a_first_write_fences_all_channels_of_an_idle_remote_writer(void **state)
{
	struct null_client sibling = {0};

	null_connect(&sibling, &blk);
	blk_channel_set_remote(&sibling.channel, &first);
	blk_channel_set_remote(&a.channel, &first);
	assert_int_equal(execute(&a, change), 0);
	advance_time(200);
	assert_int_equal(execute(&b, change), 0);
	assert_int_equal(execute(&a, change), -ESHUTDOWN);
	assert_int_equal(execute(&sibling, change), -ESHUTDOWN);
	assert_int_equal(execute(&b, change), 0);
}

static void a_guest_migrates_between_machines_within_200_ms(void **state)
{
	struct null_request r = {change};

	blk_channel_set_remote(&a.channel, &first);
	blk_channel_set_remote(&b.channel, &second);
	assert_int_equal(execute(&b, flush), 0); /* the destination connects early */
	assert_int_equal(execute(&a, change), 0);
	null_submit(&b, &r);
	advance_time(180);
	assert_true(r.completions == 1 && !r.req.result);
	assert_int_equal(execute(&a, change), -ESHUTDOWN);
}

static void a_second_start_does_not_fence_a_busy_writer(void **state)
{
	struct null_request r = {change};

	blk_channel_set_remote(&a.channel, &first);
	blk_channel_set_remote(&b.channel, &second);
	assert_int_equal(execute(&a, change), 0);
	null_submit(&b, &r);
	advance_time(50);
	assert_int_equal(execute(&a, change), 0);
	advance_time(50);
	assert_true(r.completions == 1 && r.req.result == -ESHUTDOWN);
	assert_int_equal(execute(&a, change), 0);
}

static void stall_volume(uint64_t ms)
{
	while (ms--) {
		memory.now_ns += NS_MS;
		blk_run(&blk);
	}
}

static void a_second_start_does_not_fence_a_writer_that_waits_for_a_slow_volume(void **state)
{
	struct null_request slow = {change}, r = {change};

	blk_channel_set_remote(&a.channel, &first);
	blk_channel_set_remote(&b.channel, &second);
	null_submit(&a, &slow);
	stall_volume(200);
	null_submit(&b, &r);
	stall_volume(300);
	advance_time(50);
	assert_true(slow.completions == 1 && !r.completions);
	assert_int_equal(execute(&a, change), 0);
	advance_time(100);
	assert_true(r.completions == 1 && r.req.result == -ESHUTDOWN);
}

static void a_proof_from_before_a_write_in_flight_does_not_count(void **state)
{
	struct null_request slow = {change}, successor = {change}, late = {change};

	blk_channel_set_remote(&a.channel, &first);
	blk_channel_set_remote(&b.channel, &first);
	null_submit(&a, &slow);
	stall_volume(10);
	null_submit(&b, &successor);
	stall_volume(10);
	null_submit(&a, &late);
	stall_volume(10);
	a.presence = BLK_GONE; /* the reply to the slow write finds its socket closed */
	advance_time(50);
	assert_true(successor.completions == 1 && !successor.req.result);
	assert_true(late.completions == 1 && late.req.result == -ESHUTDOWN);
}

static void local_clients_and_readers_are_not_fenced(void **state)
{
	struct null_client reader = {0};

	null_connect(&reader, &blk);
	blk_channel_set_remote(&reader.channel, &second);
	blk_channel_set_remote(&b.channel, &first);
	assert_int_equal(execute(&a, change), 0);
	assert_int_equal(execute(&b, change), 0);
	assert_int_equal(execute(&a, change), 0);
	assert_int_equal(execute(&reader, flush), 0);
	assert_int_equal(execute(&b, change), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_remote_write_needs_proof_after_another_client_has_begun),
		TEST(the_first_write_beside_an_earlier_client_needs_proof),
		TEST(a_remote_write_needs_proof_after_a_handover),
		TEST(a_first_write_fences_all_channels_of_an_idle_remote_writer),
		TEST(a_guest_migrates_between_machines_within_200_ms),
		TEST(a_second_start_does_not_fence_a_busy_writer),
		TEST(a_second_start_does_not_fence_a_writer_that_waits_for_a_slow_volume),
		TEST(a_proof_from_before_a_write_in_flight_does_not_count),
		TEST(local_clients_and_readers_are_not_fenced),
	};

	return cmocka_run_group_tests_name("block-order", tests, NULL, NULL);
}
