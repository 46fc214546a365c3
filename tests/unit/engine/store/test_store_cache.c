/* SPDX-License-Identifier: BSD-2-Clause */
/* A store that has memory for two pages of its block tables. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"
#include "engine/store/table/pages.h"

#define PAGES 12u /* table pages with data */
#define READS (RUN_MAX / XBD_OP_BLOCKS + 20u)

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static uint32_t block_of(const struct rig *rig, uint32_t page)
{
	return page * fmt_entries(rig->st->super) + 7;
}

/* One block of each page holds version 100, and the tables are on the disk. */
static int setup(void **state)
{
	struct rig *rig = calloc(1, sizeof(*rig));

	rig_cache = (struct rig_cache){.pages = 2, .deltas = 64};
	audit_peek = peek;
	rig_init(rig, &rig_small);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	for (uint32_t i = 0; i < PAGES; i++)
		assert_int_equal(rig_write(rig, 5, block_of(rig, i), 1, 100), 0);
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	struct rig *rig = *state;
	const char *why;

	rig_settle(rig);
	why = store_has_failed(rig->st) ? NULL : audit(rig->st, AUDIT_BAD_TABLE);
	if (why)
		print_error("%s\n", why);
	rig_free(rig);
	free(rig);
	rig_cache = (struct rig_cache){0};
	return why ? -1 : 0;
}

/* Other pages take the place of all that are in memory. */
static void evict_all(struct rig *rig)
{
	struct store_block b;

	for (uint32_t i = PAGES - 4; i < PAGES; i++)
		assert_int_equal(rig_read(rig, 5, block_of(rig, i), &b), 0);
}

static uint64_t read_and_count(struct rig *rig, uint32_t block, uint64_t ver)
{
	uint64_t before = fakedisk_stats(rig->fd)->reads;
	struct store_block b;

	assert_int_equal(rig_read(rig, 5, block, &b), 0);
	assert_int_equal(b.ver, ver);
	return fakedisk_stats(rig->fd)->reads - before;
}

static void a_read_takes_one_more_when_its_page_is_not_in_memory(void **state)
{
	struct rig *rig = *state;

	evict_all(rig);
	assert_int_equal(read_and_count(rig, block_of(rig, 0), 100), 2);
	assert_int_equal(read_and_count(rig, block_of(rig, 0), 100), 1);
	evict_all(rig);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 200), 0);
	assert_int_equal(read_and_count(rig, block_of(rig, 0), 200),
			 1); /* it is known as the newest */
}

static void a_write_does_not_wait_for_its_page(void **state)
{
	struct rig *rig = *state;
	const struct fmt_super *sb = rig->st->super;
	uint64_t reads;

	evict_all(rig);
	reads = fakedisk_stats(rig->fd)->reads;
	fakedisk_hold(rig->fd, sb->table_at, sb->data_at - sb->table_at);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 200), 0);
	assert_int_equal(rig_zero(rig, 5, 0, 300, 201, STORE_F_TRIM), 0);
	assert_int_equal(fakedisk_stats(rig->fd)->reads, reads);
	fakedisk_hold(rig->fd, 0, 0);
	assert_int_equal(read_and_count(rig, block_of(rig, 0), 201), 0);
}

static void an_older_version_never_hides_a_newer_one(void **state)
{
	struct rig *rig = *state;

	evict_all(rig);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 50), 0);
	assert_int_equal(rig_zero(rig, 5, 0, 1000, 60, 0), 0);
	assert_int_equal(read_and_count(rig, block_of(rig, 0), 100), 2);
	assert_int_equal(read_and_count(rig, block_of(rig, 0) + 1, 60), 0);
	rig_crash(rig);
	read_and_count(rig, block_of(rig, 0), 100);
	read_and_count(rig, block_of(rig, 1), 100);
}

static void a_repair_may_lower_a_version_whose_page_is_not_in_memory(void **state)
{
	struct rig *rig = *state;
	uint64_t held;

	evict_all(rig);
	assert_int_equal(rig_repair(rig, 5, block_of(rig, 0), 99, 40, 0, &held), -ESTALE);
	assert_int_equal(held, 100);
	evict_all(rig);
	assert_int_equal(rig_repair(rig, 5, block_of(rig, 0), 100, 40, 0, &held), 0);
	evict_all(rig);
	read_and_count(rig, block_of(rig, 0), 40);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 45),
			 0); /* below what was there once */
	read_and_count(rig, block_of(rig, 0), 45);
	rig_crash(rig);
	read_and_count(rig, block_of(rig, 0), 45);
}

static uint64_t count_free(struct rig *rig)
{
	struct store_info info;

	store_info(rig->st, &info);
	return info.slots_free;
}

