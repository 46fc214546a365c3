/* SPDX-License-Identifier: BSD-2-Clause */
/* History: limits, space, damage. test_store_views has the power cuts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/scrub.h"
#include "engine/store/table/pages.h"

#define SHARD 3u

static struct rig rig;
static uint8_t buf[XBD_BLOCK_SIZE] __attribute__((aligned(4096)));

static int cut(uint64_t ver, uint8_t flags)
{
	return rig_cut(&rig, SHARD, ver, flags);
}

static void snapshot(uint64_t ver)
{
	assert_int_equal(cut(ver, 0), 0);
	assert_int_equal(cut(ver, STORE_F_SEAL), 0);
}

static int keep(uint32_t block, uint64_t ver, uint64_t at, uint8_t flags)
{
	uint32_t crc;
	struct store_op op = {.kind = STORE_KEEP,
			      .flags = flags,
			      .shard = SHARD,
			      .block = block,
			      .count = 1,
			      .ver = ver,
			      .cut = at,
			      .buf = buf,
			      .crc = &crc};

	fill(buf, SHARD, block, ver);
	crc = crc32c_block(SHARD, block, ver, buf);
	return rig_do(&rig, &op);
}

static void expect(uint64_t at, uint32_t block, uint64_t ver, uint32_t flags)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
	struct store_block b;
	struct store_op op = {.kind = STORE_READ,
			      .shard = SHARD,
			      .block = block,
			      .count = 1,
			      .cut = at,
			      .buf = buf,
			      .blocks = &b};

	assert_int_equal(rig_do(&rig, &op), 0);
	assert_int_equal(b.ver, ver);
	assert_int_equal(b.flags, flags);
	assert_true(filled(buf, SHARD, block, flags ? 0 : ver));
	op = (struct store_op){
		.kind = STORE_LIST, .shard = SHARD, .block = block, .cut = at, .list = list};
	assert_int_equal(rig_do(&rig, &op), 0);
	assert_int_equal(list[0].ver, ver);
	assert_int_equal(list[0].flags, ver ? flags : 0);
}

static struct xbd_cut get_cut(uint64_t ver)
{
	struct xbd_cut c = {0};

	assert_int_equal(store_list_cuts(rig.st, SHARD, ver, &c, 1), 1);
	assert_int_equal(c.ver, ver);
	return c;
}

static void reopen(void)
{
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
}

static void scrub_all(void)
{
	static const struct scrub_config fast = {0};
	struct scrub s;

	assert_int_equal(scrub_init(&s, rig.st, &fast), 0);
	while (!s.counters.passes && !store_has_failed(rig.st)) {
		scrub_tick(&s, 0);
		rig_settle(&rig);
	}
	scrub_free(&s);
}

static void start(uint64_t size, bool thin)
{
	struct rig_opts opts = rig_small;

	opts.disk.size = size;
	opts.disk.thin = opts.disk.discard = thin;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, SHARD, 1), 0);
}

static int set_up(void **state)
{
	start(rig_small.disk.size, false);
	return 0;
}

static int tear_down(void **state)
{
	rig_free(&rig);
	return 0;
}

static void operations_refuse_what_cannot_be_done(void **state)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
	struct store_op op = {.kind = STORE_LIST, .shard = SHARD, .cut = 11, .list = list};

	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 5), 0);
	assert_int_equal(cut(0, 0), -EINVAL);
	assert_int_equal(cut(10, STORE_F_SEAL), -ENODATA);
	assert_int_equal(cut(10, STORE_F_DROP), 0);
	assert_int_equal(keep(0, 4, 10, 0), -ENODATA);
	snapshot(10);
	snapshot(10);
	assert_int_equal(rig_do(&rig, &op), -ENODATA);
	assert_int_equal(keep(0, 11, 10, 0), -EINVAL);
	assert_int_equal(keep(XBD_BOOK_AT, 4, 10, 0), -EINVAL);
	assert_int_equal(keep(0, 4, 10, 0), -ESTALE);
	assert_int_equal(keep(0, 5, 10, 0), 0);
	assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE);
	for (uint32_t i = 1; i < XBD_SHARD_CUTS_MAX; i++)
		assert_int_equal(cut(10 + i, 0), 0);
	assert_int_equal(cut(100000, 0), -ENOSPC);
	reopen();
	assert_int_equal(get_cut(9 + XBD_SHARD_CUTS_MAX).flags, 0);
}

static void cuts_do_not_apply_to_the_book(void **state)
{
	assert_int_equal(rig_write(&rig, SHARD, XBD_BOOK_AT - 1, 2, 5), 0);
	snapshot(10);
	assert_int_equal(rig_write(&rig, SHARD, XBD_BOOK_AT - 1, 2, 15), 0);
	expect(10, XBD_BOOK_AT - 1, 5, 0);
	expect(10, XBD_BOOK_AT, 15, 0);
	assert_int_equal(get_cut(10).kept, 1);
}

static void history_raises_the_format(void **state)
{
	uint32_t plain = rig.st->super->version;

	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 5), 0);
	snapshot(10);
	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 15), 0);
	assert_int_equal(cut(10, STORE_F_DROP), 0);
	reopen(); /* before the walk has ended: it goes on */
	assert_int_equal(rig.st->super->version, plain + FMT_VERSION_MAPPED);
	rig_idle(&rig);
	reopen();
	assert_int_equal(rig.st->history.shards + rig.st->super->cuts.pages, 0);
}

