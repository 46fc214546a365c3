/* SPDX-License-Identifier: BSD-2-Clause */
/* How much memory the pool of request buffers takes, counted in pages that are there. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "frontend/nbd/pool.h"

#define POOL_BYTES (96u << 20) /* of a server with 64 connections */
#define PAGE	   4096u
#define MANY	   300u

static size_t resident_bytes(const struct nbd_pool *p)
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

static struct nbd_io *use_buffer(struct nbd_pool *p, struct nbd_share *s, size_t bytes)
{
	struct nbd_io *io = nbd_pool_get(p, s, bytes);

	if (io)
		memset(io->req.buf, 1, bytes);
	return io;
}

static void an_idle_pool_takes_little_memory(void **state)
{
	struct nbd_share s = {0};
	struct nbd_io *io[MANY];
	struct nbd_pool p;

	assert_int_equal(nbd_pool_init(&p, POOL_BYTES), 0);
	assert_true(resident_bytes(&p) < 64 * PAGE);
	assert_int_equal(p.touched_bytes, 0);
	for (unsigned i = 0; i < MANY; i++) {
		io[i] = use_buffer(&p, &s, i % 2 ? NBD_LARGE : NBD_SMALL);
		assert_non_null(io[i]);
	}
	assert_int_equal(p.touched_bytes, MANY / 2 * (NBD_SMALL + NBD_LARGE));
	assert_true(resident_bytes(&p) >= p.touched_bytes);
	for (unsigned i = 0; i < MANY; i++)
		co_req_put(&io[i]->req);
	nbd_pool_trim(&p); /* they were in use until now */
	assert_int_equal(p.touched_bytes, MANY / 2 * (NBD_SMALL + NBD_LARGE));
	nbd_pool_trim(&p);
	assert_int_equal(p.touched_bytes, 0);
	assert_true(resident_bytes(&p) < 64 * PAGE);
	nbd_pool_free(&p);
}

static void buffers_in_use_are_not_given_back(void **state)
{
	struct nbd_io *held, *often, *once;
	struct nbd_share s = {0};
	struct nbd_pool p;

	assert_int_equal(nbd_pool_init(&p, POOL_BYTES), 0);
	held = use_buffer(&p, &s, NBD_LARGE);
	often = use_buffer(&p, &s, NBD_LARGE);
	once = use_buffer(&p, &s, NBD_LARGE);
	co_req_put(&once->req);
	co_req_put(&often->req);
	for (unsigned i = 0; i < 3; i++) {
		nbd_pool_trim(&p);
		assert_ptr_equal(use_buffer(&p, &s, NBD_LARGE), often);
		co_req_put(&often->req);
	}
	assert_int_equal(p.touched_bytes, 2 * NBD_LARGE);
	assert_int_equal(held->req.buf[0], 1);
	assert_int_equal(held->req.buf[NBD_LARGE - 1], 1);
	co_req_put(&held->req);
	nbd_pool_free(&p);
}

/* The limit on this process's memory stands for a system that has none left. */
static void without_memory_for_more_buffers_users_wait(void **state)
{
	struct nbd_share a = {0}, b = {0};
	struct rlimit before, none;
	struct nbd_io *first;
	struct nbd_pool p;

	assert_int_equal(nbd_pool_init(&p, POOL_BYTES), 0);
	first = use_buffer(&p, &a, NBD_LARGE);
	assert_int_equal(getrlimit(RLIMIT_DATA, &before), 0);
	none = (struct rlimit){.rlim_cur = PAGE, .rlim_max = before.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_DATA, &none), 0);
	for (unsigned n = 0; nbd_pool_get(&p, &a, NBD_LARGE); n++)
		assert_true(n < MANY);
	assert_int_equal(setrlimit(RLIMIT_DATA, &before), 0);
	assert_true(p.refused && a.waiting);
	co_req_put(&first->req); /* what comes back goes to those who wait */
	assert_ptr_equal(nbd_pool_next_waiter(&p), &a);
	assert_ptr_equal(nbd_pool_get(&p, &b, NBD_LARGE), first);
	assert_non_null(nbd_pool_get(&p, &a, NBD_LARGE)); /* there is memory again */
	nbd_pool_free(&p);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_idle_pool_takes_little_memory),
		cmocka_unit_test(buffers_in_use_are_not_given_back),
		cmocka_unit_test(without_memory_for_more_buffers_users_wait),
	};

	return cmocka_run_group_tests_name("nbd-pool", tests, NULL, NULL);
}
