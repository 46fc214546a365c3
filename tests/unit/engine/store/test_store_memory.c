/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The k-th allocation fails, for every k: the store says so and opens when there is memory again.
 * Once it is open it takes no more. (It is linked to call the allocators in here.)
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/internal.h"

void *__wrap_calloc(size_t n, size_t size);
void *__wrap_aligned_alloc(size_t align, size_t size);

static unsigned fail_at, calls; /* fail_at: 0 = never */

void *__wrap_calloc(size_t n, size_t size)
{
	return ++calls == fail_at ? NULL : calloc(n, size);
}

void *__wrap_aligned_alloc(size_t align, size_t size)
{
	return ++calls == fail_at ? NULL : aligned_alloc(align, size);
}

static void ended(void *ctx, int err)
{
	*(int *)ctx = err;
}

static int open_store(struct fakedisk *fd, struct store **out)
{
	int err = 1;

	calls = 0;
	*out = store_new(fakedisk_get(fd));
	if (!*out)
		return -ENOMEM;
	store_open(*out, ended, &err);
	fakedisk_run(fd);
	assert_int_not_equal(err, 1);
	return err;
}

static void any_allocation_may_fail(void **state)
{
	static const struct rig_opts small = {
		.disk = {.size = 16u << 20, .seed = 1},
		.format = {.uuid = {{1}}, .shards_max = 8, .journal_bytes = 256 * 1024, .seed = 7},
	};
	struct rig rig;
	unsigned n;
	int err;

	rig_init(&rig, &small);
	assert_int_equal(rig_state(&rig, 5, 9), 0);
	assert_int_equal(rig_write(&rig, 5, 0, 4, 20), 0);
	assert_int_equal(rig_close(&rig), 0);
	for (unsigned k = 1;; k++) {
		fail_at = k;
		err = open_store(rig.fd, &rig.st);
		fail_at = 0;
		if (!err)
			break;
		assert_int_equal(err, -ENOMEM);
		store_free(rig.st);
		assert_true(k < 100);
	}
	n = calls;
	assert_int_equal(rig_write(&rig, 5, 70000, 4, 20), 0);
	assert_int_equal(rig_zero(&rig, 5, 0, 30000, 21, STORE_F_TRIM), 0);
	assert_int_equal(rig_drop(&rig, 5, 9), 0);
	rig_settle(&rig);
	assert_int_equal(calls, n);
	printf("every one of %u allocations failed once\n", n);
	rig_free(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(any_allocation_may_fail)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
