/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Writes at the end of the journal whose data has not arrived, and reads of reused slots, with data
 * whose CRC cannot show it.
 * Each scenario runs with and without a write cache and a space map, and with and without tags, as
 * an older version leaves its journal. Without tags and its rule it fails.
 */
#include "torn_rig.h"

/* --- old content does not pass --- */

static bool a_write_without_its_data_is_dropped(void)
{
	contents_set(DATA_REPEATED);
	put(1, OLD, ARRIVES);
	stall();
	fate = IS_DROPPED;
	assert_int_equal(rig_write(&rig, SHARD, 1, XBD_OP_BLOCKS, NEW), 0);
	put(1, LATER, FAILS);
	restart();
	for (uint32_t block = 2; block <= XBD_OP_BLOCKS; block++)
		if (!reads(block, 0, 0, XBD_F_ZERO))
			return false;
	return reads(1, 0, OLD, 0) && is_noted();
}

static bool a_lost_repair_or_move_leaves_the_old_block(void)
{
	contents_set(DATA_REPEATED);
	put(1, OLD, ARRIVES);
	for (uint64_t ver = OLD - 1; ver <= OLD + 1; ver++) {
		fate = IS_DROPPED;
		assert_int_equal(rig_repair(&rig, SHARD, 1, OLD, ver, 0, NULL), 0);
		fate = ARRIVES;
		restart();
		if (!reads(1, 0, OLD, 0))
			return false;
		rig_idle(&rig);
	}
	return true;
}

static bool a_rebuilt_record_needs_its_data(void)
{
	stall();
	put(0, NEW, IS_DROPPED);
	put(1, LATER, ARRIVES);
	damage_journal(rig.st->journal.written - 1);
	restart();
	return reads(0, 0, OLD, 0) && is_noted() && reads(1, 0, LATER, 0);
}

static bool an_echo_without_sums_verifies_nothing(void)
{
	guard_switch_off("W3_ECHO_SUM"); /* as up to version 0.1.4 */
	return a_rebuilt_record_needs_its_data();
}

static bool a_rebuilt_record_counts_with_its_data(void)
{
	stall();
	assert_int_equal(rig_write(&rig, SHARD, 0, XBD_OP_BLOCKS, NEW), 0);
	put(40, LATER, ARRIVES);
	damage_journal(rig.st->journal.written - 1);
	restart();
	for (uint32_t block = 0; block < XBD_OP_BLOCKS; block++)
		if (!reads(block, 0, NEW, 0))
			return false;
	return true;
}

static bool a_recovery_repeats_the_sums_of_the_last_block(void)
{
	uint64_t lsn = rig.st->journal.next_lsn;

	put(0, NEW, ARRIVES);
	restart();
	damage_journal(lsn);
	restart();
	return reads(0, 0, NEW, 0);
}

static bool data_that_was_unreadable_never_counts(void)
{
	put(0, NEW, IS_DROPPED);
	fakedisk_bad_range(rig.fd, last_data, FMT_PAGE);
	restart();
	fakedisk_bad_range(rig.fd, 0, 0);
	return awaits_repair();
}

static bool a_correction_is_written_or_the_opening_fails(void)
{
	uint64_t at;

	put(0, NEW, ARRIVES);
	at = last_data;
	lose_sector(at);
	cut_power();
	rig.st = rig_new_store(rig.fd);
	store_open(rig.st, note_opened, NULL);
	while (!rig.st->recover->nrepairs)
		assert_true(fakedisk_step(rig.fd));
	fakedisk_bad_range(rig.fd, at, FMT_PAGE);
	fakedisk_run(rig.fd);
	fakedisk_bad_range(rig.fd, 0, 0);
	if (rig.err)
		restart();
	return reads(0, 0, NEW, 0) || awaits_repair();
}

static bool a_read_only_store_corrects_blocks_and_views(void)
{
	bool is_right;

	assert_int_equal(rig_cut(&rig, SHARD, CUT, 0), 0);
	stall();
	for (uint64_t ver = NEW; ver <= LATER; ver += LATER - NEW) {
		put(0, ver, ARRIVES);
		lose_sector(last_data);
	}
	cut_power();
	rig.st = rig_new_store(rig.fd);
	store_open_read_only(rig.st, note_opened, NULL);
	fakedisk_run(rig.fd);
	assert_int_equal(rig.err, 0);
	is_right = reads(0, 0, LATER, 0);
	assert_int_equal(reads(0, CUT, NEW, 0), is_right);
	restart();
	return is_right;
}

/* Zeroes but for one piece, like a partition table. */
static void submit_sparse(void)
{
	static struct store_op op;
	static uint32_t crc;

	memset(buf, 0, FMT_PAGE);
	buf[100] = 1;
	crc = crc32c_block(SHARD, 0, NEW, buf);
	op = (struct store_op){.kind = STORE_WRITE,
			       .shard = SHARD,
			       .count = 1,
			       .ver = NEW,
			       .buf = buf,
			       .crc = &crc,
			       .done = ignore};
	store_submit(rig.st, &op);
}

