/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Stale and misplaced blocks that all have one CRC32C, and the upgrade of a store without tags.
 * Each test runs with and without a space map.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/store/table/pages.h"
#include "rig.h"
#include "tests/guard_switch.h"

#define SHARD  5u
#define OTHER  6u
#define BLOCKS 8u
#define OLDER  XBD_VER(9, 5)
#define KEPT   XBD_VER(9, 10)
#define CUT    XBD_VER(9, 15)
#define LIVE   XBD_VER(9, 20)
#define NEW    XBD_VER(9, 21)

static struct rig rig;
static uint8_t buf[FMT_PAGE] __attribute__((aligned(4096)));
static uint64_t data_writes;
static bool drops_data;

static void act_as_old_version(bool is_old)
{
	guard_switch_off_only(is_old ? "TAG_DATA" : getenv("XBD_GUARD_OFF"));
	if (is_old)
		guard_switch_off("TAG_FORMAT");
}

static uint64_t divert(struct disk_op *op)
{
	const struct fmt_page *page = op->buf;

	if (op->offset < rig.st->super->data_at || page_is_valid(rig.st->super, page, page->magic))
		return op->offset;
	data_writes++;
	return drops_data ? FAKEDISK_DROP : op->offset;
}

static void checkpoint(void)
{
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
}

/* The first half of the blocks is in a checkpoint, the last write in the journal's tail. */
static void make_store(bool is_old)
{
	act_as_old_version(is_old);
	contents_set(DATA_OWN_CRC);
	rig_init(&rig, &rig_small);
	fakedisk_divert(rig.fd, divert);
	assert_int_equal(rig_state(&rig, SHARD, 9), 0);
	assert_int_equal(rig_write(&rig, SHARD, 0, BLOCKS, KEPT), 0);
	assert_int_equal(rig_cut(&rig, SHARD, CUT, 0), 0);
	assert_int_equal(rig_write(&rig, SHARD, 0, BLOCKS / 2, LIVE), 0);
	checkpoint();
	assert_int_equal(rig_write(&rig, SHARD, BLOCKS / 2, BLOCKS / 2, LIVE), 0);
	data_writes = 0;
}

static void cut_power(void)
{
	fakedisk_crash(rig.fd);
	store_free(rig.st);
}

static void upgrade(bool has_crashed)
{
	make_store(true);
	assert_false(fmt_is_tagged(rig.st->super));
	if (has_crashed)
		cut_power();
	else
		assert_int_equal(rig_close(&rig), 0);
	act_as_old_version(false);
	assert_int_equal(rig_open(&rig), 0);
	assert_int_equal(rig.st->super->version, 8);
}

/* Returns the flags. Wrong content fails the test. */
static uint32_t get(uint32_t shard, uint32_t block, uint64_t cut, uint64_t ver)
{
	struct store_block b;
	struct store_op op = {.kind = STORE_READ,
			      .shard = shard,
			      .block = block,
			      .count = 1,
			      .cut = cut,
			      .buf = buf,
			      .blocks = &b};

	assert_int_equal(rig_do(&rig, &op), 0);
	assert_int_equal(b.ver, ver);
	assert_true(filled(buf, shard, block, b.flags ? 0 : ver));
	return b.flags;
}

static void expect_first_contents(void)
{
	for (uint32_t block = 0; block < BLOCKS; block++)
		assert_int_equal(get(SHARD, block, 0, LIVE) | get(SHARD, block, CUT, KEPT), 0);
}

static uint64_t offset_of(uint32_t shard, uint32_t block, uint64_t ver)
{
	assert_int_equal(get(shard, block, 0, ver), 0);
	return slot_offset(rig.st, table_get(rig.st, shard_find(rig.st, shard), block).slot);
}

static void copy_on_disk(uint64_t to, uint64_t from, uint32_t len)
{
	fakedisk_peek(rig.fd, from, len, buf);
	fakedisk_poke(rig.fd, to, buf, len);
}

/* The slot keeps zeroes or an untagged block. The idle store then calls the write durable. */
static void drop_write(uint32_t shard, uint32_t block, uint64_t ver)
{
	drops_data = true;
	assert_int_equal(rig_write(&rig, shard, block, 1, ver), 0);
	drops_data = false;
	rig_idle(&rig);
}

