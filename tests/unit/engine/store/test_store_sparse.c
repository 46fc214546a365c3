/* SPDX-License-Identifier: BSD-2-Clause */
/* Sparse shards: tables grow into the data zone and give the space back (store/table/map.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "audit.h"
#include "base/uuid.h"
#include "fakedisk_impl.h"
#include "order.h"
#include "engine/store/scrub.h"
#include "engine/store/table/pages.h"

#define RANGE 32768u /* blocks: a block group of ext4, more than a table extent */

static struct rig rig;

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static void start(uint64_t bytes, bool thin)
{
	struct rig_opts opts = rig_small;

	opts.disk.size = bytes;
	opts.disk.thin = opts.disk.discard = thin;
	audit_peek = peek;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 1, 1), 0);
	assert_int_equal(rig_state(&rig, 2, 1), 0);
}

static int stop(void **state)
{
	rig_free(&rig);
	rig_cache = (struct rig_cache){0};
	return 0;
}

static void check(enum audit_bad bad)
{
	const char *why;

	rig_settle(&rig);
	why = audit(rig.st, bad);
	if (why)
		fail_msg("%s", why);
}

static void wait_until_idle(void)
{
	for (unsigned i = 0; store_wants_kicks(rig.st); i++) {
		assert_true(i < 100000);
		rig_settle(&rig);
	}
	check(AUDIT_NO_BAD);
}

static void restart(void)
{
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
}

static struct store_info info(void)
{
	struct store_info i;

	store_info(rig.st, &i);
	return i;
}

static void expect(uint32_t shard, uint32_t block, uint64_t ver, uint32_t flags)
{
	struct store_block b;

	assert_int_equal(rig_read(&rig, shard, block, &b), 0);
	assert_int_equal(b.ver, ver);
	assert_int_equal(b.flags, flags);
}

/* One block in each of `count` ranges. */
static void scatter(uint32_t shard, uint32_t count, uint32_t offset, uint64_t ver)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(rig_write(&rig, shard, i * RANGE + offset, 1, ver), 0);
}

/* Blocks that mkfs.ext4 writes on 100 GiB: 1297, in 65 ranges. Here in a shard of 64 GiB and one of
 * 36 GiB. */
static void make_ext4(uint32_t shard)
{
	for (uint32_t block = 0; block < 1216; block += XBD_OP_BLOCKS)
		assert_int_equal(rig_write(&rig, shard, block, XBD_OP_BLOCKS, 1), 0);
	for (uint32_t i = 1; i < 66; i++)
		assert_int_equal(rig_write(&rig, shard + i / 42, i % 42 * 12 * RANGE, 1, 1), 0);
}

static void a_store_of_2_gib_takes_200_file_systems_of_100_gib(void **state)
{
	const struct rig_opts opts = {.disk = {.size = 2ull << 30, .seed = 1},
				      .format = {.uuid = {{1}}, .seed = 7}};
	struct store_info empty;

	audit_peek = peek;
	rig_init(&rig, &opts);
	empty = info();
	for (uint32_t shard = 0; shard < 400; shard += 2) {
		assert_int_equal(rig_state(&rig, shard, 1), 0);
		assert_int_equal(rig_state(&rig, shard + 1, 1), 0);
		make_ext4(shard);
	}
	rig_crash(&rig);
	assert_int_equal(info().format, empty.format + FMT_VERSION_MAPPED);
	assert_true(empty.slots_free - info().slots_free < 200 * (1281 + 150));
	for (uint32_t shard = 0; shard < 400; shard += 2) {
		expect(shard, 1215, 1, 0);
		expect(shard + 1, 23 * 12 * RANGE, 1, 0);
		assert_int_equal(rig_drop(&rig, shard, 2), 0);
		assert_int_equal(rig_drop(&rig, shard + 1, 2), 0);
	}
	wait_until_idle();
	assert_int_equal(info().slots_free, empty.slots_free);
	restart();
	assert_int_equal(info().slots_free, empty.slots_free);
}

static void the_first_mapped_extent_raises_the_format(void **state)
{
	uint32_t format;

	start(16u << 20, false);
	format = info().format;
	scatter(1, rig.st->super->extents, 0, 1);
	restart();
	assert_int_equal(info().format, format);
	scatter(2, 1, 0, 1);
	restart();
	assert_int_equal(info().format, format + FMT_VERSION_MAPPED);
	expect(2, 0, 1, 0);
	assert_int_equal(rig_drop(&rig, 2, 2), 0);
	restart(); /* before the shard is swept */
	assert_int_equal(info().format, format + FMT_VERSION_MAPPED);
	check(AUDIT_NO_BAD);
}

