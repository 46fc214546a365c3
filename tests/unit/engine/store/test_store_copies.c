/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The two copies of pages in a store with snapshots: damage in one place hits one, close copies are
 * moved, and a chain that loses both costs only snapshots.
 *
 *   test_store_copies [PLACES]   64 KiB are damaged at so many places
 */
#include <stdlib.h>

#include "copies_rig.h"

static uint64_t places = 100;

/* --- damage in one place --- */

static uint64_t find_journal_end(void)
{
	const struct fmt_super *sb = rig.st->super;

	return sb->journal_at + rig.st->journal.next_lsn % sb->journal_blocks * FMT_PAGE;
}

/* After a crash, two damaged blocks there may have held acknowledged changes (recovery/gaps.c). */
static bool hits_journal_end(uint64_t offset)
{
	return rig.st && offset <= find_journal_end() &&
	       find_journal_end() + FMT_PAGE < offset + DAMAGE;
}

static void expect_demotion(struct rig *r)
{
	assert_false(store_state(r->st, 0)->synced);
	for (uint64_t n = 1; n <= LIVE; n++)
		for (uint32_t g = 0; g < GROUPS; g++)
			assert_int_equal(count_wrong(r, g, n, NULL), 0);
}

static void damage_copy(uint64_t offset, bool unreadable)
{
	static uint8_t hit[DAMAGE] __attribute__((aligned(8)));
	struct rig r = {.fd = fakedisk_after_cut(rig.fd, FAKEDISK_CUT_ALL, offset)};

	fill(buf, 1, 1, offset);
	for (uint32_t at = 0; at < DAMAGE; at += FMT_PAGE) {
		fakedisk_peek(r.fd, offset + at, FMT_PAGE, hit + at);
		fakedisk_poke(r.fd, offset + at, buf, FMT_PAGE);
	}
	fakedisk_bad_range(r.fd, offset, unreadable ? DAMAGE : 0);
	assert_int_equal(rig_open(&r), 0);
	if (hits_journal_end(offset))
		expect_demotion(&r);
	else
		expect_views(&r, LIVE, hit);
	assert_int_equal(rig_write(&r, 0, 0, 1, 1000), 0);
	rig_free(&r);
}

/* From 400 places on every page is hit. The journal has one copy, so it holds no records here. */
static void damage_in_one_place_costs_only_the_data_there(void **state)
{
	make_store(true);
	rig.st->checkpoint.wanted = true;
	idle_and_audit(&rig);
	assert_int_equal(audit_close_pairs, 0);
	damage_copy(find_journal_end(), false);
	for (unsigned clean = 0; clean < 2; clean++) {
		uint64_t last = (fakedisk_get(rig.fd)->size - DAMAGE) / FMT_PAGE;

		if (clean)
			assert_int_equal(rig_close(&rig), 0);
		for (uint64_t i = 0; i < places; i++)
			damage_copy(last * i / (places - 1) * FMT_PAGE, clean && i % 2);
	}
	damage_copy(FMT_ZONES_AT, true);
	rig_free(&rig);
}

/* --- power cuts during background work --- */

/* Changes when a checkpoint submits a flush or the superblock. */
static uint64_t count_stages(void)
{
	return fakedisk_stats(rig.fd)->flushes + rig.st->super->seq;
}

/* In how many crash states is a whole view wrong, or are fewer than `whole` left? */
static uint32_t count_bad_states(uint32_t whole)
{
	uint64_t seen = 0;
	uint32_t bad = 0;

	for (uint64_t step = 0; !bad; step++) {
		struct tally t;
		struct rig r;

		store_kick(rig.st);
		if (!fakedisk_step(rig.fd) && !store_wants_kicks(rig.st))
			break;
		if (!rig.st->checkpoint.running || (places < 1000 && seen == count_stages()))
			continue;
		seen = count_stages();
		r = (struct rig){.fd = fakedisk_after_cut(rig.fd, FAKEDISK_CUT_ANY, step)};
		for (uint64_t slot = 1; slot <= rig.st->slots.count;
		     slot++) { /* as writes may do */
			uint32_t magic;

			fakedisk_peek(r.fd, slot_offset(rig.st, slot), sizeof(magic), &magic);
			if (magic == FMT_CHAIN_MAGIC && slots_is_free(rig.st, slot))
				fakedisk_rot(r.fd, slot_offset(rig.st, slot), FMT_PAGE);
		}
		assert_int_equal(rig_open(&r), 0);
		t = read_all(&r, NULL);
		bad += t.wrong || t.whole < whole;
		rig_free(&r);
	}
	return bad;
}

/* --- close copies --- */

/* One checkpoint finds only the last `nfree` slots free. */
static void checkpoint_when_full(uint64_t nfree)
{
	struct slot_vec taken = {0};

	while (rig.st->slots.nfree > nfree) {
		slot_vec_add(&taken, slots_find_free(rig.st, 1, true));
		(void)slots_take_if_free(rig.st, taken.at[taken.count - 1]);
	}
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
	chain_give_slots(rig.st, &taken);
	assert_null(audit(rig.st, AUDIT_NO_BAD));
}