static void a_tag_changes_the_checksum_of_any_sectors(void **state)
{
	const uint32_t of_zeroes = crc32c(0, memset(buf, 0, FMT_PAGE), FMT_PAGE);

	act_as_old_version(false);
	for (uint32_t sectors = 1; sectors < 1u << FMT_PAGE / FMT_SECTOR; sectors++) {
		tag_toggle((struct tag_key){.ver = sectors}, memset(buf, 0, FMT_PAGE));
		FOR_BITS (i, ~sectors & 0xff)
			memset(buf + (size_t)i * FMT_SECTOR, 0, FMT_SECTOR);
		assert_int_not_equal(crc32c(0, buf, FMT_PAGE), of_zeroes);
	}
}

/* No later version can read a store if these change. */
static void tags_keep_their_values(void **state)
{
	assert_int_equal(tag_make((struct tag_key){0}), 1);
	assert_int_equal(tag_make((struct tag_key){0x0123456789abcdef, SHARD, 77, LIVE}),
			 0x38c1f270);
}

static void a_dropped_write_is_damage(void **state)
{
	make_store(false);
	drop_write(SHARD, 0, NEW);
	assert_int_equal(get(SHARD, 0, 0, NEW), XBD_F_BAD);
	drops_data = true;
	assert_int_equal(rig_repair(&rig, SHARD, 1, LIVE, OLDER, 0, NULL), 0);
	drops_data = false;
	assert_int_equal(get(SHARD, 1, 0, OLDER), XBD_F_BAD);
	rig_free(&rig);
}

static void another_version_block_or_shard_is_damage(void **state)
{
	uint64_t first;

	make_store(false);
	assert_int_equal(rig_state(&rig, OTHER, 9) ?: rig_write(&rig, OTHER, 2, 1, LIVE), 0);
	copy_on_disk(offset_of(SHARD, 2, LIVE), offset_of(OTHER, 2, LIVE), FMT_PAGE);
	assert_int_equal(get(SHARD, 2, 0, LIVE), XBD_F_BAD);
	first = offset_of(SHARD, 0, LIVE);
	copy_on_disk(offset_of(SHARD, 1, LIVE), first, FMT_SECTOR);
	assert_int_equal(get(SHARD, 1, 0, LIVE), XBD_F_BAD);
	assert_int_equal(rig_cut(&rig, SHARD, LIVE, 0) ?: rig_write(&rig, SHARD, 0, 1, NEW), 0);
	copy_on_disk(first, offset_of(SHARD, 0, NEW), FMT_PAGE);
	assert_int_equal(get(SHARD, 0, LIVE, LIVE), XBD_F_BAD);
	rig_free(&rig);
}

static void an_upgrade_rewrites_no_data_and_protects_the_next_write(void **state)
{
	for (unsigned has_crashed = 0; has_crashed < 2; has_crashed++) {
		upgrade(has_crashed);
		rig_idle(&rig);
		expect_first_contents();
		assert_int_equal(data_writes, 0);
		drop_write(SHARD, BLOCKS, NEW);
		rig_crash(&rig);
		assert_int_equal(get(SHARD, BLOCKS, 0, NEW), XBD_F_BAD);
		expect_first_contents();
		rig_free(&rig);
	}
}

static void old_versions_get_tags_when_they_are_written_again(void **state)
{
	upgrade(false);
	assert_int_equal(rig_repair(&rig, SHARD, 0, LIVE, LIVE, 0, NULL), 0);
	assert_int_equal(rig_write(&rig, SHARD, BLOCKS, 2, OLDER), 0);
	rig_crash(&rig);
	expect_first_contents();
	copy_on_disk(offset_of(SHARD, BLOCKS + 1, OLDER), offset_of(SHARD, BLOCKS, OLDER),
		     FMT_PAGE);
	assert_int_equal(get(SHARD, BLOCKS + 1, 0, OLDER), XBD_F_BAD);
	rig_free(&rig);
}

static void a_new_or_dropped_shard_needs_tags_on_all_versions(void **state)
{
	upgrade(false);
	assert_int_equal(rig_state(&rig, OTHER, 9) ?: rig_drop(&rig, SHARD, 9), 0);
	assert_int_equal(rig_state(&rig, SHARD, 9), 0);
	drop_write(OTHER, 0, OLDER);
	drop_write(SHARD, 0, OLDER);
	rig_crash(&rig);
	assert_int_equal(get(OTHER, 0, 0, OLDER) & get(SHARD, 0, 0, OLDER), XBD_F_BAD);
	rig_free(&rig);
}

