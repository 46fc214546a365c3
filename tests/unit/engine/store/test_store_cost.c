/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Disk operations for opening after a crash and for the expiry of snapshots, counted on a store
 * whose tables are much larger than its cache.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"
#include "engine/store/table/pages.h"

#define SHARDS 3u
#define PAGES  40u /* table pages with data in each shard */
#define BLOCKS 16u /* with data in each of them */

static struct rig rig;
static uint64_t version;

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static uint32_t block_of(uint32_t page)
{
	return page * fmt_entries(rig.st->super);
}

/* The first blocks of the first pages of each shard. */
static void write_pages(uint32_t pages, uint32_t blocks)
{
	version++;
	for (uint32_t shard = 0; shard < SHARDS; shard++)
		for (uint32_t page = 0; page < pages; page++)
			assert_int_equal(rig_write(&rig, shard, block_of(page), blocks, version),
					 0);
}

static void change_cut(uint64_t cut, uint8_t flags)
{
	for (uint32_t shard = 0; shard < SHARDS; shard++)
		assert_int_equal(rig_cut(&rig, shard, cut, flags), 0);
}

static uint64_t snapshot(void)
{
	change_cut(++version, 0);
	change_cut(version, STORE_F_SEAL);
	return version;
}

static void checkpoint(void)
{
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
}

static void expect_sound(void)
{
	assert_string_equal(audit(rig.st, AUDIT_NO_BAD) ?: "", "");
}

static int set_up(void **state)
{
	struct rig_opts opts = rig_small;

	opts.disk.size = 32u << 20;
	opts.format.extents = SHARDS;
	rig_init(&rig, &opts);
	for (uint32_t shard = 0; shard < SHARDS; shard++)
		assert_int_equal(rig_state(&rig, shard, 1), 0);
	write_pages(PAGES, BLOCKS);
	checkpoint();
	return 0;
}

static int tear_down(void **state)
{
	rig_idle(&rig);
	expect_sound();
	rig_free(&rig);
	return 0;
}

/* --- opening --- */

struct cost {
	uint64_t reads, read_pages, written_pages;
};

static struct cost crash(void)
{
	const struct fakedisk_stats before = *fakedisk_stats(rig.fd), *now = fakedisk_stats(rig.fd);

	rig_crash(&rig);
	expect_sound();
	return (struct cost){now->reads - before.reads,
			     (now->read_bytes - before.read_bytes) / FMT_PAGE,
			     (now->write_bytes - before.write_bytes) / FMT_PAGE};
}

/* As a checkpoint under load leaves them, also one of a released version. */
static void copies_that_differ_only_in_their_lsn_are_not_rewritten(void **state)
{
	const struct cost even = crash();

	for (uint32_t page = 0; page < PAGES; page++) {
		uint64_t at =
			page_offset(rig.st, shard_find(rig.st, 0)->page.ext[0] - 1, page, page % 2);
		struct fmt_table t;

		peek(rig.st->disk, at, &t);
		t.lsn--;
		page_seal(rig.st->super, &t, FMT_TABLE_MAGIC);
		fakedisk_poke(rig.fd, at, &t, sizeof(t));
	}
	assert_int_equal(crash().written_pages, even.written_pages);
}

static void snapshots_cost_one_read_for_each_page_of_history(void **state)
{
	const struct cost plain = crash();
	const uint64_t list = 2; /* the copies of the list of cuts */
	struct cost c;

	(void)snapshot();
	checkpoint();
	c = crash();
	assert_int_equal(c.reads, plain.reads + list);
	assert_int_equal(c.read_pages, plain.read_pages + list);

	write_pages(PAGES, 1);
	checkpoint();
	c = crash();
	assert_int_equal(c.read_pages, plain.read_pages + list + SHARDS * PAGES);
	assert_int_equal(c.written_pages, plain.written_pages + list);
}

static void a_change_in_the_journal_costs_only_reads_of_its_page(void **state)
{
	uint64_t cut = snapshot();
	struct cost idle;

	checkpoint();
	idle = crash();
	assert_int_equal(rig_write(&rig, SHARDS - 1, block_of(PAGES - 1), 1, ++version), 0);
	/* the journal, the data, and the table page for the count and for the checkpoint */
	assert_in_range(crash().reads, idle.reads + 1, idle.reads + 4);
	assert_int_equal(cuts_find(shard_find(rig.st, SHARDS - 1), cut)->kept, 1);
}

/* Each chain holds a version that no cut sees. Returns the free slots there will be without. */
static uint64_t make_garbage(void)
{
	uint64_t nfree = rig.st->slots.nfree + rig.st->slots.held, cut = snapshot();

	write_pages(PAGES, 1);
	checkpoint();
	change_cut(cut, STORE_F_DROP);
	return nfree;
}

static void recovery_leaves_dropped_versions_to_the_background(void **state)
{
	uint64_t nfree = make_garbage();

	for (unsigned i = 0; i < 3; i++) { /* after writes, after a recovery, after a clean start */
		if (i == 2)
			assert_int_equal(rig_close(&rig) ?: rig_open(&rig), 0);
		assert_in_range(crash().written_pages, 0, PAGES);
		assert_int_equal(audit_pages_with_history, SHARDS * PAGES);
	}
	rig_idle(&rig);
	assert_int_equal(rig.st->slots.nfree, nfree);
}

static void handle_open(void *ctx, int err)
{
	fail();
}

