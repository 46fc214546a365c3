/* SPDX-License-Identifier: BSD-2-Clause */
/* Volumes of one event loop take turns. */
#include "base/time.h"
#include "fixture.h"

#define DEPTH 256

static uint8_t data[1 << 20];
static const struct iovec iov = {data, sizeof(data)};
static struct null_request deep[DEPTH];
static struct blk_group group;
static struct blk other;
static struct null_client neighbor;

static int set_up_group(void **state)
{
	const struct blk_config cfg = {.group = &group, .channels_max = 2};

	group = (struct blk_group){0};
	a = b = neighbor = (struct null_client){0};
	if (memory_init(&memory, SIZE, 4096) || memory_attach(&memory, &blk, cfg) ||
	    memory_attach(&memory, &other, cfg))
		return -1;
	memory.now_ns = 1;
	null_connect(&a, &blk);
	null_connect(&b, &blk);
	null_connect(&neighbor, &other);
	return 0;
}

/* Returns how many parts the volume has got in it. */
static size_t turn(void)
{
	blk_run(&blk);
	blk_end_turn(&blk);
	return memory_run(&memory, 4096);
}

static int tear_down_group(void **state)
{
	while (turn())
		;
	blk_free(&other);
	return tear_down(state);
}

static void use_other_volume(void)
{
	struct null_request r = {{.op = BLK_READ, .len = 4096, .iov = &iov}};

	null_submit(&neighbor, &r);
	assert_int_equal(memory_run(&memory, 1), 1);
	blk_end_turn(&other);
}

static void submit_writes(struct null_client *c, unsigned n, uint64_t len)
{
	for (unsigned i = 0; i < n; i++) {
		deep[i].req = (struct blk_request){.op = BLK_WRITE, .len = len, .iov = &iov};
		null_submit(c, &deep[i]);
	}
}

static void begin_sharing(void)
{
	use_other_volume();
	submit_writes(&a, 1, 4096);
	assert_int_equal(turn(), 1);
}

static void a_volume_alone_keeps_large_batches(void **state)
{
	for (unsigned i = 0; i < 3; i++) {
		submit_writes(&a, DEPTH, 4096);
		assert_int_equal(turn(), DEPTH);
		blk_end_turn(&other); /* it runs, but has no request */
	}
}

static void a_deep_queue_yields_while_another_volume_is_busy(void **state)
{
	begin_sharing();
	submit_writes(&a, DEPTH, 4096);
	for (unsigned i = 0; i < 4; i++) {
		assert_int_equal(turn(), 16);
		assert_int_equal(blk_deadline(&blk), 0);
		assert_false(blk_is_starved(&blk)); /* that would skip slow replicas */
	}
	memory.now_ns += NS_S;
	assert_int_equal(turn(), 16);
	assert_int_equal(turn(), DEPTH - 5 * 16);
	assert_false(blk_has_work(&blk));
}

/* Returns the length of the pause that follows. */
static uint64_t take_turn_beside_a_shallow_queue(uint64_t turn_ns)
{
	uint64_t pause_ns;

	assert_int_equal(turn(), 16);
	assert_int_equal(blk_deadline(&blk), 0);
	memory.now_ns += turn_ns;
	assert_int_equal(turn(), 0);
	pause_ns = blk_deadline(&blk) - memory.now_ns;
	memory.now_ns += pause_ns - 1;
	assert_int_equal(turn(), 0);
	memory.now_ns++;
	assert_int_equal(turn(), 0);
	return pause_ns;
}

static void a_deep_queue_pauses_beside_a_shallow_one(void **state)
{
	begin_sharing();
	use_other_volume();
	submit_writes(&a, DEPTH, 4096);
	assert_int_equal(take_turn_beside_a_shallow_queue(200000), 600000);
	assert_int_equal(take_turn_beside_a_shallow_queue(50 * NS_MS), 10 * NS_MS);
	/* The other volume's request may hang. */
	assert_int_equal(turn(), 16);
	assert_int_equal(turn(), 16);
}

static void a_large_request_is_issued_part_by_part(void **state)
{
	begin_sharing();
	submit_writes(&a, 1, sizeof(data));
	for (unsigned i = 0; i < sizeof(data) / CO_CHUNK; i++) {
		assert_int_equal(deep[0].completions, 0);
		assert_int_equal(turn(), 1);
	}
	assert_int_equal(deep[0].completions, 1);
}

static void a_client_that_always_comes_first_starves_no_other(void **state)
{
	begin_sharing();
	for (unsigned i = 0; i < 5; i++) {
		struct null_request r = {{.op = BLK_WRITE, .len = CO_CHUNK, .iov = &iov}};

		null_submit(&b, &r);
		if (!i)
			submit_writes(&a, 4, CO_CHUNK);
		assert_int_equal(turn(), i ? 2 : 1);
	}
	assert_int_equal(deep[3].completions, 1);
}

static void a_channel_may_close_while_it_waits_for_its_turn(void **state)
{
	begin_sharing();
	submit_writes(&a, 1, sizeof(data));
	blk_cancel(&deep[0].req);
	memory_run(&memory, 1);
	blk_channel_close(&a.channel);
	blk_end_turn(&blk);
	assert_false(blk_has_work(&blk));
}

#undef TEST
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, set_up_group, tear_down_group)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_volume_alone_keeps_large_batches),
		TEST(a_deep_queue_yields_while_another_volume_is_busy),
		TEST(a_deep_queue_pauses_beside_a_shallow_one),
		TEST(a_large_request_is_issued_part_by_part),
		TEST(a_client_that_always_comes_first_starves_no_other),
		TEST(a_channel_may_close_while_it_waits_for_its_turn),
	};

	return cmocka_run_group_tests_name("block-turns", tests, NULL, NULL);
}