static void trimmed_ranges_free_their_tables_and_keep_their_versions(void **state)
{
	uint64_t empty;

	start(16u << 20, false);
	empty = info().slots_free;
	for (uint32_t round = 0; round < 3; round++) { /* together they would not fit */
		scatter(1, 400, round * 1000, 10);
		restart();
		assert_true(empty - info().slots_free > 3 * 390);
		for (uint32_t i = 0; i < 400; i++)
			assert_int_equal(rig_zero(&rig, 1, i * RANGE + round * 1000, 64, 20 + i,
						  STORE_F_TRIM),
					 0);
		wait_until_idle();
		assert_true(empty - info().slots_free <= 16 * (round + 1));
	}
	rig_crash(&rig);
	assert_int_equal(rig_write(&rig, 1, 300 * RANGE, 1, 15), 0); /* late: the trim is newer */
	expect(1, 300 * RANGE, 320, XBD_F_ZERO | XBD_F_TRIM);
	expect(1, 300 * RANGE + 64, 0, XBD_F_ZERO);
	assert_int_equal(rig_write(&rig, 1, 300 * RANGE, 1, 1000), 0);
	restart();
	expect(1, 300 * RANGE, 1000, 0);
	expect(1, 300 * RANGE + 63, 320, XBD_F_ZERO | XBD_F_TRIM);
	check(AUDIT_NO_BAD);
}

/* Returns how many blocks fit, each in a table page of its own. */
static uint32_t fill_sparsely(uint32_t shard, uint64_t ver)
{
	uint32_t n = 0;
	int err;

	while (!(err = rig_write(&rig, shard, n * 4096, 1, ver)))
		n++;
	assert_int_equal(err, -ENOSPC);
	return n;
}

static void a_full_store_overwrites_trims_and_recovers(void **state)
{
	uint32_t n;

	start(40u << 20, false);
	assert_int_equal(rig_write(&rig, 2, 0, 32, 1), 0);
	n = fill_sparsely(1, 1);
	assert_true(n > info().slots / 4 && info().slots_free < 8);
	assert_int_equal(store_free_space(rig.st), 0);
	assert_int_equal(rig_write(&rig, 2, 0, 32, 2), 0);
	rig_crash(&rig);
	check(AUDIT_NO_BAD);
	for (uint32_t i = 0; i < n; i++)
		expect(1, i * 4096, 1, 0);
	assert_int_equal(rig_write(&rig, 1, (n - 1) * 4096, 1, 2), 0);
	/* each of these touches 130 pages, most of them for the first time */
	for (uint32_t block = 0; block < n * 4096; block += XBD_RANGE_BLOCKS)
		assert_int_equal(rig_zero(&rig, 1, block, XBD_RANGE_BLOCKS, 3, STORE_F_TRIM), 0);
	assert_true(fill_sparsely(2, 4) > n * 3 / 4);
	check(AUDIT_NO_BAD);
}

static void tables_grow_into_single_free_slots(void **state)
{
	uint32_t n = 0;

	start(16u << 20, false);
	while (!rig_write(&rig, 1, n, 1, 1))
		n++;
	for (uint32_t i = 0; i < n; i += 2)
		assert_int_equal(rig_zero(&rig, 1, i, 1, 2, STORE_F_TRIM), 0);
	assert_true(fill_sparsely(2, 1) > n / 2 / 4);
	restart();
	check(AUDIT_NO_BAD);
}

static void full_thin_storage_stalls_no_checkpoint(void **state)
{
	uint32_t n;

	start(32u << 20, true);
	scatter(2, 10, 0, 1);
	wait_until_idle();
	fakedisk_space(rig.fd, 300);
	n = fill_sparsely(1, 1);
	assert_true(store_is_full(rig.st) && n > 50 && !rig.st->thin.stalled);
	assert_int_equal(rig_write(&rig, 2, 9 * RANGE, 1, 2), 0);
	rig_crash(&rig);
	expect(1, (n - 1) * 4096, 1, 0);
	expect(2, 9 * RANGE, 2, 0);
}

