/* SPDX-License-Identifier: BSD-2-Clause */
/* Opening by the space map (table/spacemap.h): what it costs, and when it is not trusted. */
#include "spacemap_rig.h"

static void make_thin_store(uint64_t size, uint32_t cache_pages)
{
	struct rig_opts opts = rig_small;

	opts.disk.size = size;
	opts.disk.thin = opts.disk.discard = true;
	opts.format.journal_bytes = size / 64;
	make_store_with(opts, cache_pages);
}

static int setup(void **state)
{
	make_store();
	return 0;
}

static int teardown(void **state)
{
	rig_free(&rig);
	return 0;
}

static void check_all(uint64_t ver)
{
	for (uint32_t page = 0; page < PAGES; page++)
		assert_true(holds(page, ver));
	rig_idle(&rig);
	assert_false(rig.st->unverified);
	assert_string_equal(audit(rig.st, AUDIT_NO_BAD) ?: "", "");
}

static void serves_without_touching_the_tables(void **state)
{
	uint64_t nfree;

	write_all(20);
	rig_idle(&rig);
	hold_tables(true);
	rig_crash(&rig);
	assert_true(rig.st->recovery.spacemap);
	assert_int_equal(rig.st->counters.disk_write_bytes / FMT_PAGE,
			 FMT_SUPER_COPIES + spacemap_count_unflushed(rig.st));
	assert_int_equal(rig_write(&rig, SHARD, block_of(7), 1, 30), 0);
	assert_true(rig.st->unmerged && holds(7, 30));
	nfree = rig.st->slots.nfree;
	hold_tables(false);
	rig_idle(&rig);
	assert_int_equal(rig.st->slots.nfree, nfree + PAGES + 1);
	write_all(40);
	check_all(40);
}

static void a_small_checkpoint_writes_little_of_the_map(void **state)
{
	uint64_t before;

	assert_int_equal(rig_write(&rig, SHARD, 1, 1, 20), 0);
	rig_idle(&rig);
	before = rig.st->counters.disk_write_bytes;
	checkpoint();
	/* a table page twice, one page of slots, two for the extent, their stamps twice */
	assert_int_equal((rig.st->counters.disk_write_bytes - before) / FMT_PAGE,
			 2 + 1 + 2 + 2 + FMT_SUPER_COPIES);
}

static void a_stop_leaves_a_long_checkpoint_to_the_next_start(void **state)
{
	uint64_t before;

	write_all(20);
	before = fakedisk_stats(rig.fd)->writes;
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(fakedisk_stats(rig.fd)->writes - before, 1 + FMT_SUPER_COPIES);
	assert_int_equal(rig_open(&rig), 0);
	assert_true(rig.st->recovery.stopped && rig.st->recovery.spacemap);
	check_all(20);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	assert_true(rig.st->recovery.summary && !rig.st->unverified);
	rig_crash(&rig);
	assert_true(rig.st->recovery.spacemap);
}

static void damage_to_any_page_of_the_map_costs_only_time(void **state)
{
	for (uint32_t i = 0; i < spacemap_count_pages(rig.st, 1); i++) {
		write_all(20 + i);
		fakedisk_rot(rig.fd, spacemap_offset(rig.st, i) + 100, 1);
		rig_crash(&rig);
		assert_false(rig.st->recovery.spacemap);
		check_all(20 + i);
		rig_crash(&rig);
		assert_true(rig.st->recovery.spacemap);
		check_all(20 + i);
	}
}

static void a_map_that_lacks_a_slot_ends_the_store_until_it_is_read(void **state)
{
	const uint64_t offset = spacemap_offset(rig.st, SPACEMAP_SLOTS);
	struct spacemap_page old;

	fakedisk_peek(rig.fd, offset, FMT_PAGE, &old);
	write_all(20);
	checkpoint();
	old.seq = rig.st->super->seq + 1; /* no stamp exposes it */
	page_seal(rig.st->super, &old, SPACEMAP_MAGIC);
	fakedisk_poke(rig.fd, offset, &old, FMT_PAGE);
	rig_crash(&rig);
	rig_idle(&rig);
	assert_true(store_has_failed(rig.st));
	rig_crash(&rig);
	assert_false(rig.st->recovery.spacemap);
	check_all(20);
}