static void a_thousand_cuts_give_all_space_back(void **state)
{
	uint64_t order[1000], rng = 1, nfree, written;

	start(64u << 20, false);
	for (uint32_t block = 0; block < 2048; block += XBD_OP_BLOCKS)
		assert_int_equal(rig_write(&rig, SHARD, block, XBD_OP_BLOCKS, 1), 0);
	nfree = rig.st->slots.nfree;
	for (uint32_t i = 0; i < 1000; i++) {
		uint32_t k = (uint32_t)(fakedisk_rand(&rng) % (i + 1));

		order[i] = 10 * (i + 1ull);
		order[i] = order[k];
		order[k] = 10 * (i + 1ull);
		snapshot(order[k]);
		assert_int_equal(rig_write(&rig, SHARD, 0, 1, order[k] + 1), 0);
		assert_int_equal(rig_write(&rig, SHARD, 1 + i * 7 % 2000, 3, order[k] + 2), 0);
	}
	assert_int_equal(get_cut(5000).kept, 4);
	written = rig.st->counters.blocks_written;
	for (uint32_t i = 0; i < 1000; i++) {
		expect(order[i], 0, order[i] - 9, 0);
		assert_int_equal(cut(order[i], STORE_F_DROP), 0);
	}
	rig_idle(&rig);
	assert_int_equal(rig.st->slots.nfree, nfree);
	assert_int_equal(rig.st->counters.blocks_written, written);
}

/* Overwrites until the store refuses; returns how many blocks. */
static uint32_t overwrite_until_full(uint32_t blocks, uint64_t ver)
{
	uint32_t n = 0;
	int err = 0;

	while (n < blocks && !(err = rig_write(&rig, SHARD, n, 4, ver)))
		n += 4;
	assert_int_equal(err, -ENOSPC);
	return n;
}

static void dropping_a_cut_frees_a_full_store(void **state)
{
	uint32_t blocks = (uint32_t)(store_free_space(rig.st) / XBD_BLOCK_SIZE) / 16 * 12, n;

	for (uint32_t block = 0; block < blocks; block += 4)
		assert_int_equal(rig_write(&rig, SHARD, block, 4, 1), 0);
	snapshot(10);
	n = overwrite_until_full(blocks, 11);
	assert_int_equal(store_free_space(rig.st), 0);
	assert_int_equal(get_cut(10).kept, n);
	for (uint64_t ver = 12; ver < 500; ver++) /* what no cut sees can be overwritten */
		assert_int_equal(rig_write(&rig, SHARD, 0, 4, ver), 0);
	rig_crash(&rig);
	expect(0, n, 1, 0);
	expect(10, 0, 1, 0);
	assert_int_equal(cut(10, STORE_F_DROP), 0);
	rig_idle(&rig);
	assert_true(store_free_space(rig.st) >= n / 2 * (uint64_t)XBD_BLOCK_SIZE);
	assert_int_equal(rig_write(&rig, SHARD, n, 4, 600), 0);
}

static void dropping_a_cut_frees_full_thin_storage(void **state)
{
	uint32_t n;

	start(64u << 20, true);
	for (uint32_t block = 0; block < 4096; block += XBD_OP_BLOCKS)
		assert_int_equal(rig_write(&rig, SHARD, block, XBD_OP_BLOCKS, 1), 0);
	snapshot(10);
	rig_idle(&rig);
	fakedisk_space(rig.fd, 500);
	n = overwrite_until_full(4096, 11);
	assert_true(store_is_full(rig.st));
	expect(10, n - 1, 1, 0);
	for (uint64_t ver = 12; ver < 20; ver++)
		assert_int_equal(rig_write(&rig, SHARD, 0, 4, ver), 0);
	rig_crash(&rig);
	expect(10, n - 1, 1, 0);
	assert_int_equal(cut(10, STORE_F_DROP), 0);
	for (unsigned i = 0; i < 100; i++)
		rig_settle(&rig);
	for (uint32_t block = n; block < 4096; block += 4)
		assert_int_equal(rig_write(&rig, SHARD, block, 4, 20), 0);
}

