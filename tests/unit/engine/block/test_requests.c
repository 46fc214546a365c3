/* SPDX-License-Identifier: BSD-2-Clause */
/* Checks, splitting, iovecs and extents. The volume in memory asserts the rules for parts. */
#include "fixture.h"

#define BLOCK	 XBD_BLOCK_SIZE
#define SEGMENTS 6u

static _Alignas(BLOCK) uint8_t model[SIZE], data[SIZE];

static uint64_t random_below(uint64_t n)
{
	return memory_random(&memory) % n;
}

/* Some segments are empty. */
static void scatter(struct iovec iov[SEGMENTS], size_t len, size_t unit)
{
	size_t at = 0;

	for (unsigned i = 0; i < SEGMENTS; i++) {
		size_t n = random_below(3) ? random_below(len - at + 1) / unit * unit : 0;

		iov[i] = (struct iovec){data + at, i + 1 < SEGMENTS ? n : len - at};
		at += iov[i].iov_len;
	}
}

static void apply_to_model(const struct blk_request *r)
{
	uint64_t first = (r->offset + BLOCK - 1) / BLOCK, end = (r->offset + r->len) / BLOCK;

	if (r->op == BLK_READ)
		assert_memory_equal(data, model + r->offset, r->len);
	else if (r->op == BLK_WRITE)
		memcpy(model + r->offset, data, r->len);
	else if (r->op == BLK_ZERO)
		memset(model + r->offset, 0, r->len);
	else if (first < end)
		memset(model + first * BLOCK, 0, (end - first) * BLOCK);
}

static void requests_of_any_shape_match_a_model(void **state)
{
	struct iovec iov[SEGMENTS];

	for (unsigned i = 0; i < 1000; i++) {
		size_t unit = i % 3 ? 1 : BLOCK, most = i % 20 ? 300000 : SIZE / 2;
		struct blk_request r = {.op = (enum blk_op)random_below(BLK_FLUSH),
					.flags = random_below(2) ? BLK_KEEP_SPACE : 0,
					.offset = random_below(SIZE / 2) / unit * unit,
					.len = random_below(most >> random_below(12)) / unit * unit,
					.iov = iov};

		blk.cfg.direct_reads = i % 2;
		for (size_t k = 0; k < r.len; k += 97)
			data[k] = (uint8_t)memory_random(&memory);
		scatter(iov, r.len, unit);
		assert_int_equal(execute(&a, r), 0);
		apply_to_model(&r);
	}
	assert_memory_equal(memory.data, model, SIZE);
}

static void aligned_reads_need_no_copy(void **state)
{
	struct iovec iov = {data, CO_CHUNK};
	struct null_request r = {{.op = BLK_READ, .len = CO_CHUNK, .iov = &iov}};

	for (unsigned direct = 0; direct < 2; direct++) {
		blk.cfg.direct_reads = direct;
		assert_int_equal(null_submit(&a, &r), 0);
		assert_int_equal(memory.queue[0]->buf == data, direct);
		settle();
	}
}

static void a_cancelled_read_leaves_the_memory_alone(void **state)
{
	struct iovec iov = {data, CO_CHUNK};
	struct null_request r = {{.op = BLK_READ, .len = CO_CHUNK, .iov = &iov}};

	memset(data, 7, CO_CHUNK);
	memset(model, 7, CO_CHUNK);
	assert_int_equal(null_submit(&a, &r), 0);
	assert_non_null(memory.queue[0]->deliver);
	blk_cancel(&r.req);
	settle();
	assert_memory_equal(data, model, CO_CHUNK);
}

static void zeroing_that_keeps_the_space_marks_its_whole_blocks(void **state)
{
	struct null_request r = {
		{.op = BLK_ZERO, .flags = BLK_KEEP_SPACE, .offset = 512, .len = 3 * BLOCK}};

	assert_int_equal(null_submit(&a, &r), 0);
	blk_run(&blk);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(memory.queue[i]->kind, CO_WRITE);
		assert_int_equal(memory.queue[i]->is_zeroes, i == 1);
	}
	assert_true(memory.queue[1]->offset == BLOCK && memory.queue[1]->len == 2 * BLOCK);
	settle();
}

static void invalid_requests_are_refused(void **state)
{
	struct blk_request r = {.op = BLK_ZERO, .offset = SIZE - 1, .len = 2};

	assert_int_equal(execute(&a, r), -ERANGE);
	r.len = UINT64_MAX;
	assert_int_equal(execute(&a, r), -ERANGE);
	assert_int_equal(execute(&a, (struct blk_request){.op = BLK_EXTENTS}), -EINVAL);
	blk.cfg.read_only = true;
	for (enum blk_op op = BLK_WRITE; op <= BLK_ZERO; op++)
		assert_int_equal(execute(&a, (struct blk_request){.op = op}), -EROFS);
	assert_int_equal(a.stats.parts, 0);
	assert_int_equal(execute(&a, (struct blk_request){.op = BLK_FLUSH, .len = UINT64_MAX}), 0);
}

