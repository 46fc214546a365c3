/* SPDX-License-Identifier: BSD-2-Clause */
/* Scenarios of test_store_stale.c in which no copy of a shard page is current. */
#ifndef TEST_STALE_SHARDS_H
#define TEST_STALE_SHARDS_H

#include "stale_rig.h"

/* Returns with the store open again. */
static void lose_shard_pages(uint32_t first, uint32_t count)
{
	const struct fmt_super sb = *rig.st->super;

	if (opening == BY_SUMMARY)
		assert_int_equal(rig_close(&rig), 0);
	else
		store_free(rig.st);
	for (uint64_t copy = 0; copy < 2; copy++)
		fakedisk_rot(rig.fd, sb.shards_at + (copy * sb.shards_max + first) * FMT_PAGE,
			     (uint64_t)count * FMT_PAGE);
	assert_int_equal(rig_open(&rig), 0);
}

static bool is_salvaged(uint32_t shard, uint32_t block, uint64_t ver)
{
	struct store_block b;

	return !rig_read(&rig, shard, block, &b) && b.ver == ver && !b.flags && is_demoted(shard);
}

static bool a_lost_shard_page_keeps_data_and_cuts(void)
{
	struct store_usage u;

	assert_int_equal(rig_cut(&rig, BUSY, 15, 0), 0);
	put(1, XBD_VER(8, 1));
	checkpoint();
	put(0, 20);
	lose_shard_pages(1, 1);
	restart();
	store_usage(rig.st, BUSY, &u);
	return is_salvaged(BUSY, 0, 20) && get(2).ver == 10 && u.cuts == 1 &&
	       store_state(rig.st, BUSY)->prom == 8 && is_member(IDLE);
}

static bool all_shard_pages_may_be_lost(void)
{
	set_state(7, 9);
	checkpoint();
	assert_int_equal(rig_write(&rig, 7, 0, 1, 15), 0);
	set_state(BUSY, 11);
	lose_shard_pages(0, rig.st->super->shards_max);
	return is_salvaged(7, 0, 15) && is_salvaged(BUSY, 0, 10) &&
	       is_salvaged(IDLE, fmt_ext_blocks(rig.st->super), 10);
}

static bool stale_shard_pages_lose_no_extent(void)
{
	const uint32_t far = fmt_ext_blocks(rig.st->super);

	set_state(7, 9);
	assert_int_equal(rig_write(&rig, 7, 0, 1, 15) ?: rig_write(&rig, BUSY, far, 1, 16), 0);
	drop(FMT_SHARD_MAGIC, 15);
	checkpoint();
	restart();
	return is_salvaged(7, 0, 15) && is_salvaged(BUSY, far, 16) && is_member(IDLE);
}

/* One copy misses two writes and the other one. The older has the hash of the current page. */
static bool an_old_shard_page_with_a_colliding_stamp_is_stale(void)
{
	const uint32_t index = shard_find(rig.st, BUSY)->index;
	const uint64_t at = rig.st->super->shards_at + (uint64_t)index * FMT_PAGE;
	struct fmt_shard old;

	fakedisk_peek(rig.fd, at, sizeof(old), &old);
	set_state(BUSY, 11);
	checkpoint();
	set_state(BUSY, 12);
	drop(FMT_SHARD_MAGIC, 3);
	checkpoint();
	while (!stamp_matches(stamps_get(rig.st, stamps_of_shard(index)), &old))
		old.state.comp++;
	page_seal(rig.st->super, &old, FMT_SHARD_MAGIC);
	fakedisk_poke(rig.fd, at, &old, sizeof(old));
	restart();
	return is_demoted(BUSY) && get(0).ver == 10 && is_member(IDLE);
}

static bool a_dropped_shard_is_not_salvaged(void)
{
	assert_int_equal(rig_drop(&rig, IDLE, 9), 0);
	checkpoint();
	lose_shard_pages(0, 1);
	return !store_state(rig.st, IDLE) && is_member(BUSY);
}

/* As in a store of an older version, where a dropped shard looks like a live one. */
static bool a_salvaged_shard_takes_no_slot_of_another(void)
{
	const uint32_t blocks = 4 * DOUBLE_SLOTS_MAX;

	guard_switch_off_only("V7_DROPPED");
	for (uint32_t i = 0; i < blocks; i += 8)
		assert_int_equal(rig_write(&rig, IDLE, i, 8, 20), 0);
	checkpoint();
	assert_int_equal(rig_drop(&rig, IDLE, 9), 0);
	checkpoint();
	restart();
	for (uint32_t i = 0; i < 3 * blocks / 2; i += 8)
		assert_int_equal(rig_write(&rig, BUSY, i, 8, 30), 0);
	lose_shard_pages(0, 1);
	return store_count_findings(rig.st, FINDING_TABLE_TWICE) > DOUBLE_SLOTS_MAX &&
	       is_member(BUSY);
}

#endif
