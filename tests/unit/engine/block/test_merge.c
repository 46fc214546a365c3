/* SPDX-License-Identifier: BSD-2-Clause */
/* Consecutive writes that share a block are merged. */
#include "fixture.h"

#define WRITES 8
#define LEN    4096u
#define START  512u

static uint8_t data[WRITES][LEN];
static struct iovec iov[WRITES];
static struct null_request r[WRITES];

static void write_at(unsigned i, uint64_t offset)
{
	memset(data[i], (int)i + 1, LEN);
	iov[i] = (struct iovec){data[i], LEN};
	r[i].req =
		(struct blk_request){.op = BLK_WRITE, .offset = offset, .len = LEN, .iov = &iov[i]};
	assert_int_equal(null_submit(&a, &r[i]), 0);
}

static void write_next(unsigned from, unsigned to)
{
	for (unsigned i = from; i < to; i++)
		write_at(i, START + i * LEN);
}

static void expect_all(int result)
{
	for (unsigned i = 0; i < WRITES; i++) {
		assert_int_equal(r[i].completions, 1);
		assert_int_equal(r[i].req.result, result);
	}
	if (!result)
		assert_memory_equal(memory.data + START, data, sizeof(data));
}

static void writes_of_one_iteration_become_one(void **state)
{
	memory.slow_release = true;
	write_next(0, WRITES);
	assert_int_equal(blk_deadline(&blk), 0);
	settle();
	expect_all(0);
	assert_int_equal(memory.by_kind[CO_WRITE], 1);
	memory_release(&memory);
}

static void writes_gather_behind_their_predecessor(void **state)
{
	for (unsigned i = 0; i < WRITES; i++) {
		write_next(i, i + 1);
		blk_run(&blk);
	}
	assert_int_equal(memory.n, 1);
	settle();
	expect_all(0);
	assert_int_equal(memory.by_kind[CO_WRITE], 2);
}

static void no_write_overtakes_a_run(void **state)
{
	memory.reorder = false;
	write_next(0, 2);
	write_at(2, LEN);
	settle();
	assert_memory_equal(memory.data + LEN, data[2], LEN);
}

static void an_error_reaches_every_write(void **state)
{
	memory.fail_to = SIZE;
	memory.fail_res = -ENOSPC;
	write_next(0, WRITES);
	settle();
	expect_all(-ENOSPC);
}

static void merged_writes_survive_a_handover(void **state)
{
	blk.holds_when_fenced = true;
	memory.fail_to = SIZE;
	memory.fail_res = -XBD_EFENCED;
	write_next(0, 4);
	blk_run(&blk);
	write_next(4, WRITES);
	settle();
	assert_true(blk.holds && !blk.in_flight && !r[0].completions);
	memory.fail_to = 0;
	blk_resume(&blk);
	settle();
	expect_all(0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(writes_of_one_iteration_become_one),
		TEST(writes_gather_behind_their_predecessor),
		TEST(no_write_overtakes_a_run),
		TEST(an_error_reaches_every_write),
		TEST(merged_writes_survive_a_handover),
	};

	return cmocka_run_group_tests_name("block-merge", tests, NULL, NULL);
}
