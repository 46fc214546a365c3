/* SPDX-License-Identifier: BSD-2-Clause */
/* The cache of partly written blocks. */
#include "engine/coordinator/state/state.h"
#include "world.h"

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup_open, world_teardown)
#define SECTOR	512u
#define SECTORS (BLOCK / SECTOR)

static unsigned count_reads(struct world *w)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < NODES; i++)
		n += w->store[i].got[XBD_T_READ];
	return n - (unsigned)world_counters(w)->read_probes;
}

static bool reads_as(struct world *w, uint64_t offset, uint32_t len, uint8_t tag)
{
	return world_is(world_do(w, CO_READ, offset, len, 0), tag);
}

static void appends_read_each_block_once(void **state)
{
	struct world *w = *state;

	for (uint32_t i = 0; i < 3 * SECTORS; i++)
		world_do(w, CO_WRITE, i * SECTOR, SECTOR, (uint8_t)(1 + i));
	assert_int_equal(count_reads(w), 3);
	assert_int_equal(world_counters(w)->rmw_cached, 3 * (SECTORS - 1));
	for (uint32_t i = 0; i < 3 * SECTORS; i++)
		assert_true(reads_as(w, i * SECTOR, SECTOR, (uint8_t)(1 + i)));
}

static void an_append_across_blocks_reads_only_its_last_one(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, 0, 4 * BLOCK, 1);
	world_do(w, CO_WRITE, 0, BLOCK + SECTOR, 2);
	world_do(w, CO_WRITE, BLOCK + SECTOR, 2 * BLOCK, 3);
	assert_int_equal(count_reads(w), 2);
	assert_true(reads_as(w, 0, BLOCK + SECTOR, 2));
	assert_true(reads_as(w, BLOCK + SECTOR, 2 * BLOCK, 3));
	assert_true(reads_as(w, 3 * BLOCK + SECTOR, BLOCK - SECTOR, 1));
}

static void a_busy_log_outlasts_scattered_writes(void **state)
{
	struct world *w = *state;

	for (uint32_t i = 0; i < SECTORS; i++) {
		world_do(w, CO_WRITE, i * SECTOR, SECTOR, 1);
		for (uint32_t k = 0; k < 15; k++)
			world_do(w, CO_WRITE, (1 + i * 15 + k) * BLOCK, SECTOR, 2);
	}
	assert_int_equal(count_reads(w), 1 + SECTORS * 15);
}

static void a_later_change_of_the_whole_block_is_seen(void **state)
{
	static const enum co_kind kinds[] = {CO_WRITE, CO_TRIM, CO_ZERO};
	struct world *w = *state;

	for (unsigned k = 0; k < 3; k++) {
		world_do(w, CO_WRITE, 0, SECTOR, 1);
		world_do(w, kinds[k], 0, BLOCK, 2);
		world_do(w, CO_WRITE, SECTOR, SECTOR, 3);
		assert_true(reads_as(w, 0, SECTOR, kinds[k] == CO_WRITE ? 2 : 0));
	}
}

static void an_append_waits_for_an_incomplete_write_of_its_block(void **state)
{
	struct world *w = *state;
	struct want *append;

	world_do(w, CO_WRITE, 0, SECTOR, 1);
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
	world_submit(w, CO_WRITE, 0, BLOCK, 2);
	append = world_submit(w, CO_WRITE, SECTOR, SECTOR, 3);
	assert_int_equal(world_kept(w, 0, XBD_T_WRITE), 1);
	for (uint32_t i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_WRITE);
	assert_true(append->done);
	assert_true(reads_as(w, 0, SECTOR, 2));
	assert_true(reads_as(w, SECTOR, SECTOR, 3));
}

static void a_block_whose_version_was_forgotten_is_read(void **state)
{
	struct world *w = *state;

	w->cfg.version_regions = 1;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 1000 * MS);
	world_do(w, CO_WRITE, 0, SECTOR, 1);
	world_do(w, CO_WRITE, 0, BLOCK, 2);
	world_do(w, CO_WRITE, XBD_REGION_BLOCKS * BLOCK, BLOCK, 9);
	world_do(w, CO_WRITE, SECTOR, SECTOR, 3);
	assert_true(reads_as(w, 0, SECTOR, 2));
}

static void a_block_that_is_damaged_in_memory_is_read(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, 0, SECTOR, 1);
	w->co->cache.data[0][7] ^= 0x10;
	world_do(w, CO_WRITE, SECTOR, SECTOR, 3);
	assert_true(reads_as(w, 0, SECTOR, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(appends_read_each_block_once),
		TEST(an_append_across_blocks_reads_only_its_last_one),
		TEST(a_busy_log_outlasts_scattered_writes),
		TEST(a_later_change_of_the_whole_block_is_seen),
		TEST(an_append_waits_for_an_incomplete_write_of_its_block),
		TEST(a_block_whose_version_was_forgotten_is_read),
		TEST(a_block_that_is_damaged_in_memory_is_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
