/* SPDX-License-Identifier: BSD-2-Clause */
/* The block layer between null front ends and a volume in memory, with few buffers. */
#ifndef XBD_TEST_BLOCK_FIXTURE_H
#define XBD_TEST_BLOCK_FIXTURE_H

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "memory.h"
#include "null_frontend.h"

#define SIZE (8u << 20)

static struct memory memory;
static struct blk blk;
static struct null_client a, b;

static inline void settle(void)
{
	do
		blk_run(&blk);
	while (memory_run(&memory, 3));
}

static inline int set_up(void **state)
{
	a = b = (struct null_client){0};
	if (memory_init(&memory, SIZE, 4096) ||
	    memory_attach(&memory, &blk,
			  (struct blk_config){.mem_bytes = 2 << 20, .channels_max = 2}))
		return -1;
	memory.reorder = true;
	memory.now_ns = 1;
	null_connect(&a, &blk);
	null_connect(&b, &blk);
	return 0;
}

static inline int tear_down(void **state)
{
	for (unsigned i = 0; i < BLK_CLASSES; i++)
		assert_int_equal(blk.pool.class[i].nfree, blk.pool.class[i].limit);
	assert_int_equal(blk.in_flight, 0);
	blk_free(&blk);
	memory_free(&memory);
	return 0;
}

/* Returns the result. */
static inline int execute(struct null_client *c, struct blk_request req)
{
	struct null_request r = {req};
	int err = null_submit(c, &r);

	assert_int_equal(r.completions, 0);
	settle();
	assert_int_equal(r.completions, !err);
	return err ? err : r.req.result;
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, set_up, tear_down)

#endif