static bool a_store_opens_though_full_storage_refuses_a_correction(void)
{
	struct rig_opts opts = rig_small;

	opts.disk.thin = true;
	rig_free(&rig);
	make_store_with(&opts);
	fakedisk_space(rig.fd, 0);
	submit_sparse();
	store_kick(rig.st);
	fakedisk_run(rig.fd);
	assert_true(store_is_full(rig.st));
	cut_power();
	return rig_open(&rig) == 0 && reads(0, 0, OLD, 0);
}

/* A checkpoint has taken the slot of an overwritten block. */
static bool parity_leaves_a_page_of_the_store_alone(void)
{
	static struct fmt_chain page, after;
	uint64_t at;

	stall();
	submit_sparse();
	rig_settle(&rig);
	at = last_data;
	put(0, LATER, ARRIVES);
	page_seal(rig.st->super, &page, FMT_CHAIN_MAGIC);
	fakedisk_poke(rig.fd, at, &page, FMT_PAGE);
	restart();
	fakedisk_peek(rig.fd, at, FMT_PAGE, &after);
	return memcmp(&after, &page, FMT_PAGE) == 0 && reads(0, 0, LATER, 0);
}

/* The lost write was acknowledged, so the block's former slot has been used again. */
static bool a_reused_slot_is_not_read_for_its_former_block(void)
{
	uint64_t slot = table_get(rig.st, shard_find(rig.st, SHARD), 0).slot;

	stall();
	put(0, NEW, IS_DROPPED);
	rig.st->slots.cursor = slot - rig.st->super->slots_before;
	put(1, LATER, ARRIVES);
	assert_int_equal(last_data, slot_offset(rig.st, slot));
	restart();
	return reads(0, 0, OLD, XBD_F_BAD);
}

static bool a_journal_block_of_an_inner_store_is_damage(void)
{
	static struct fmt_super inner = {.uuid = {{9}}};
	static struct fmt_journal b;

	put(0, NEW, ARRIVES);
	page_seal(&inner, &b, FMT_JOURNAL_MAGIC);
	fakedisk_poke(rig.fd,
		      rig.st->super->journal_at +
			      rig.st->journal.written % rig.st->journal.ring * FMT_PAGE,
		      &b, FMT_PAGE);
	restart();
	return store_count_findings(rig.st, FINDING_JOURNAL_END);
}

/* --- what later records rely on keeps its version --- */

static bool a_commit_point_hides_no_torn_write(void)
{
	stall();
	put(0, NEW, IS_DROPPED);
	commit(SHARD, NEW);
	restart();
	return awaits_repair();
}

static bool a_later_epoch_hides_no_torn_write(void)
{
	uint64_t lsn;

	stall();
	put(0, NEW, IS_DROPPED);
	lsn = rig.st->journal.next_lsn;
	commit(SHARD, XBD_VER(10, 0));
	damage_journal(lsn);
	restart();
	return awaits_repair();
}

static bool other_commit_points_prove_nothing(void)
{
	stall();
	put(0, NEW, IS_DROPPED);
	commit(SHARD, NEW - 1);
	commit(OTHER, LATER);
	restart();
	fakedisk_hold(rig.fd, 0, FMT_PAGE); /* no checkpoint ends */
	commit(SHARD, XBD_VER(10, 0));
	restart();
	return reads(0, 0, OLD, 0) && is_noted();
}

static bool a_whole_cut_hides_no_torn_write(void)
{
	static struct store_op seal;
	struct xbd_cut cut;

	assert_int_equal(rig_cut(&rig, SHARD, CUT, 0), 0);
	stall();
	put(0, NEW, IS_DROPPED);
	put(0, LATER, ARRIVES);
	seal = (struct store_op){.kind = STORE_CUT,
				 .flags = STORE_F_SEAL,
				 .shard = SHARD,
				 .cut = CUT,
				 .done = ignore};
	store_submit(rig.st, &seal);
	rig_settle(&rig);
	assert_int_equal(rig_write(&rig, OTHER, 1, 1, LATER), 0); /* flushes the seal */
	restart();
	rig_idle(&rig);
	assert_int_equal(store_list_cuts(rig.st, SHARD, 0, &cut, 1), 1);
	return cut.flags == (XBD_CUT_F_WHOLE | XBD_CUT_F_DAMAGED) &&
	       reads(0, CUT, NEW, XBD_F_BAD) && reads(0, 0, LATER, 0);
}

static bool a_placeholder_outlives_the_next_crash(void)
{
	stall();
	put(0, NEW, IS_DROPPED);
	commit(SHARD, NEW);
	restart();
	restart();
	return awaits_repair();
}

/* --- a read meets the reuse of its slot --- */