static void copies_are_apart_in_a_nearly_full_store(void **state)
{
	for (unsigned device = 0; device < 2; device++) {
		make_store(device);
		checkpoint_when_full(FMT_APART + 64);
		assert_int_equal(audit_close_pairs, 0);
		rig_free(&rig);
	}
}

static void recovery_writes_copies_apart(void **state)
{
	make_store(true);
	rig_crash(&rig);
	assert_null(audit(rig.st, AUDIT_NO_BAD));
	assert_int_equal(audit_close_pairs, 0);
	rig_free(&rig);
}

static void close_copies_are_moved_in_the_background(void **state)
{
	for (unsigned how = 0; how < 4; how++) {
		make_store(how < 2);
		checkpoint_when_full(100);
		assert_true(audit_close_pairs > 2 * GROUPS);
		if (how == 1)
			rig_crash(&rig);
		else
			reopen();
		guard_switch_off_only(how == 3 ? "H7_MOVED" : NULL);
		for (uint32_t g = 0; how >= 2 && g < GROUPS; g++) /* page and chain move together */
			lookup_want_compaction(rig.st, shard_find(rig.st, 0), block_of(g));
		if (how >= 2)
			assert_int_equal(count_bad_states(LIVE), how == 3);
		guard_switch_off_only(NULL);
		idle_and_audit(&rig);
		assert_int_equal(audit_close_pairs, 0);
		reopen();
		assert_false(history_is_walking(rig.st));
		expect_views(&rig, LIVE, NULL);
		rig_free(&rig);
	}
}

/* --- a lost chain --- */

static void lose_chain(uint32_t group)
{
	uint32_t ext = shard_find(rig.st, 0)->page.ext[group % 2] - 1;
	struct fmt_table t;

	peek(rig.st->disk, page_offset(rig.st, ext, group / 2, 0), &t);
	for (unsigned i = 0; i < 2; i++)
		fakedisk_rot(rig.fd, slot_offset(rig.st, t.history.slot[i]), FMT_PAGE);
}

enum finder { BY_READ, BY_CHECKPOINT, BY_RECOVERY, FINDERS };

/* Cuts 1 and 2 lose the first two groups. */
static void make_loss(enum finder finder)
{
	make_store(true);
	reopen();
	lose_chain(0);
	lose_chain(1);
	if (finder == BY_READ) {
		assert_int_equal(count_wrong(&rig, 0, 1, NULL), 0);
	} else if (finder == BY_CHECKPOINT) {
		lookup_want_compaction(rig.st, shard_find(rig.st, 0), 0);
		rig.st->checkpoint.wanted = true;
	} else {
		rig_crash(&rig);
	}
}

static void fill_cut(uint64_t n)
{
	for (uint32_t i = 0; i < 2 * XBD_OP_BLOCKS; i++) {
		uint32_t crc;
		struct store_op op = {.kind = STORE_KEEP,
				      .block = block_of(i % 2) + i / 2,
				      .ver = version_of(0, n),
				      .cut = cut_of(n),
				      .buf = buf,
				      .crc = &crc};

		fill(buf, 0, op.block, op.ver);
		crc = crc32c_block(0, op.block, op.ver, buf);
		assert_int_equal(rig_do(&rig, &op), 0);
	}
}

static void a_lost_chain_costs_only_its_snapshots_until_they_are_filled(void **state)
{
	for (enum finder finder = 0; finder < FINDERS; finder++) {
		make_loss(finder);
		assert_int_equal(count_bad_states(LIVE - 2), 0);
		idle_and_audit(&rig);
		if (finder == BY_READ)
			for (uint64_t n = 1; n <= 2; n++)
				assert_int_equal(rig_cut(&rig, 0, cut_of(n), STORE_F_SEAL),
						 -ENODATA);
		else
			reopen();
		expect_views(&rig, LIVE - 2, NULL);
		for (uint64_t n = 2; n; n--) {
			assert_true(store_has_damaged_history(rig.st, 0));
			fill_cut(n);
			assert_int_equal(rig_cut(&rig, 0, cut_of(n), STORE_F_SEAL), 0);
			rig_idle(&rig);
			assert_int_equal(cuts_find(shard_find(rig.st, 0), cut_of(n))->kept,
					 GROUPS * XBD_OP_BLOCKS);
		}
		rig_crash(&rig);
		assert_false(store_has_damaged_history(rig.st, 0));
		expect_views(&rig, LIVE, NULL);
		rig_free(&rig);
	}
}

static void later_cuts_keep_what_is_overwritten_after_a_loss(void **state)
{
	make_loss(BY_READ);
	assert_int_equal(rig_write(&rig, 0, 0, XBD_OP_BLOCKS, 1000), 0);
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(count_wrong(&rig, 0, CUTS, NULL), 0);
		assert_true(is_whole(&rig, CUTS));
		idle_and_audit(&rig);
	}
	rig_free(&rig);
}

