/* SPDX-License-Identifier: BSD-2-Clause */
/* The pool of request buffers: fairness, and its memory in resident pages. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "engine/block/pool.h"

#define POOL_BYTES (96u << 20)			   /* of a server with 64 connections */
#define PAGE	   ((size_t)sysconf(_SC_PAGESIZE)) /* the real one, which mincore() uses */
#define GREEDY	   20u
#define MANY	   300u

static size_t resident_bytes(const struct blk_pool *p)
{
	size_t pages = (p->mem_bytes + PAGE - 1) / PAGE, n = 0;
	unsigned char *there = malloc(pages);

	assert_non_null(there);
	assert_int_equal(mincore(p->mem, p->mem_bytes, there), 0);
	for (size_t i = 0; i < pages; i++)
		n += there[i] & 1;
	free(there);
	return n * PAGE;
}

static struct blk_part *use_buffer(struct blk_pool *p, struct blk_share *s, size_t bytes)
{
	struct blk_part *io = blk_pool_get(p, s, bytes);

	if (io)
		memset(io->buffer, 1, bytes);
	return io;
}

static void an_idle_pool_takes_little_memory(void **state)
{
	struct blk_share s = {0};
	struct blk_part *io[MANY];
	struct blk_pool p;

	assert_int_equal(blk_pool_init(&p, &system_pages, POOL_BYTES, 0), 0);
	assert_true(resident_bytes(&p) < 64 * PAGE);
	assert_int_equal(p.touched_bytes, 0);
	for (unsigned i = 0; i < MANY; i++) {
		io[i] = use_buffer(&p, &s, i % 2 ? BLK_LARGE : BLK_SMALL);
		assert_non_null(io[i]);
	}
	assert_int_equal(p.touched_bytes, MANY / 2 * (BLK_SMALL + BLK_LARGE));
	assert_true(resident_bytes(&p) >= p.touched_bytes);
	for (unsigned i = 0; i < MANY; i++)
		blk_part_put(io[i]);
	blk_pool_trim(&p); /* they were in use until now */
	assert_int_equal(p.touched_bytes, MANY / 2 * (BLK_SMALL + BLK_LARGE));
	blk_pool_trim(&p);
	assert_int_equal(p.touched_bytes, 0);
	assert_true(resident_bytes(&p) <= 2 * (size_t)getpagesize());
	blk_part_put(use_buffer(&p, &s, BLK_LARGE));
	blk_pool_free(&p);
}

static void buffers_in_use_are_not_given_back(void **state)
{
	struct blk_part *held, *often, *once;
	struct blk_share s = {0};
	struct blk_pool p;

	assert_int_equal(blk_pool_init(&p, &system_pages, POOL_BYTES, 0), 0);
	held = use_buffer(&p, &s, BLK_LARGE);
	often = use_buffer(&p, &s, BLK_LARGE);
	once = use_buffer(&p, &s, BLK_LARGE);
	blk_part_put(once);
	blk_part_put(often);
	for (unsigned i = 0; i < 3; i++) {
		blk_pool_trim(&p);
		assert_ptr_equal(use_buffer(&p, &s, BLK_LARGE), often);
		blk_part_put(often);
	}
	assert_int_equal(p.touched_bytes, 2 * BLK_LARGE);
	assert_int_equal(held->buffer[0], 1);
	assert_int_equal(held->buffer[BLK_LARGE - 1], 1);
	blk_part_put(held);
	blk_pool_free(&p);
}

/* Neighbors in one page become surplus at different times, and daemons lock their memory. */
static void a_page_is_freed_with_its_last_buffer(void **state)
{
	struct blk_part *io[64];
	uint8_t *buffers;
	struct blk_share s = {0};
	struct blk_pool p;

	assert_int_equal(blk_pool_init(&p, &system_pages, 4 << 20, 0), 0);
	/* The sanitizers ignore the C library's function. */
	assert_int_equal(syscall(SYS_mlock2, p.mem, p.mem_bytes / 4, MLOCK_ONFAULT), 0);
	for (unsigned i = 0; i < 64; i++)
		io[i] = use_buffer(&p, &s, BLK_SMALL);
	buffers = io[0]->buffer;
	for (unsigned i = 0; i < 64; i++) {
		blk_part_put(io[i * 27 % 64]);
		blk_pool_trim(&p);
		blk_pool_trim(&p);
		for (unsigned held = i + 1; held < 64; held++)
			assert_null(memchr(io[held * 27 % 64]->buffer, 0, BLK_SMALL));
	}
	/* The first buffers may share a page with the parts. */
	for (unsigned i = (unsigned)getpagesize() / BLK_SMALL; i < 64; i++)
		assert_null(memchr(buffers + (size_t)i * BLK_SMALL, 1, BLK_SMALL));
	blk_pool_free(&p);
}