static void a_lost_table_page_is_found_by_the_next_start(void **state)
{
	fakedisk_rot(rig.fd, table_offset(3, 0) + 100, 1);
	fakedisk_rot(rig.fd, table_offset(3, 1) + 100, 1);
	rig_crash(&rig);
	rig_idle(&rig);
	assert_true(store_has_failed(rig.st));
	rig_crash(&rig);
	assert_int_equal(store_count_findings(rig.st, FINDING_TABLE_LOST), 1);
	assert_true(holds(4, 10));
}

static void one_unreadable_copy_is_rewritten(void **state)
{
	fakedisk_bad_range(rig.fd, table_offset(3, 1), FMT_PAGE);
	rig_crash(&rig);
	rig_idle(&rig);
	assert_int_equal(store_count_findings(rig.st, FINDING_TABLE_COPY), 1);
	fakedisk_rot(rig.fd, table_offset(3, 0) + 100, 1);
	rig_crash(&rig);
	check_all(10);
}

static void the_fourth_crash_in_a_row_reads_the_tables(void **state)
{
	for (unsigned i = 0; i < 4; i++) {
		rig_crash(&rig);
		assert_int_equal(rig.st->recovery.spacemap, i < 3);
	}
	for (unsigned i = 0; i < 5; i++) {
		check_all(10);
		rig_crash(&rig);
		assert_true(rig.st->recovery.spacemap);
	}
}

/* An older version raises `boot`, and keeps the name of the map. */
static void a_map_from_an_earlier_start_does_not_count(void **state)
{
	struct fmt_super sb = *rig.st->super;

	sb.boot++;
	page_seal(&sb, &sb, FMT_SUPER_MAGIC);
	for (uint32_t copy = 0; copy < FMT_SUPER_COPIES; copy++)
		fakedisk_poke(rig.fd, super_offset(sb.bytes, copy), &sb, FMT_PAGE);
	rig_crash(&rig);
	assert_false(rig.st->recovery.spacemap);
	check_all(10);
}

static void a_full_store_waits_for_the_slots_that_it_holds_in_vain(void **state)
{
	uint32_t block = block_of(PAGES);

	while (rig.st->slots.nfree > rig.st->super->spare + 3 * PAGES)
		assert_int_equal(rig_write(&rig, SHARD, block++, 1, 10), 0);
	checkpoint();
	write_all(20);
	rig_crash(&rig);
	assert_true(rig.st->recovery.spacemap);
	rig.st->paced = true; /* nothing runs the background work */
	for (uint32_t i = 0; i < 3 * PAGES; i++)
		assert_int_equal(rig_write(&rig, SHARD, block++, 1, 10), 0);
	assert_int_equal(rig_write(&rig, SHARD, block, 1, 10), -ENOSPC);
}

/* The disk asserts that no buffer changes in flight. */
static void the_verification_does_not_end_inside_a_superblock_write(void **state)
{
	write_all(20);
	rig_crash(&rig);
	rig.st->paced = true;
	for (rig_settle(&rig); !rig.st->history.reclaim.checkpoints; rig_settle(&rig)) {
		reclaim_kick(rig.st);
		history_run(rig.st);
	}
	rig.st->progress_wanted = true;
	store_kick(rig.st);
	reclaim_kick(rig.st);
	assert_true(rig.st->unverified);
	rig.st->paced = false;
	check_all(20);
}

/* The blocks differ in one byte. */
static void submit_write(uint32_t block, uint64_t ver)
{
	static uint8_t buf[4][FMT_PAGE] __attribute__((aligned(4096)));
	static struct store_op op[4];
	static uint32_t crc[4];
	unsigned i = ver % 4;

	buf[i][7] = (uint8_t)ver;
	crc[i] = crc32c_block(SHARD, block, ver, buf[i]);
	op[i] = (struct store_op){.kind = STORE_WRITE,
				  .shard = SHARD,
				  .block = block,
				  .count = 1,
				  .ver = ver,
				  .buf = buf[i],
				  .crc = &crc[i],
				  .done = ignore};
	store_submit(rig.st, &op[i]);
	rig_settle(&rig);
}