static void deleting_frees_what_a_lost_chain_named(void **state)
{
	for (unsigned how = 0; how < 4; how++) {
		make_loss(how / 2 ? BY_READ : BY_CHECKPOINT);
		for (uint64_t n = 1; how % 2 && n <= CUTS; n++)
			assert_int_equal(rig_cut(&rig, 0, cut_of(n), STORE_F_DROP), 0);
		if (how % 2 == 0)
			assert_int_equal(rig_drop(&rig, 0, 2), 0);
		idle_and_audit(&rig);
		assert_int_equal(audit_pages_with_history + rig.st->history.shards, 0);
		rig_free(&rig);
	}
}

static void views_are_wrong_without_the_rules_for_a_loss(void **state)
{
	guard_switch_off_only("H5_TOMBSTONE");
	make_store(true);
	reopen();
	lose_chain(0);
	(void)count_wrong(&rig, 0, 1, NULL);
	assert_int_equal(count_bad_states(0), 1);
	rig_free(&rig);

	guard_switch_off_only("H6_REFILL");
	make_loss(BY_READ);
	assert_int_equal(rig_cut(&rig, 0, cut_of(1), STORE_F_SEAL), 0);
	assert_true(read_all(&rig, NULL).wrong);
	rig_free(&rig);
	guard_switch_off_only(NULL);
}

/* Until a checkpoint writes the superblock, table pages name a chain for a cut in the journal. */
static void lose_the_record_of_a_cut(bool with_later_records)
{
	static const uint8_t zeroes[FMT_PAGE];
	struct rig_opts opts = rig_small;
	const struct fmt_super *sb;
	uint64_t lsn;

	opts.format.journal_bytes = 2u << 20;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 0, 1), 0);
	assert_int_equal(rig_write(&rig, 0, 0, 2, 5), 0);
	reopen();
	rig_idle(&rig);
	sb = rig.st->super;
	lsn = rig.st->journal.next_lsn;
	assert_int_equal(rig_cut(&rig, 0, 10, 0), 0);
	assert_int_equal(rig_write(&rig, 0, 0, 1, 15), 0);
	assert_int_equal(rig_write(&rig, 0, 1, 1, 15), 0);
	rig.st->checkpoint.wanted = true;
	store_kick(rig.st);
	for (uint64_t seq = sb->seq; sb->seq == seq;)
		assert_true(fakedisk_step(rig.fd));
	for (uint64_t end = with_later_records ? rig.st->journal.next_lsn : lsn + 2; lsn < end;
	     lsn++)
		fakedisk_poke(rig.fd, sb->journal_at + lsn % sb->journal_blocks * FMT_PAGE, zeroes,
			      FMT_PAGE);
	rig_crash(&rig);
}

static void expect_only_live_data(void)
{
	struct store_block b;

	assert_int_equal(rig_cut(&rig, 0, 10, STORE_F_SEAL), -ENODATA);
	idle_and_audit(&rig);
	assert_int_equal(audit_pages_with_history, 0);
	assert_int_equal(rig_read(&rig, 0, 0, &b), 0);
	assert_int_equal(b.ver, 15);
	assert_int_equal(b.flags, 0);
	rig_free(&rig);
}

static void a_chain_is_freed_if_the_record_of_its_cut_is_lost(void **state)
{
	const struct rig_cache saved = rig_cache;

	lose_the_record_of_a_cut(false);
	expect_only_live_data();

	/* That looks like a torn tail, so the store opens without reading its tables. */
	rig_cache = (struct rig_cache){16, 1024, true};
	lose_the_record_of_a_cut(true);
	assert_true(rig.st->recovery.spacemap);
	rig_idle(&rig);
	assert_true(store_has_failed(rig.st));
	rig_crash(&rig);
	expect_only_live_data();
	rig_cache = saved;
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(damage_in_one_place_costs_only_the_data_there),
		cmocka_unit_test(copies_are_apart_in_a_nearly_full_store),
		cmocka_unit_test(recovery_writes_copies_apart),
		cmocka_unit_test(close_copies_are_moved_in_the_background),
		cmocka_unit_test(a_lost_chain_costs_only_its_snapshots_until_they_are_filled),
		cmocka_unit_test(later_cuts_keep_what_is_overwritten_after_a_loss),
		cmocka_unit_test(deleting_frees_what_a_lost_chain_named),
		cmocka_unit_test(views_are_wrong_without_the_rules_for_a_loss),
		cmocka_unit_test(a_chain_is_freed_if_the_record_of_its_cut_is_lost),
	};

	if (argc > 1)
		places = max_u64(strtoull(argv[1], NULL, 0), 2);
	audit_peek = peek;
	rig_cache = (struct rig_cache){.pages = 64, .deltas = 10000};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