static void a_channel_keeps_its_size_until_it_is_resized(void **state)
{
	struct blk_request r = {.op = BLK_ZERO, .offset = SIZE / 2, .len = 1};

	blk.cfg.size = SIZE / 2;
	assert_int_equal(blk_channel_resize(&a.channel), SIZE / 2);
	blk.cfg.size = SIZE;
	assert_int_equal(execute(&a, r), -ERANGE);
	assert_int_equal(blk_channel_resize(&a.channel), SIZE);
	assert_int_equal(execute(&a, r), 0);
}

static void a_failed_part_stops_the_request(void **state)
{
	struct iovec iov = {data, SIZE};

	memory.reorder = false;
	memory.fail_to = 1;
	memory.fail_res = -ENOSPC;
	assert_int_equal(
		execute(&a, (struct blk_request){.op = BLK_WRITE, .len = SIZE, .iov = &iov}),
		-ENOSPC);
	assert_in_range(a.stats.parts, 1, 10);
	assert_int_equal(a.stats.failed_parts, 1);
}

static void a_large_request_does_not_block_another_channel(void **state)
{
	struct iovec iov = {data, SIZE};
	struct null_request large = {{.op = BLK_WRITE, .len = SIZE, .iov = &iov}};
	struct null_request small = {{.op = BLK_WRITE, .len = CO_CHUNK, .iov = &iov}};

	assert_int_equal(null_submit(&a, &large), 0);
	assert_int_equal(null_submit(&b, &small), 0);
	assert_int_equal(b.stats.parts, 1);
	settle();
	assert_int_equal(large.completions + small.completions, 2);
}

static void a_cancelled_request_issues_no_more(void **state)
{
	struct iovec iov = {data, SIZE};
	struct null_request r = {{.op = BLK_WRITE, .len = SIZE, .iov = &iov}};
	uint64_t parts;

	assert_int_equal(null_submit(&a, &r), 0);
	parts = a.stats.parts;
	blk_cancel(&r.req);
	settle();
	assert_int_equal(r.completions, 1);
	assert_int_equal(a.stats.parts, parts);
}

static void extents_describe_the_range_in_any_number_of_steps(void **state)
{
	struct blk_extent extents[8];

	for (unsigned i = 0; i < 200; i++)
		memory.state[random_below(SIZE / BLOCK)] = 0;
	for (uint32_t max = 1; max <= 8; max += 7) {
		struct blk_extent_list list = {.extents = extents, .max = max};
		struct blk_request r = {.op = BLK_EXTENTS, .offset = 100, .list = &list};

		while ((r.len = SIZE - 100 - r.offset)) {
			assert_int_equal(execute(&a, r), 0);
			assert_in_range(list.count, 1, max);
			for (const struct blk_extent *e = extents; e < extents + list.count; e++) {
				for (uint64_t at = r.offset; at < r.offset + e->len; at += BLOCK)
					assert_int_equal(!e->flags, !memory.state[at / BLOCK]);
				r.offset += e->len;
			}
			assert_true(r.offset <= SIZE - 100);
		}
	}
}

static void more_extent_queries_than_buffers_all_complete(void **state)
{
	static struct null_request queries[300];
	static struct blk_extent_list lists[300];
	static struct blk_extent extents[300][64];

	for (unsigned i = 0; i < SIZE / BLOCK; i += 40)
		memory.state[i] = 0;
	for (unsigned i = 0; i < 300; i++) {
		lists[i] = (struct blk_extent_list){.extents = extents[i], .max = 64};
		queries[i].req =
			(struct blk_request){.op = BLK_EXTENTS, .len = SIZE, .list = &lists[i]};
		assert_int_equal(null_submit(&a, &queries[i]), 0);
	}
	assert_int_equal(execute(&a, (struct blk_request){.op = BLK_FLUSH}), 0);
	for (unsigned i = 0; i < 300; i++)
		assert_true(queries[i].completions == 1 && lists[i].count == 64);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(requests_of_any_shape_match_a_model),
		TEST(aligned_reads_need_no_copy),
		TEST(a_cancelled_read_leaves_the_memory_alone),
		TEST(zeroing_that_keeps_the_space_marks_its_whole_blocks),
		TEST(invalid_requests_are_refused),
		TEST(a_channel_keeps_its_size_until_it_is_resized),
		TEST(a_failed_part_stops_the_request),
		TEST(a_large_request_does_not_block_another_channel),
		TEST(a_cancelled_request_issues_no_more),
		TEST(extents_describe_the_range_in_any_number_of_steps),
		TEST(more_extent_queries_than_buffers_all_complete),
	};

	return cmocka_run_group_tests_name("block-requests", tests, NULL, NULL);
}
