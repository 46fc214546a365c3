/* SPDX-License-Identifier: BSD-2-Clause */
/* A REPAIR of a run of blocks. The trials cut the power during such repairs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig.h"

#define SHARD 5u
#define FIRST 230u /* the run spans two table pages */
#define LEAST 100u /* of the new versions */

static struct rig rig;
static _Alignas(XBD_BLOCK_SIZE) uint8_t data[XBD_OP_BLOCKS][XBD_BLOCK_SIZE];
static struct store_versions versions[XBD_OP_BLOCKS];
static uint32_t crc[XBD_OP_BLOCKS];

static int set_up(void **state)
{
	struct rig_opts opts = rig_small;

	opts.disk.volatile_cache = true;
	rig_init(&rig, &opts);
	return rig_state(&rig, SHARD, 1) ?: rig_write(&rig, SHARD, FIRST, XBD_OP_BLOCKS, 10);
}

static int tear_down(void **state)
{
	rig_free(&rig);
	return 0;
}

/* The last block gets the lowest version. */
static struct store_op make_run(void)
{
	for (uint32_t i = 0; i < XBD_OP_BLOCKS; i++) {
		versions[i] = (struct store_versions){LEAST + XBD_OP_BLOCKS - 1 - i, 10};
		fill(data[i], SHARD, FIRST + i, versions[i].ver);
		crc[i] = crc32c_block(SHARD, FIRST + i, versions[i].ver, data[i]);
	}
	return (struct store_op){.kind = STORE_REPAIR,
				 .count = XBD_OP_BLOCKS,
				 .shard = SHARD,
				 .block = FIRST,
				 .ver = LEAST,
				 .run = versions,
				 .buf = data[0],
				 .crc = crc};
}

static uint64_t read_version(uint32_t i)
{
	struct store_block b;

	assert_int_equal(rig_read(&rig, SHARD, FIRST + i, &b), 0);
	assert_int_equal(b.flags, 0);
	return b.ver;
}

static void expect_repaired(void)
{
	for (uint32_t i = 0; i < XBD_OP_BLOCKS; i++)
		assert_int_equal(read_version(i), versions[i].ver);
}

static void a_run_takes_two_writes_and_a_flush(void **state)
{
	struct store_op op = make_run();
	struct store_counters before, after;

	store_counters(rig.st, &before);
	assert_int_equal(rig_do(&rig, &op), 0);
	store_counters(rig.st, &after);
	assert_int_equal(after.disk_writes - before.disk_writes, 2);
	assert_int_equal(after.disk_flushes - before.disk_flushes, 1);
	assert_int_equal(after.repairs - before.repairs, XBD_OP_BLOCKS);
	expect_repaired();
	rig_crash(&rig);
	expect_repaired();
}

static void one_unexpected_version_refuses_the_whole_run(void **state)
{
	struct store_op op = make_run();

	assert_int_equal(rig_write(&rig, SHARD, FIRST + XBD_OP_BLOCKS - 1, 1, 11), 0);
	assert_int_equal(rig_do(&rig, &op), -ESTALE);
	assert_int_equal(read_version(0), 10);
	assert_int_equal(read_version(XBD_OP_BLOCKS - 1), 11);
}

static void a_run_that_does_not_only_raise_data_is_invalid(void **state)
{
	struct store_op op = make_run();

	versions[7].expect = versions[7].ver;
	assert_int_equal(rig_do(&rig, &op), -EINVAL);
	op = make_run();
	op.ver++;
	assert_int_equal(rig_do(&rig, &op), -EINVAL);
	op = make_run();
	op.flags = STORE_F_ZERO;
	assert_int_equal(rig_do(&rig, &op), -EINVAL);
}

static void expect_views(void)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
	struct store_op op = {
		.kind = STORE_LIST, .shard = SHARD, .block = 256, .cut = LEAST, .list = list};
	struct xbd_cut cut[2];

	assert_int_equal(store_list_cuts(rig.st, SHARD, 0, cut, 2), 2);
	assert_int_equal(cut[0].flags, XBD_CUT_F_WHOLE);
	assert_int_equal(cut[1].flags, 0);
	assert_int_equal(rig_do(&rig, &op), 0);
	assert_int_equal(list[FIRST + XBD_OP_BLOCKS - 2 - 256].ver, 10);
	assert_int_equal(list[FIRST + XBD_OP_BLOCKS - 1 - 256].ver, LEAST);
}

static void a_run_keeps_history_and_unseals_the_cuts_that_it_changes(void **state)
{
	struct store_op op = make_run();

	for (uint64_t cut = LEAST - 1; cut <= LEAST; cut++) {
		assert_int_equal(rig_cut(&rig, SHARD, cut, 0), 0);
		assert_int_equal(rig_cut(&rig, SHARD, cut, STORE_F_SEAL), 0);
	}
	assert_int_equal(rig_do(&rig, &op), 0);
	expect_views();
	rig_crash(&rig);
	expect_views();
	expect_repaired();
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_run_takes_two_writes_and_a_flush),
		TEST(one_unexpected_version_refuses_the_whole_run),
		TEST(a_run_that_does_not_only_raise_data_is_invalid),
		TEST(a_run_keeps_history_and_unseals_the_cuts_that_it_changes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