static void trims_that_keep_nothing_work_on_a_full_store(void **state)
{
	uint32_t n;

	snapshot(10);
	n = overwrite_until_full(XBD_RANGE_BLOCKS, 11);
	while (!rig_repair(&rig, SHARD, n, 0, 11, 0, NULL)) /* a resync takes spare slots */
		n++;
	assert_int_equal(rig_zero(&rig, SHARD, 0, XBD_RANGE_BLOCKS, 12, STORE_F_TRIM), 0);
	assert_int_equal(rig_write(&rig, SHARD, 0, 4, 13), 0);
}

static void kept_blocks_are_counted_without_a_checkpoint(void **state)
{
	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 15), 0);
	assert_int_equal(cut(10, 0), 0);
	rig_idle(&rig);
	assert_int_equal(keep(0, 5, 10, 0), 0);
	assert_int_equal(get_cut(10).kept, 1);
	snapshot(20);
	reopen(); /* the table page is not in memory */
	rig.st->counters.checkpoints = 0;
	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 25), 0);
	rig_idle(&rig);
	assert_int_equal(get_cut(20).kept, 2);
	assert_int_equal(rig.st->counters.checkpoints, 0);
}

/* --- damage --- */

/* Cuts 10 and 20 see version 5 of blocks 0 and 1, and cut 30 sees 25. Returns the slot of the
 * first. */
static uint64_t make_history(void)
{
	uint64_t slot;

	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 5), 0);
	slot = table_get(rig.st, shard_find(rig.st, SHARD), 0).slot;
	snapshot(10);
	snapshot(20);
	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 25), 0);
	snapshot(30);
	assert_int_equal(rig_write(&rig, SHARD, 0, 2, 35), 0);
	reopen();
	return slot;
}

static void rot(uint64_t slot)
{
	fakedisk_rot(rig.fd, slot_offset(rig.st, slot), FMT_PAGE);
}

static struct fmt_link get_chain(void)
{
	struct fmt_table t;

	fakedisk_peek(rig.fd, page_offset(rig.st, shard_find(rig.st, SHARD)->page.ext[0] - 1, 0, 0),
		      FMT_PAGE, &t);
	assert_int_equal(t.history.pages, 1);
	return t.history;
}

static void a_damaged_kept_block_shows_until_it_is_repaired(void **state)
{
	rot(make_history());
	scrub_all();
	assert_int_equal(store_count_findings(rig.st, FINDING_DATA_DAMAGED), 1);
	for (unsigned i = 0; i < 3; i++) {
		assert_true(store_has_damaged_history(rig.st, SHARD));
		assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE | XBD_CUT_F_DAMAGED);
		assert_int_equal(get_cut(20).flags, XBD_CUT_F_WHOLE | XBD_CUT_F_DAMAGED);
		assert_int_equal(get_cut(30).flags, XBD_CUT_F_WHOLE);
		expect(10, 0, 5, XBD_F_BAD);
		if (i)
			rig_crash(&rig);
		else
			reopen();
	}
	assert_int_equal(keep(0, 5, 20, 0), 0);
	rig_idle(&rig);
	assert_false(store_has_damaged_history(rig.st, SHARD));
	assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE);
	assert_int_equal(get_cut(20).kept, 2);
	expect(10, 0, 5, 0);
}

static void a_block_without_a_good_copy_is_kept_as_bad(void **state)
{
	(void)make_history();
	assert_int_equal(keep(0, 5, 10, STORE_F_BAD), 0);
	expect(10, 0, 5, 0);
	assert_int_equal(keep(1, 15, 20, STORE_F_BAD), 0);
	for (unsigned i = 0; i < 2; i++) {
		expect(20, 1, 15, XBD_F_BAD);
		assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE);
		assert_int_equal(get_cut(20).flags, XBD_CUT_F_DAMAGED);
		rig_crash(&rig);
	}
}

static void a_placeholder_survives_crashes_and_is_never_zeroes(void **state)
{
	struct store_op op = {.kind = STORE_REPAIR,
			      .flags = STORE_F_BAD,
			      .count = 1,
			      .shard = SHARD,
			      .block = 1000,
			      .ver = 99};

	(void)make_history();
	assert_int_equal(rig_do(&rig, &op), 0);
	for (unsigned i = 0; i < 3; i++) {
		expect(0, 1000, 99, XBD_F_BAD);
		rig_crash(&rig);
	}
}