static void a_replaced_slot_is_free_when_its_page_was_merged(void **state)
{
	struct rig *rig = *state;
	uint64_t before = count_free(rig);

	evict_all(rig);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 200), 0);
	assert_int_equal(count_free(rig), before - 1);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 201), 0); /* this one is known */
	assert_int_equal(count_free(rig), before - 1);
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	assert_int_equal(count_free(rig), before);
}

static void overwriting_goes_on_when_all_slots_are_used(void **state)
{
	struct rig *rig = *state;
	uint32_t first = PAGES * fmt_entries(rig->st->super), n = 0;

	while (!rig_write(rig, 5, first + n, 1, 300))
		n++;
	assert_true(n > 1000);
	for (uint32_t i = 0; i < n; i += 97)
		assert_int_equal(rig_write(rig, 5, first + i, 1, 400), 0);
	assert_int_equal(rig_write(rig, 5, first + n, 1, 300), -ENOSPC);
	assert_int_equal(rig_zero(rig, 5, first, 300, 500, STORE_F_TRIM), 0);
	for (uint32_t i = 0; i < 200; i++)
		assert_int_equal(rig_write(rig, 5, first + n + i, 1, 600), 0);
}

static uint64_t place_of(struct rig *rig, uint32_t page, uint32_t copy)
{
	uint32_t ext = shard_find(rig->st, 5)->page.ext[0] - 1;

	return rig->st->super->table_at + (uint64_t)ext * FMT_EXT_BYTES +
	       (uint64_t)(copy * FMT_EXT_PAGES + page) * FMT_PAGE;
}

static void a_damaged_copy_of_a_page_is_written_anew(void **state)
{
	struct rig *rig = *state;
	struct store_finding f;

	for (uint32_t copy = 0; copy < 2; copy++) {
		evict_all(rig);
		fakedisk_rot(rig->fd, place_of(rig, 0, copy) + 1000, 1);
		read_and_count(rig, block_of(rig, 0), 100);
		assert_int_equal(rig_close(rig), 0);
		assert_int_equal(rig_open(rig), 0);
		if (store_take_finding(rig->st, &f)) /* it was the copy that nobody had read */
			assert_int_equal(f.kind, FINDING_TABLE_COPY);
		read_and_count(rig, block_of(rig, 0), 100);
	}
}

static void a_page_without_a_valid_copy_ends_the_service(void **state)
{
	struct rig *rig = *state;
	struct store_block b;

	evict_all(rig);
	fakedisk_rot(rig->fd, place_of(rig, 0, 0) + 1000, 1);
	fakedisk_rot(rig->fd, place_of(rig, 0, 1) + 1000, 1);
	assert_int_equal(rig_read(rig, 5, block_of(rig, 0), &b), -XBD_EFAILED);
	assert_true(store_has_failed(rig->st));
	rig_crash(rig);
	assert_int_equal(store_state(rig->st, 5)->synced, 0); /* it only learns now */
	assert_int_equal(rig_read(rig, 5, block_of(rig, 0), &b), 0);
	assert_int_equal(b.flags, XBD_F_BAD);
	read_and_count(rig, block_of(rig, 1), 100);
}

static void count_ended(struct store_op *op)
{
	assert_int_equal(op->res, 0);
	++*(unsigned *)op->owner;
}

/* Each needs a disk read for each of its blocks. */
static void many_reads_wait_for_one_page(void **state)
{
	static struct store_op op[READS];
	static struct store_block blocks[XBD_OP_BLOCKS];
	static uint8_t buf[XBD_OP_BLOCKS * XBD_BLOCK_SIZE] __attribute__((aligned(4096)));
	struct rig *rig = *state;
	unsigned ended = 0;

	for (uint32_t i = XBD_OP_BLOCKS; i-- > 0;)
		assert_int_equal(rig_write(rig, 5, i, 1, 100), 0);
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	evict_all(rig);
	for (unsigned i = 0; i < READS; i++) {
		op[i] = (struct store_op){.kind = STORE_READ,
					  .shard = 5,
					  .count = XBD_OP_BLOCKS,
					  .buf = buf,
					  .blocks = blocks,
					  .done = count_ended,
					  .owner = &ended};
		store_submit(rig->st, &op[i]);
	}
	while (ended < READS)
		rig_settle(rig);
}

static void dropped_shards_give_their_slots_back(void **state)
{
	struct rig *rig = *state;
	uint64_t before = count_free(rig);

	evict_all(rig);
	assert_int_equal(rig_drop(rig, 5, 10), 0);
	for (unsigned i = 0; i < 1000 && store_wants_kicks(rig->st); i++)
		rig_settle(rig);
	assert_int_equal(count_free(rig), before + PAGES);
}