/* The limit on this process's memory stands for a system that has none left. */
static void without_memory_for_more_buffers_users_wait(void **state)
{
	struct blk_share a = {0}, b = {0};
	struct rlimit before, none;
	struct blk_part *first;
	struct blk_pool p;

	assert_int_equal(blk_pool_init(&p, &system_pages, POOL_BYTES, 0), 0);
	first = use_buffer(&p, &a, BLK_LARGE);
	assert_int_equal(getrlimit(RLIMIT_DATA, &before), 0);
	none = (struct rlimit){.rlim_cur = PAGE, .rlim_max = before.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_DATA, &none), 0);
	for (unsigned n = 0; blk_pool_get(&p, &a, BLK_LARGE); n++)
		assert_true(n < MANY);
	assert_int_equal(setrlimit(RLIMIT_DATA, &before), 0);
	assert_true(p.refused && list_is_linked(&a.link));
	blk_part_put(first); /* what comes back goes to those who wait */
	assert_ptr_equal(blk_pool_next_waiter(&p), &a);
	assert_ptr_equal(blk_pool_get(&p, &b, BLK_LARGE), first);
	assert_non_null(blk_pool_get(&p, &a, BLK_LARGE)); /* there is memory again */
	blk_pool_free(&p);
}

static void the_pool_is_shared_fairly(void **state)
{
	struct blk_pool pool;
	struct blk_share a = {0}, b = {0}, c = {0};
	struct blk_part *items[64], *it;
	unsigned n = 0;

	assert_int_equal(blk_pool_init(&pool, &system_pages, 100, 0), -EINVAL);
	assert_int_equal(blk_pool_init(&pool, &system_pages, 2u << 20, 0), 0);
	assert_int_equal(pool.class[BLK_CLASS_LARGE].limit, 10);
	while ((it = blk_pool_get(&pool, &a, BLK_LARGE)))
		items[n++] = it;
	assert_int_equal(n, 5); /* half */
	while ((it = blk_pool_get(&pool, &b, BLK_SMALL + 1)))
		items[n++] = it;
	assert_true(n > 6 && n < 10);
	items[n++] = blk_pool_get(&pool, &c, BLK_LARGE); /* a newcomer gets one */
	assert_non_null(items[n - 1]);
	assert_ptr_equal(blk_pool_next_waiter(&pool), &a);
	assert_ptr_equal(blk_pool_next_waiter(&pool), &b);
	assert_null(blk_pool_next_waiter(&pool));
	it = blk_pool_get(&pool, &a, BLK_SMALL); /* the classes are apart */
	assert_non_null(it);
	assert_int_equal((uintptr_t)it->buffer % 4096, 0);
	blk_part_put(it);
	assert_ptr_equal(blk_pool_get(&pool, &a, 0), it); /* the last one freed comes first */
	blk_part_put(it);
	while (n)
		blk_part_put(items[--n]);
	assert_int_equal(pool.class[BLK_CLASS_LARGE].nfree, 10);
	blk_pool_free(&pool);
}

static void buffers_do_not_overlap(void **state)
{
	struct blk_pool pool;
	struct blk_share s[8] = {{{0}}};
	struct blk_part *items[1024];
	unsigned n = 0;

	assert_int_equal(blk_pool_init(&pool, &system_pages, 2u << 20, 0), 0);
	for (unsigned i = 0; i < 8; i++) {
		struct blk_part *it;

		while ((it = blk_pool_get(&pool, &s[i], BLK_LARGE)) ||
		       (it = blk_pool_get(&pool, &s[i], 0))) {
			memset(it->buffer, (int)n, it->class ? BLK_LARGE : BLK_SMALL);
			items[n++] = it;
		}
	}
	while (n--) {
		size_t bytes = items[n]->class ? BLK_LARGE : BLK_SMALL;

		assert_int_equal(items[n]->buffer[0], (uint8_t)n);
		assert_int_equal(items[n]->buffer[bytes - 1], (uint8_t)n);
		blk_part_put(items[n]);
	}
	blk_pool_free(&pool);
}

/* Each takes all it can get and never gives anything back. */
static void greedy_clients_leave_a_buffer_for_everybody(void **state)
{
	struct blk_share share[GREEDY] = {0};
	struct blk_pool pool;
	unsigned last;

	assert_int_equal(blk_pool_init(&pool, &system_pages, 16 << 20, GREEDY), 0);
	for (unsigned i = 0; i < GREEDY; i++) {
		for (last = 0; blk_pool_get(&pool, &share[i], BLK_LARGE); last++)
			;
		assert_true(last > 0);
	}
	assert_true(share[0].held[BLK_CLASS_LARGE] > pool.class[BLK_CLASS_LARGE].limit / 3);
	blk_pool_free(&pool);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_idle_pool_takes_little_memory),
		cmocka_unit_test(buffers_in_use_are_not_given_back),
		cmocka_unit_test(a_page_is_freed_with_its_last_buffer),
		cmocka_unit_test(without_memory_for_more_buffers_users_wait),
		cmocka_unit_test(the_pool_is_shared_fairly),
		cmocka_unit_test(buffers_do_not_overlap),
		cmocka_unit_test(greedy_clients_leave_a_buffer_for_everybody),
	};

	return cmocka_run_group_tests_name("block-pool", tests, NULL, NULL);
}