static bool read_beside_reuse(uint64_t cut)
{
	uint64_t slot_at;
	uint8_t other[FMT_PAGE] __attribute__((aligned(64)));
	struct store_block b = {0};
	struct store_op op = {.kind = STORE_READ,
			      .shard = SHARD,
			      .count = 1,
			      .cut = cut,
			      .buf = buf,
			      .blocks = &b,
			      .done = ignore};

	put(0, OLD + 1, ARRIVES);
	slot_at = last_data;
	fakedisk_hold(rig.fd, slot_at, FMT_PAGE);
	store_submit(rig.st, &op);
	rig_settle(&rig);
	put(0, NEW, ARRIVES);
	fill(other, OTHER, 7, LATER);
	fakedisk_poke(rig.fd, slot_at, other, FMT_PAGE);
	fakedisk_hold(rig.fd, 0, 0);
	rig_settle(&rig);
	return !op.res && b.ver && !b.flags && filled(buf, SHARD, 0, b.ver);
}

static bool a_read_returns_no_data_of_the_slots_next_block(void)
{
	return read_beside_reuse(0);
}

static bool a_view_returns_no_data_of_the_slots_next_block(void)
{
	assert_int_equal(rig_cut(&rig, SHARD, CUT, 0), 0);
	return read_beside_reuse(CUT);
}

#define SCENARIO(f, openings, rule) {#f, f, openings, rule}

static struct scenario {
	const char *name;
	bool (*goes_well)(void);
	unsigned openings;
	const char *rule;
} scenarios[] = {
	SCENARIO(a_write_without_its_data_is_dropped, ANY, "W1_SUM"),
	SCENARIO(a_lost_repair_or_move_leaves_the_old_block, ANY, "W1_SUM"),
	SCENARIO(a_rebuilt_record_needs_its_data, ANY, "W2_REBUILT"),
	SCENARIO(an_echo_without_sums_verifies_nothing, ANY, "W2_REBUILT"),
	SCENARIO(a_rebuilt_record_counts_with_its_data, ANY, "W3_ECHO_SUM"),
	SCENARIO(a_recovery_repeats_the_sums_of_the_last_block, BY_SPACEMAP, "W3_ECHO_SUM"),
	SCENARIO(data_that_was_unreadable_never_counts, ANY, "W4_UNREAD"),
	SCENARIO(a_commit_point_hides_no_torn_write, ANY, "W5_COMMITTED"),
	SCENARIO(a_later_epoch_hides_no_torn_write, ANY, "W5_COMMITTED"),
	SCENARIO(other_commit_points_prove_nothing, ANY, NULL),
	SCENARIO(a_whole_cut_hides_no_torn_write, ANY, "W6_CUT"),
	SCENARIO(a_placeholder_outlives_the_next_crash, BY_SPACEMAP, "W7_VOID"),
	SCENARIO(parity_leaves_a_page_of_the_store_alone, BY_SPACEMAP, "W8_OWN_PAGE"),
	SCENARIO(a_correction_is_written_or_the_opening_fails, ANY, "W9_REREAD"),
	SCENARIO(a_read_only_store_corrects_blocks_and_views, ANY, "W10_READ_ONLY"),
	SCENARIO(a_reused_slot_is_not_read_for_its_former_block, BY_TABLES, "W11_RIVAL"),
	SCENARIO(a_store_opens_though_full_storage_refuses_a_correction, ANY, "W12_FULL"),
	SCENARIO(a_read_returns_no_data_of_the_slots_next_block, ANY, "W13_REUSED"),
	SCENARIO(a_view_returns_no_data_of_the_slots_next_block, ANY, "W13_REUSED"),
	SCENARIO(a_journal_block_of_an_inner_store_is_damage, ANY, "J7_FOREIGN"),
};

static void make_store(bool has_spacemap, bool has_cache)
{
	struct rig_opts opts = rig_small;

	opts.disk.volatile_cache = has_cache;
	opts.disk.cheap_flush = true;
	opts.disk.order = FAKEDISK_IN_ORDER;
	rig_cache = (struct rig_cache){.pages = 4, .deltas = 1000, .spacemap = has_spacemap};
	make_store_with(&opts);
}

static void play(void **state)
{
	const struct scenario *s = *state;

	for (unsigned i = 0; i < (s->rule ? 12u : 8u); i++) {
		bool has_spacemap = i & 1, has_cache = i & 2, has_tags = i < 4, is_off = i & 8;

		if (!(s->openings & (has_spacemap ? BY_SPACEMAP : BY_TABLES)))
			continue;
		guard_switch_off_only(is_off ? s->rule : NULL);
		if (!has_tags)
			guard_switch_off("TAG_DATA");
		make_store(has_spacemap, has_cache);
		if (s->goes_well() == is_off)
			fail_msg("space map %d, cache %d, tags %d, rule off %d", has_spacemap,
				 has_cache, has_tags, is_off);
		if (!is_off) {
			rig_idle(&rig);
			assert_string_equal(audit(rig.st, AUDIT_BAD_TABLE) ?: "", "");
		}
		rig_free(&rig);
	}
}

int main(void)
{
	struct CMUnitTest tests[sizeof(scenarios) / sizeof(*scenarios)];

	audit_peek = peek;
	for (size_t i = 0; i < sizeof(tests) / sizeof(*tests); i++)
		tests[i] = (struct CMUnitTest){.name = scenarios[i].name,
					       .test_func = play,
					       .initial_state = &scenarios[i]};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