/* They take no deltas now, but would when the journal is replayed. */
static void changes_of_a_page_in_memory_begin_a_checkpoint(void **state)
{
	struct rig *rig = *state;
	uint64_t checkpoints = rig->st->counters.checkpoints;
	struct store_block b;

	assert_int_equal(rig_read(rig, 5, block_of(rig, 0), &b), 0);
	rig->st->tables->changes = DUE_MAX - 1;
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 101), 0);
	rig_settle(rig);
	assert_int_equal(rig->st->counters.checkpoints, checkpoints);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 102), 0);
	assert_int_equal(rig_write(rig, 5, block_of(rig, 0), 1, 103), 0);
	rig_settle(rig);
	assert_int_equal(rig->st->tables->deltas.busy, 0);
	assert_int_equal(rig->st->counters.checkpoints, checkpoints + 1);
}

/* Across a page and two regions, over holes and over older, newer and trimmed blocks. */
static void a_run_changes_like_its_single_blocks(void **state)
{
	struct rig *rig = *state;
	const struct shard *sh = shard_find(rig->st, 5);
	uint32_t first = fmt_entries(rig->st->super) - 70, x = 1;
	uint64_t want[128] = {[77] = 100};

	for (uint32_t round = 0; round < 400; round++) {
		uint32_t at = (x = x * 1664525 + 1013904223) / 256 % 96, count = 1 + (x >> 27), n;
		uint64_t ver = 1000 + (round ^ 3);
		struct entry run[XBD_OP_BLOCKS];
		struct store_block b;

		assert_int_equal(round % 5 ? rig_write(rig, 5, first + at, count, ver)
					   : rig_zero(rig, 5, first + at, count, ver, STORE_F_TRIM),
				 0);
		n = table_find_run(rig->st, sh, first + at, count, run);
		for (uint32_t i = 0; i < n; i++) {
			const struct entry e = table_get(rig->st, sh, first + at + i);

			assert_true(e.slot == run[i].slot && e.crc == run[i].crc &&
				    e.ver == run[i].ver);
		}
		for (uint32_t i = at; i < at + count; i++) {
			want[i] = max_u64(want[i], ver);
			assert_int_equal(rig_read(rig, 5, first + i, &b), 0);
			assert_int_equal(b.ver, want[i]);
		}
	}
}

static struct store_info read_pages_in_turn(struct rig *rig, uint32_t pages, uint32_t reads)
{
	struct store_info info;
	struct store_block b;

	for (uint32_t i = 0; i < reads; i++)
		assert_int_equal(rig_read(rig, 5, block_of(rig, i % pages), &b), 0);
	store_info(rig->st, &info);
	return info;
}

static void misses_are_reported_with_a_size_that_ends_them(void **state)
{
	struct rig *rig = *state;
	struct store_info info;

	assert_int_equal(read_pages_in_turn(rig, PAGES, 100).table_miss_percent, 0); /* too few */
	info = read_pages_in_turn(rig, PAGES, 1000);
	assert_in_range(info.table_miss_percent, 90, 100);
	assert_int_equal(info.table_cache, 2 * FMT_PAGE);
	assert_in_range(read_pages_in_turn(rig, 1, 4400).table_miss_percent, 18, 20);
	assert_int_equal(rig_close(rig), 0);
	rig_cache.pages = (uint32_t)(info.table_bytes / FMT_PAGE);
	assert_int_equal(rig_open(rig), 0);
	assert_int_equal(read_pages_in_turn(rig, PAGES, 1100).table_miss_percent, 0);
}

static void a_small_store_takes_no_more_than_its_tables(void **state)
{
	struct rig *rig = *state;
	struct store_info info;

	assert_int_equal(rig_close(rig), 0);
	rig_cache.pages = 1u << 24;
	assert_int_equal(rig_open(rig), 0);
	store_info(rig->st, &info);
	assert_int_equal(info.table_cache, rig->st->super->extents * FMT_EXT_BYTES / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(a_read_takes_one_more_when_its_page_is_not_in_memory),
		T(a_write_does_not_wait_for_its_page),
		T(an_older_version_never_hides_a_newer_one),
		T(a_repair_may_lower_a_version_whose_page_is_not_in_memory),
		T(a_replaced_slot_is_free_when_its_page_was_merged),
		T(overwriting_goes_on_when_all_slots_are_used),
		T(a_damaged_copy_of_a_page_is_written_anew),
		T(a_page_without_a_valid_copy_ends_the_service),
		T(many_reads_wait_for_one_page),
		T(dropped_shards_give_their_slots_back),
		T(changes_of_a_page_in_memory_begin_a_checkpoint),
		T(a_run_changes_like_its_single_blocks),
		T(misses_are_reported_with_a_size_that_ends_them),
		T(a_small_store_takes_no_more_than_its_tables),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