static void writes_during_a_checkpoint_leave_room_for_recovery(void **state)
{
	enum { PAGES = 512 };
	struct job *jobs[PAGES], trims[PAGES / 128];
	uint32_t per, n = 0, acked = 0;
	bool done[PAGES];

	start(16u << 20, false);
	per = fmt_entries(rig.st->super);
	scatter(2, rig.st->super->extents, 0, 1);
	assert_int_equal(rig_state(&rig, 5, 1), 0);
	while (!rig_write(&rig, 1, n * per, 1, 1))
		n++;
	restart();
	fakedisk_hold(rig.fd, 0, FMT_ZONES_AT);
	for (uint32_t i = 0; i < PAGES / 128; i++) {
		trims[i].op = (struct store_op){.kind = STORE_ZERO,
						.shard = 1,
						.block = i * 128 * per,
						.count = (uint16_t)(128 * per),
						.ver = 2,
						.done = job_done,
						.owner = &trims[i]};
		store_submit(rig.st, &trims[i].op);
	}
	rig_settle(&rig);
	assert_true(rig.st->tables->map.covered >= 2ull * PAGES);
	for (uint32_t i = 0; i < PAGES; i++)
		jobs[i] = submit(&rig, STORE_WRITE, i * per, 3, 0);
	rig_settle(&rig);
	for (uint32_t i = 0; i < PAGES; i++)
		acked += done[i] = jobs[i]->done && !jobs[i]->op.res;
	assert_true(acked > 10);
	fakedisk_hold(rig.fd, 0, 0);
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	for (uint32_t i = 0; i < PAGES; i++)
		job_free(jobs[i]);
	assert_int_equal(rig_open(&rig), 0);
	for (uint32_t i = 0; i < PAGES; i++)
		if (done[i])
			expect(5, i * per, 3, 0);
	check(AUDIT_NO_BAD);
}

/* The store has far more spare slots than provisioned ones. */
static void full_thin_storage_takes_trims_of_new_pages(void **state)
{
	start(2ull << 30, true);
	scatter(1, rig.st->super->extents + 2, 0, 1);
	wait_until_idle();
	fakedisk_space(rig.fd, 0);
	assert_int_equal(rig_write(&rig, 1, 1, 1, 1), -ENOSPC);
	assert_int_equal(rig_zero(&rig, 1, (rig.st->super->extents + 1) * RANGE, XBD_RANGE_BLOCKS,
				  2, STORE_F_TRIM),
			 0);
	assert_int_equal(rig_zero(&rig, 2, 0, 1000, 2, STORE_F_TRIM), 0);
}

static void trims_of_unwritten_ranges_do_not_block_those_of_data(void **state)
{
	uint32_t n, block = 0;

	start(16u << 20, false);
	n = fill_sparsely(1, 1);
	while (!rig_zero(&rig, 2, block, 1, 2, STORE_F_TRIM))
		block += fmt_entries(rig.st->super);
	assert_int_equal(rig_zero(&rig, 1, (n - 1) * 4096, 256, 3, STORE_F_TRIM), 0);
	rig_crash(&rig);
	expect(1, (n - 1) * 4096, 3, XBD_F_ZERO | XBD_F_TRIM);
}

static void recovery_on_full_thin_storage_finds_provisioned_slots(void **state)
{
	start(32u << 20, true);
	scatter(1, 200, 0, 1);
	scatter(2, 20, 0, 1);
	rig.st->checkpoint.wanted = true;
	wait_until_idle();
	assert_int_equal(rig_drop(&rig, 1, 2), 0);
	wait_until_idle();
	assert_int_equal(rig_zero(&rig, 2, 19 * RANGE, 1, 2, STORE_F_TRIM), 0);
	fakedisk_space(rig.fd, 0);
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	assert_int_equal(rig_open(&rig), 0);
	expect(2, 19 * RANGE, 2, XBD_F_ZERO | XBD_F_TRIM);
}

/* As if the last free slots had held data that was trimmed. */
static void recovery_skips_slots_without_space(void **state)
{
	start(32u << 20, true);
	scatter(1, 30, 0, 1);
	thin_give(rig.fd, slot_offset(rig.st, rig.st->slots.before + rig.st->slots.count - 99),
		  100ull * FMT_PAGE);
	assert_int_equal(rig.st->tables->map.dir.count, 0);
	fakedisk_space(rig.fd, 0);
	rig_crash(&rig);
	expect(1, 29 * RANGE, 1, 0);
	check(AUDIT_NO_BAD);
}

static void opening_provisions_the_slots_of_the_next_directory(void **state)
{
	const struct slot_list *pool;

	start(32u << 20, true);
	scatter(1, 30, 0, 1);
	restart();
	pool = &rig.st->tables->map.pool;
	for (uint64_t i = 0; i < pool->count; i++) /* as in a sparse copy of the store */
		thin_give(rig.fd, slot_offset(rig.st, pool->slot[i]), FMT_PAGE);
	restart();
	wait_until_idle();
	fakedisk_space(rig.fd, 0);
	assert_int_equal(rig_zero(&rig, 1, 29 * RANGE, 1, 2, STORE_F_TRIM), 0);
	rig.st->checkpoint.wanted = true;
	rig_settle(&rig);
	assert_false(rig.st->checkpoint.running);
}