/* history_format.h, invariant 22 */
static void dropped_versions_do_not_survive_an_interrupted_recovery(void **state)
{
	(void)make_garbage();
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	rig.st = rig_new_store(rig.fd);
	store_open(rig.st, handle_open, NULL);
	while (!rig.st->checkpoint.running)
		assert_true(fakedisk_step(rig.fd));
	(void)crash();
	assert_int_equal(audit_pages_with_history, 0);
}

/* The count is given up before anything is written, and the tables are checked. */
static void a_slot_that_two_chains_name_costs_the_seal(void **state)
{
	uint64_t cut = snapshot();
	struct fmt_table a, b;
	uint32_t ext;

	write_pages(2, 1);
	checkpoint();
	ext = shard_find(rig.st, 0)->page.ext[0] - 1;
	peek(rig.st->disk, page_offset(rig.st, ext, 0, 0), &a);
	peek(rig.st->disk, page_offset(rig.st, ext, 1, 0), &b);
	b.history = a.history;
	page_seal(rig.st->super, &b, FMT_TABLE_MAGIC);
	for (uint32_t copy = 0; copy < 2; copy++)
		fakedisk_poke(rig.fd, page_offset(rig.st, ext, 1, copy), &b, sizeof(b));
	rig_crash(&rig);
	assert_int_equal(store_count_findings(rig.st, FINDING_HISTORY_LOST), 1);
	assert_false(cuts_find(shard_find(rig.st, 0), cut)->whole);
	assert_true(cuts_find(shard_find(rig.st, 1), cut)->whole);
}

/* --- expiry --- */

#define KEPT 12u

static uint64_t cuts[KEPT];

/* Each cut keeps `blocks` in the first page of each shard. */
static void take_snapshots(uint32_t blocks)
{
	for (uint32_t i = 0; i < KEPT; i++) {
		cuts[i] = snapshot();
		write_pages(1, blocks);
	}
	checkpoint();
}

static uint64_t count_free(void)
{
	return rig.st->slots.nfree + rig.st->slots.held;
}

/* Returns the slots that it frees. */
static uint64_t expire(uint32_t i)
{
	uint64_t before = count_free();

	change_cut(cuts[i], STORE_F_DROP);
	rig_idle(&rig);
	return count_free() - before;
}

static void one_walk_and_one_checkpoint_serve_several_expiries(void **state)
{
	uint64_t reads, checkpoints;

	take_snapshots(1);
	reads = fakedisk_stats(rig.fd)->reads;
	checkpoints = rig.st->counters.checkpoints;
	assert_int_equal(expire(0) + expire(1), 0);
	assert_int_equal(fakedisk_stats(rig.fd)->reads, reads);
	assert_int_equal(expire(2), 3 * SHARDS);
	assert_int_equal(rig.st->counters.checkpoints, checkpoints + 1);
}

static void a_snapshot_that_keeps_much_is_freed_at_once(void **state)
{
	take_snapshots(PAGES * BLOCKS / 50);
	assert_in_range(expire(0), SHARDS * (PAGES * BLOCKS / 50), UINT32_MAX);
}

static void a_chain_that_is_written_anyway_loses_expired_versions(void **state)
{
	uint64_t before;

	take_snapshots(1);
	assert_int_equal(expire(0), 0);
	before = count_free();
	(void)snapshot();
	write_pages(1, 1);
	checkpoint();
	assert_int_equal(count_free(), before);
}

static void a_postponed_walk_begins_when_space_is_short(void **state)
{
	struct slot_vec taken = {0};
	uint64_t before;

	take_snapshots(1);
	assert_int_equal(expire(0), 0);
	before = count_free();
	while (rig.st->slots.nfree > rig.st->super->spare + rig.st->slots.count / 20) {
		uint64_t slot;

		(void)slots_take(rig.st, 1, &slot);
		slot_vec_add(&taken, slot);
	}
	rig_idle(&rig);
	chain_give_slots(rig.st, &taken);
	assert_int_equal(count_free(), before + SHARDS);
}

static void a_postponed_walk_survives_a_restart(void **state)
{
	take_snapshots(1);
	for (uint32_t i = 0; i < 2; i++) {
		uint64_t before = count_free();

		assert_int_equal(expire(i), 0);
		checkpoint();
		if (i)
			rig_crash(&rig);
		else
			assert_int_equal(rig_close(&rig) ?: rig_open(&rig), 0);
		rig_idle(&rig);
		assert_int_equal(count_free(), before + SHARDS);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(copies_that_differ_only_in_their_lsn_are_not_rewritten),
		TEST(snapshots_cost_one_read_for_each_page_of_history),
		TEST(a_change_in_the_journal_costs_only_reads_of_its_page),
		TEST(recovery_leaves_dropped_versions_to_the_background),
		TEST(dropped_versions_do_not_survive_an_interrupted_recovery),
		TEST(a_slot_that_two_chains_name_costs_the_seal),
		TEST(one_walk_and_one_checkpoint_serve_several_expiries),
		TEST(a_snapshot_that_keeps_much_is_freed_at_once),
		TEST(a_chain_that_is_written_anyway_loses_expired_versions),
		TEST(a_postponed_walk_begins_when_space_is_short),
		TEST(a_postponed_walk_survives_a_restart),
	};

	audit_peek = peek;
	rig_cache = (struct rig_cache){.pages = 8, .deltas = 1000};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
