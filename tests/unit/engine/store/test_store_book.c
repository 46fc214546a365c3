/* SPDX-License-Identifier: BSD-2-Clause */
/* A store with a shard that has a book. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/format.h"

#define SHARD 5u

static uint32_t format_of(struct rig *rig)
{
	struct store_info info;

	store_info(rig->st, &info);
	return info.format;
}

static void reopen(struct rig *rig)
{
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
}

static void a_marked_shard_raises_the_format(void **state)
{
	struct xbd_state marked = {.prom = 1, .rec.marks = XBD_MARK_BOOK};
	struct store_op op = {.kind = STORE_STATE, .shard = SHARD, .state = &marked};
	struct store_block block;
	struct rig rig;
	uint32_t plain;

	rig_init(&rig, &rig_small);
	assert_int_equal(rig_state(&rig, SHARD + 1, 1), 0);
	plain = format_of(&rig);
	assert_int_equal(rig_do(&rig, &op), 0);
	assert_int_equal(rig_write(&rig, SHARD, XBD_BLOCKS_END - 1, 1, 7), 0);
	rig_crash(&rig);
	assert_int_equal(format_of(&rig), plain + FMT_VERSION_MAPPED);
	reopen(&rig);
	assert_int_equal(format_of(&rig), plain + FMT_VERSION_MAPPED);
	assert_int_equal(rig_read(&rig, SHARD, XBD_BLOCKS_END - 1, &block), 0);
	assert_int_equal(block.ver, 7);
	marked.retired = 1;
	op = (struct store_op){.kind = STORE_DROP, .shard = SHARD, .state = &marked};
	assert_int_equal(rig_do(&rig, &op), 0);
	reopen(&rig);
	assert_int_equal(format_of(&rig), plain + FMT_VERSION_MAPPED);
	rig_free(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_marked_shard_raises_the_format),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