static void a_summary_follows_the_new_numbers_of_extents(void **state)
{
	rig_cache.pages = 8;
	start(16u << 20, false);
	scatter(2, 30, 100, 5);
	scatter(1, 30, 7000, 9);
	assert_int_equal(rig_zero(&rig, 1, 20 * RANGE + 7000, 2, 12, STORE_F_TRIM), 0);
	restart();
	assert_true(info().recovery.summary);
	check(AUDIT_NO_BAD);
	expect(2, 29 * RANGE + 100, 5, 0);
	expect(1, 20 * RANGE + 7001, 12, XBD_F_ZERO | XBD_F_TRIM);
}

static void damage_directory(uint32_t page, unsigned copies)
{
	uint64_t offset[2];

	restart();
	for (unsigned i = 0; i < 2; i++)
		offset[i] = slot_offset(rig.st, rig.st->tables->map.dir.slot[2 * page + i]);
	assert_int_equal(rig_close(&rig), 0);
	for (unsigned i = 0; i < copies; i++)
		fakedisk_rot(rig.fd, offset[i], FMT_PAGE);
	assert_int_equal(rig_open(&rig), 0);
}

static void a_lost_directory_page_makes_blocks_damaged_not_empty(void **state)
{
	struct xbd_uuid uuid;

	start(16u << 20, false);
	uuid = info().uuid;
	scatter(1, 200, 0, 1);
	for (unsigned i = 0; i < 2; i++) { /* opening has rewritten it */
		damage_directory(1, 1);
		assert_int_equal(store_count_findings(rig.st, FINDING_DIRECTORY_COPY), 1);
		assert_memory_equal(info().uuid.b, uuid.b, sizeof(uuid.b));
		expect(1, 199 * RANGE, 1, 0);
	}
	damage_directory(1, 2);
	assert_int_equal(store_count_findings(rig.st, FINDING_DIRECTORY_LOST), 1);
	assert_false(uuid_zero(&store_state(rig.st, 1)->alias));
	assert_int_equal(store_state(rig.st, 1)->synced, 0);
	rig_crash(&rig);
	expect(1, 100 * RANGE, 1, 0);
	expect(1, 199 * RANGE, 0, XBD_F_BAD);
	assert_int_equal(rig_repair(&rig, 1, 199 * RANGE, 0, 1, 0, NULL), 0);
	expect(1, 199 * RANGE, 1, 0);
	check(AUDIT_BAD_TABLE);
}

static void the_scrub_repairs_a_copy_of_a_placed_page(void **state)
{
	uint32_t page, ext;
	struct scrub s;

	start(16u << 20, false);
	scatter(1, 20, 0, 1);
	restart();
	page = fmt_page_of(rig.st->super, 19 * RANGE);
	ext = shard_find(rig.st, 1)->page.ext[page / FMT_EXT_PAGES] - 1;
	assert_true(extent_is_mapped(rig.st, ext));
	fakedisk_rot(rig.fd, page_offset(rig.st, ext, page % FMT_EXT_PAGES, 1), FMT_PAGE);
	assert_int_equal(scrub_init(&s, rig.st, &(struct scrub_config){0}), 0);
	while (!s.counters.passes) {
		scrub_tick(&s, 0);
		rig_settle(&rig);
	}
	assert_int_equal(s.counters.blocks, 20);
	scrub_free(&s);
	assert_int_equal(store_count_findings(rig.st, FINDING_TABLE_COPY), 1);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	rig_crash(&rig); /* so both copies are read */
	assert_int_equal(store_count_findings(rig.st, FINDING_TABLE_COPY), 0);
}

#define TEST(name) cmocka_unit_test_teardown(name, stop)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		TEST(the_first_mapped_extent_raises_the_format),
		TEST(trimmed_ranges_free_their_tables_and_keep_their_versions),
		TEST(a_full_store_overwrites_trims_and_recovers),
		TEST(tables_grow_into_single_free_slots),
		TEST(full_thin_storage_stalls_no_checkpoint),
		TEST(writes_during_a_checkpoint_leave_room_for_recovery),
		TEST(full_thin_storage_takes_trims_of_new_pages),
		TEST(trims_of_unwritten_ranges_do_not_block_those_of_data),
		TEST(recovery_on_full_thin_storage_finds_provisioned_slots),
		TEST(recovery_skips_slots_without_space),
		TEST(opening_provisions_the_slots_of_the_next_directory),
		TEST(a_summary_follows_the_new_numbers_of_extents),
		TEST(a_lost_directory_page_makes_blocks_damaged_not_empty),
		TEST(the_scrub_repairs_a_copy_of_a_placed_page),
		TEST(a_store_of_2_gib_takes_200_file_systems_of_100_gib),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