static void both_forms_outlive_the_shards_page(void **state)
{
	struct fmt_super sb;

	upgrade(false);
	assert_int_equal(rig_write(&rig, SHARD, BLOCKS, 1, NEW), 0);
	checkpoint();
	sb = *rig.st->super;
	cut_power();
	for (uint64_t copy = 0; copy < 2; copy++)
		fakedisk_rot(rig.fd, sb.shards_at + copy * sb.shards_max * FMT_PAGE, FMT_PAGE);
	assert_int_equal(rig_open(&rig), 0);
	assert_true(store_count_findings(rig.st, FINDING_SHARD_LOST));
	expect_first_contents();
	assert_int_equal(get(SHARD, BLOCKS, 0, NEW), 0);
	drop_write(SHARD, BLOCKS, NEW + 1);
	assert_int_equal(get(SHARD, BLOCKS, 0, NEW + 1), XBD_F_BAD);
	rig_free(&rig);
}

static void note_result(void *ctx, int err)
{
	rig.err = err;
}

static void note_written(struct store_op *op)
{
	*(bool *)op->owner = !op->res;
}

/* The opening, a write and the first checkpoint, up to `steps` disk operations. True = all ran. */
static bool run_upgrade(unsigned steps, bool *is_written)
{
	static uint8_t data[FMT_PAGE] __attribute__((aligned(4096)));
	static struct store_op op;
	static uint32_t crc;

	fill(data, SHARD, BLOCKS, NEW);
	crc = crc32c_block(SHARD, BLOCKS, NEW, data);
	op = (struct store_op){.kind = STORE_WRITE,
			       .shard = SHARD,
			       .block = BLOCKS,
			       .count = 1,
			       .ver = NEW,
			       .buf = data,
			       .crc = &crc,
			       .done = note_written,
			       .owner = is_written};
	rig.err = 1;
	rig.st = rig_new_store(rig.fd);
	store_open(rig.st, note_result, NULL);
	for (; steps && rig.err == 1; steps--)
		assert_true(fakedisk_step(rig.fd));
	if (rig.err == 1)
		return false;
	assert_int_equal(rig.err, 0);
	store_submit(rig.st, &op);
	for (; steps; steps--) {
		store_kick(rig.st);
		if (!fakedisk_step(rig.fd))
			return true;
	}
	return false;
}

static void the_power_may_fail_at_any_step_of_an_upgrade(void **state)
{
	bool has_ended = false;

	for (unsigned steps = 0; !has_ended; steps++) {
		bool is_written = false;

		make_store(true);
		cut_power();
		act_as_old_version(false);
		has_ended = run_upgrade(steps, &is_written);
		cut_power();
		rig.st = rig_new_store(rig.fd);
		store_open_read_only(rig.st, note_result, NULL);
		fakedisk_run(rig.fd);
		assert_int_equal(rig.err, 0);
		/* else an old version would open it, and take the block for damaged */
		assert_true(fmt_is_tagged(rig.st->super) || !data_writes);
		expect_first_contents();
		store_free(rig.st);
		assert_int_equal(rig_open(&rig), 0);
		expect_first_contents();
		assert_true(is_written ? !get(SHARD, BLOCKS, 0, NEW) : !has_ended);
		rig_free(&rig);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_tag_changes_the_checksum_of_any_sectors),
		cmocka_unit_test(tags_keep_their_values),
		cmocka_unit_test(a_dropped_write_is_damage),
		cmocka_unit_test(another_version_block_or_shard_is_damage),
		cmocka_unit_test(an_upgrade_rewrites_no_data_and_protects_the_next_write),
		cmocka_unit_test(old_versions_get_tags_when_they_are_written_again),
		cmocka_unit_test(a_new_or_dropped_shard_needs_tags_on_all_versions),
		cmocka_unit_test(both_forms_outlive_the_shards_page),
		cmocka_unit_test(the_power_may_fail_at_any_step_of_an_upgrade),
	};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);

	rig_cache = (struct rig_cache){.pages = 4, .deltas = 1000, .spacemap = true};
	return failed ?: cmocka_run_group_tests(tests, NULL, NULL);
}
