/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Opening a store that has memory for a few pages of its block tables: after an orderly stop they
 * are not read at all, after a crash they are read once.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"
#include "engine/store/internal.h"

#define PAGES 12u /* table pages with data */

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static int setup(void **state)
{
	struct rig *rig = calloc(1, sizeof(*rig));

	rig_cache = (struct rig_cache){.pages = 4, .deltas = 64};
	audit_peek = peek;
	rig_init(rig, &rig_small);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	for (uint32_t i = 0; i < PAGES; i++)
		assert_int_equal(rig_write(rig, 5, i * fmt_entries(rig->st->super), 1, 100), 0);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	struct rig *rig = *state;
	const char *why;

	rig_settle(rig);
	why = audit(rig->st, AUDIT_NO_BAD);
	if (why)
		print_error("%s\n", why);
	rig_free(rig);
	free(rig);
	rig_cache = (struct rig_cache){0};
	return why ? -1 : 0;
}

static struct store_recovery reopen(struct rig *rig)
{
	struct store_info info;

	assert_int_equal(rig_open(rig), 0);
	store_info(rig->st, &info);
	for (uint32_t i = 0; i < PAGES; i++) {
		struct store_block b;

		assert_int_equal(rig_read(rig, 5, i * fmt_entries(rig->st->super), &b), 0);
		assert_int_equal(b.ver, 100);
	}
	return info.recovery;
}