static void parity_does_not_restore_the_former_data_of_a_slot(void **state)
{
	uint8_t data[FMT_PAGE];
	uint64_t place;

	assert_true(holds(0, 10));
	fakedisk_hold(rig.fd, slot_offset(rig.st, rig.st->slots.before + rig.st->slots.cursor),
		      FMT_PAGE);
	submit_write(1, 20); /* it hangs, so that recovery verifies all that follow */
	place = rig.st->slots.cursor;
	submit_write(0, 21);
	submit_write(0, 22);
	rig.st->slots.cursor = place;
	submit_write(2, 23);
	fakedisk_crash(rig.fd);
	fakedisk_hold(rig.fd, 0, 0);
	rig_crash(&rig);
	rig_idle(&rig);
	fakedisk_peek(rig.fd, slot_offset(rig.st, rig.st->slots.before + place), FMT_PAGE, data);
	assert_int_equal(data[7], 23);
}

static void zero_pages(uint32_t pages, uint32_t blocks, uint64_t ver)
{
	for (uint32_t page = 0; page < pages; page++)
		assert_int_equal(rig_zero(&rig, SHARD, block_of(page), blocks, ver, 0), 0);
}

static void a_merge_without_space_ends_the_store_until_it_is_read(void **state)
{
	make_thin_store(1024u << 20, 4096);
	for (uint64_t ver = 20; ver < 70; ver += 10) { /* long chains */
		zero_pages(800, FMT_ENTRIES_SHORT, ver);
		assert_int_equal(rig_cut(&rig, SHARD, ver + 5, 0), 0);
		checkpoint();
	}
	zero_pages(400, 1, 70);
	rig_idle(&rig);
	fakedisk_space(rig.fd, 0);
	rig_crash(&rig);
	for (unsigned i = 0; i < 3000 && !store_has_failed(rig.st); i++)
		rig_settle(&rig);
	assert_true(rig.st->unverified && rig.st->fail_error == -ENOSPC);
	rig_crash(&rig);
	assert_false(rig.st->recovery.spacemap);
	assert_int_equal(rig_cut(&rig, SHARD, 25, STORE_F_DROP), 0);
}

static void space_that_is_freed_before_the_merge_is_discarded(void **state)
{
	uint64_t before;

	make_thin_store(64u << 20, 16);
	for (uint32_t block = 0; block < 4096; block += 8)
		assert_int_equal(rig_write(&rig, SHARD, block, 8, 15), 0);
	checkpoint();
	write_all(20);
	rig_crash(&rig);
	before = fakedisk_stats(rig.fd)->discards;
	hold_tables(true);
	assert_int_equal(rig_drop(&rig, SHARD, 10), 0);
	fakedisk_hold(rig.fd, 0, 0);
	rig_idle(&rig);
	assert_true(fakedisk_stats(rig.fd)->discards > before);
}

static void a_stop_leaves_no_record_that_older_versions_lack(void **state)
{
	write_all(20);
	fakedisk_rot(rig.fd, slot_offset(rig.st, rig.st->slots.before + rig.st->slots.cursor - 1),
		     FMT_PAGE);
	rig_crash(&rig);
	assert_int_equal(rig.st->recovery.dropped, 1);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	assert_false(rig.st->recovery.stopped);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(serves_without_touching_the_tables),
		TEST(a_small_checkpoint_writes_little_of_the_map),
		TEST(a_stop_leaves_a_long_checkpoint_to_the_next_start),
		TEST(damage_to_any_page_of_the_map_costs_only_time),
		TEST(a_map_that_lacks_a_slot_ends_the_store_until_it_is_read),
		TEST(a_lost_table_page_is_found_by_the_next_start),
		TEST(one_unreadable_copy_is_rewritten),
		TEST(the_fourth_crash_in_a_row_reads_the_tables),
		TEST(a_map_from_an_earlier_start_does_not_count),
		TEST(a_full_store_waits_for_the_slots_that_it_holds_in_vain),
		TEST(the_verification_does_not_end_inside_a_superblock_write),
		TEST(parity_does_not_restore_the_former_data_of_a_slot),
		cmocka_unit_test_teardown(a_merge_without_space_ends_the_store_until_it_is_read,
					  teardown),
		cmocka_unit_test_teardown(space_that_is_freed_before_the_merge_is_discarded,
					  teardown),
		TEST(a_stop_leaves_no_record_that_older_versions_lack),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