static void a_damaged_copy_of_a_page_is_written_anew(void **state)
{
	(void)make_history();
	for (unsigned copy = 0; copy < 2; copy++) {
		rot(get_chain().slot[copy]);
		scrub_all();
		assert_int_equal(store_count_findings(rig.st, FINDING_HISTORY_COPY), 1);
		rig_idle(&rig);
		rot(rig.st->super->cuts.slot[copy]);
		rig_crash(&rig);
		assert_int_equal(store_count_findings(rig.st, FINDING_HISTORY_COPY), 0);
		assert_int_equal(store_count_findings(rig.st, FINDING_CUTS_COPY), 1);
		assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE);
		expect(10, 1, 5, 0);
	}
}

static void handle_open(void *ctx, int err)
{
	rig.err = err;
}

/* history_format.h, invariant 20 */
static void recovery_erases_a_torn_table_page_before_its_checkpoint(void **state)
{
	uint64_t offset;
	uint32_t magic;

	(void)make_history();
	offset = page_offset(rig.st, shard_find(rig.st, SHARD)->page.ext[0] - 1, 0, 1);
	fakedisk_crash(rig.fd);
	fakedisk_rot(rig.fd, offset + FMT_SECTOR, FMT_SECTOR);
	store_free(rig.st);
	rig.st = rig_new_store(rig.fd);
	store_open(rig.st, handle_open, NULL);
	while (!rig.st->checkpoint.running)
		assert_true(fakedisk_step(rig.fd));
	fakedisk_peek(rig.fd, offset, sizeof(magic), &magic);
	assert_int_equal(magic, 0);
	fakedisk_run(rig.fd);
}

static void a_disk_that_cannot_be_read_loses_no_history(void **state)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
	struct store_op op = {.kind = STORE_LIST, .shard = SHARD, .cut = 10, .list = list};

	(void)make_history();
	expect(0, 0, 35, 0);
	fakedisk_fail(rig.fd, 1, 1u << DISK_READ, -EIO, true);
	assert_int_equal(rig_do(&rig, &op), -XBD_EFAILED);
	fakedisk_fail(rig.fd, 0, 0, 0, false);
	rig_crash(&rig);
	assert_int_equal(get_cut(10).flags, XBD_CUT_F_WHOLE);
	expect(10, 0, 5, 0);
}

static void all_space_is_free_after_the_cuts_are_lost(void **state)
{
	const struct xbd_uuid uuid = rig.st->super->uuid;
	uint64_t nfree = rig.st->slots.nfree + rig.st->slots.held;

	(void)make_history();
	rot(rig.st->super->cuts.slot[0]);
	rot(rig.st->super->cuts.slot[1]);
	reopen();
	assert_int_equal(store_count_findings(rig.st, FINDING_CUTS_LOST), 1);
	assert_memory_equal(&rig.st->super->uuid, &uuid, sizeof(uuid));
	assert_int_equal(cut(10, STORE_F_SEAL), -ENODATA);
	expect(0, 0, 35, 0);
	rig_idle(&rig);
	assert_int_equal(rig.st->slots.nfree, nfree - 2);
}

static void a_store_that_is_only_looked_at_shows_its_history(void **state)
{
	struct store_usage u;

	(void)make_history();
	snapshot(40);
	assert_int_equal(rig_write(&rig, SHARD, 1, 1, 45), 0);
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	rig.st = rig_new_store(rig.fd);
	store_open_read_only(rig.st, handle_open, NULL);
	fakedisk_run(rig.fd);
	store_usage(rig.st, SHARD, &u);
	assert_int_equal(u.cuts, 4);
	assert_int_equal(u.kept, 5);
	assert_int_equal(u.history, 2 * FMT_PAGE);
	expect(40, 1, 35, 0);
	assert_int_equal(cut(40, STORE_F_DROP), -EROFS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(operations_refuse_what_cannot_be_done),
		TEST(cuts_do_not_apply_to_the_book),
		TEST(history_raises_the_format),
		cmocka_unit_test_teardown(a_thousand_cuts_give_all_space_back, tear_down),
		TEST(dropping_a_cut_frees_a_full_store),
		cmocka_unit_test_teardown(dropping_a_cut_frees_full_thin_storage, tear_down),
		TEST(a_damaged_kept_block_shows_until_it_is_repaired),
		TEST(a_block_without_a_good_copy_is_kept_as_bad),
		TEST(a_placeholder_survives_crashes_and_is_never_zeroes),
		TEST(a_damaged_copy_of_a_page_is_written_anew),
		TEST(recovery_erases_a_torn_table_page_before_its_checkpoint),
		TEST(a_disk_that_cannot_be_read_loses_no_history),
		TEST(kept_blocks_are_counted_without_a_checkpoint),
		TEST(trims_that_keep_nothing_work_on_a_full_store),
		TEST(all_space_is_free_after_the_cuts_are_lost),
		TEST(a_store_that_is_only_looked_at_shows_its_history),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