static void opened(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

static void after_an_orderly_stop_the_tables_are_not_read(void **state)
{
	struct rig *rig = *state;

	for (unsigned i = 0; i < 3; i++) {
		struct store_recovery r;

		assert_int_equal(rig_close(rig), 0);
		r = reopen(rig);
		assert_true(r.summary && r.clean);
		assert_int_equal(r.table_extents, 0);
	}
}

static void after_a_crash_the_tables_are_read_once(void **state)
{
	struct rig *rig = *state;
	const struct fmt_super *sb = rig->st->super;
	uint64_t journal = sb->journal_blocks * (uint64_t)FMT_PAGE, before, most;

	assert_int_equal(rig_close(rig), 0);
	reopen(rig);
	assert_int_equal(rig_write(rig, 5, 3, 1, 200), 0);
	sb = rig->st->super;
	/* supers, shard pages, the journal; the extent's copies; the page that has changed */
	most = (4 + 2ull * sb->shards_max) * FMT_PAGE + 2 * journal + FMT_EXT_BYTES + 4 * FMT_PAGE;
	before = fakedisk_stats(rig->fd)->read_bytes;
	fakedisk_crash(rig->fd);
	store_free(rig->st);
	assert_int_equal(rig_open(rig), 0);
	assert_in_range(fakedisk_stats(rig->fd)->read_bytes - before, FMT_EXT_BYTES, most);
}

/*
 * A program that does not know the summary has used the store, and closed it in order: it keeps the
 * bytes of the superblock that it does not know, and raises its number.
 */
static void a_summary_is_void_when_another_program_used_the_store(void **state)
{
	struct rig *rig = *state;
	struct summary_name name;
	struct store_recovery r;
	struct fmt_super sb;

	assert_int_equal(rig_close(rig), 0);
	for (unsigned i = 0; i < FMT_SUPER_COPIES; i++) {
		uint64_t at = super_offset(rig_small.disk.size, i);

		fakedisk_peek(rig->fd, at, sizeof(sb), &sb);
		sb.seq += 2;
		sb.boot++;
		page_seal(&sb, &sb, FMT_SUPER_MAGIC);
		fakedisk_poke(rig->fd, at, &sb, sizeof(sb));
	}
	memcpy(&name, (uint8_t *)&sb + SUMMARY_NAME_AT, sizeof(name));
	assert_true(name.pages);
	r = reopen(rig);
	assert_true(r.clean && !r.summary);
	assert_true(r.table_extents);
}

static void who_checks_a_store_reads_its_tables(void **state)
{
	struct rig *rig = *state;
	struct store_info info;

	assert_int_equal(rig_close(rig), 0);
	rig->st = rig_new_store(rig->fd);
	store_check_tables(rig->st);
	rig->err = 1;
	store_open(rig->st, opened, rig);
	fakedisk_run(rig->fd);
	assert_int_equal(rig->err, 0);
	store_info(rig->st, &info);
	assert_true(info.recovery.clean && !info.recovery.summary);
	assert_true(info.recovery.table_extents);
}

static void a_damaged_summary_costs_only_time(void **state)
{
	struct rig *rig = *state;
	struct summary_name name;

	assert_int_equal(rig_close(rig), 0);
	fakedisk_peek(rig->fd, SUMMARY_NAME_AT, sizeof(name), &name);
	fakedisk_bad_range(rig->fd, name.places, FMT_PAGE);
	assert_false(reopen(rig).summary);
	fakedisk_bad_range(rig->fd, 0, 0);
	assert_int_equal(rig_close(rig), 0);
	assert_true(reopen(rig).summary);
}

/* The `nth` write of closing a store fails, whose tables have not changed. True = it was closed in
 * order all the same. */
static bool close_failing(struct rig *rig, uint64_t nth, bool *hit)
{
	uint64_t before = fakedisk_stats(rig->fd)->errors;
	struct store_recovery r;
	int err;

	fakedisk_fail(rig->fd, nth, 1u << DISK_WRITE, -EIO, false);
	err = rig_close(rig);
	fakedisk_fail(rig->fd, 0, 0, 0, false);
	*hit = fakedisk_stats(rig->fd)->errors > before;
	r = reopen(rig);
	if (err)
		return false;
	assert_true(r.clean);
	assert_int_equal(r.summary, !*hit);
	return true;
}

static void a_summary_that_cannot_be_written_does_no_harm(void **state)
{
	struct rig *rig = *state;
	unsigned forgiven = 0;
	bool hit = true;

	assert_int_equal(rig_close(rig), 0);
	reopen(rig);
	for (uint64_t nth = 1; hit; nth++)
		forgiven += close_failing(rig, nth, &hit) && hit;
	assert_int_equal(forgiven, 2); /* its pages, and the one that says where they are */
}

/* 20 shards have an extent each, so the summary takes two writes and more. */
static bool leaves_summary(uint64_t op_ns)
{
	struct rig_opts opts = rig_small;
	struct store_info info;
	struct rig rig;

	rig_cache = (struct rig_cache){.pages = 4, .deltas = 64};
	opts.disk.size = 1u << 30;
	opts.disk.op_ns = op_ns;
	opts.disk.order = FAKEDISK_IN_ORDER; /* the time counts from the first write that ends */
	opts.format.shards_max = 20;
	opts.format.journal_bytes = 1u << 20; /* the only checkpoint is that of the close */
	rig_init(&rig, &opts);
	for (uint32_t i = 0; i < opts.format.shards_max; i++) {
		assert_int_equal(rig_state(&rig, i, 1), 0);
		assert_int_equal(rig_write(&rig, i, 0, 1, 100), 0);
	}
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	store_info(rig.st, &info);
	assert_true(info.recovery.clean);
	rig_free(&rig);
	rig_cache = (struct rig_cache){0};
	return info.recovery.summary;
}

static void a_summary_that_takes_long_is_left_out(void **state)
{
	(void)state;
	assert_true(leaves_summary(1000000000));
	assert_false(leaves_summary(60000000000));
}

/* While the tables of a crashed store are merged with its journal, the count of the slots in use
 * turns out to be wrong. */
static void slots_that_cannot_be_counted_are_found_in_the_tables(void **state)
{
	struct rig *rig = *state;

	assert_int_equal(rig_close(rig), 0);
	reopen(rig);
	for (uint32_t i = 0; i < PAGES; i++)
		assert_int_equal(rig_write(rig, 5, i * fmt_entries(rig->st->super), 1, 200), 0);
	fakedisk_crash(rig->fd);
	store_free(rig->st);
	rig->st = rig_new_store(rig->fd);
	rig->err = 1;
	store_open(rig->st, opened, rig);
	while (!rig->st->checkpoint.running)
		assert_true(fakedisk_step(rig->fd));
	assert_true(claims_are_counted(rig->st));
	claims_give_up(rig->st);
	fakedisk_run(rig->fd);
	assert_int_equal(rig->err, 0);
	assert_int_equal(rig->st->slots.count - rig->st->slots.nfree, PAGES);
}

static bool has_space(const struct rig *rig, uint64_t offset)
{
	const struct fmt_super *sb = rig->st->super;

	return slots_is_provisioned(rig->st,
				    sb->slots_before + 1 + (offset - sb->data_at) / FMT_PAGE);
}

/* On thin storage, where they are not set aside when it is full. */
static void slots_of_a_summary_are_provisioned(void **state)
{
	struct rig *rig = *state;
	struct summary_page places;
	struct summary_name name;

	assert_int_equal(rig_close(rig), 0);
	fakedisk_peek(rig->fd, SUMMARY_NAME_AT, sizeof(name), &name);
	fakedisk_peek(rig->fd, name.places, sizeof(places), &places);
	assert_true(reopen(rig).summary);
	assert_true(has_space(rig, name.places));
	assert_int_equal(places.place[0].pages, name.pages);
	for (uint32_t i = 0; i < name.pages; i++)
		assert_true(has_space(rig, places.place[0].offset + i * FMT_PAGE));
	assert_false(has_space(rig, name.places + FMT_PAGE));
}

/* Slots of dropped shards that are not free yet would never be. */
static void a_shard_that_is_being_dropped_leaves_no_summary(void **state)
{
	struct rig *rig = *state;
	struct store_info info;
	uint64_t free_slots;

	store_info(rig->st, &info);
	free_slots = info.slots_free;
	assert_int_equal(rig_drop(rig, 5, 10), 0);
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	store_info(rig->st, &info);
	assert_int_equal(info.slots_free, free_slots + PAGES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(after_an_orderly_stop_the_tables_are_not_read),
		T(after_a_crash_the_tables_are_read_once),
		T(a_summary_is_void_when_another_program_used_the_store),
		T(who_checks_a_store_reads_its_tables),
		T(a_damaged_summary_costs_only_time),
		T(a_summary_that_cannot_be_written_does_no_harm),
		cmocka_unit_test(a_summary_that_takes_long_is_left_out),
		T(slots_that_cannot_be_counted_are_found_in_the_tables),
		T(slots_of_a_summary_are_provisioned),
		T(a_shard_that_is_being_dropped_leaves_no_summary),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
