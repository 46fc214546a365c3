/* SPDX-License-Identifier: BSD-2-Clause */
/* Stale pages and lost journal blocks: a scenario for each rule, which fails without the rule. */
#include "engine/core/torn.h"
#include "engine/store/scrub.h"
#include "stale_rig.h"
#include "stale_shards.h"
#include "stale_supers.h"

/* --- stale pages --- */

static bool one_stale_table_copy_costs_nothing(void)
{
	for (uint32_t i = 0; i < 4; i++) {
		put(0, 20 + i);
		drop(FMT_TABLE_MAGIC, 1u << i % 2);
		checkpoint();
		if (i >= 2)
			restart();
		for (uint32_t page = 1; page < 3 * PAGES; page++) /* evicts the page */
			(void)get(page % PAGES ?: 1);
		if (get(0).ver != 20 + i || !is_member(BUSY))
			return false;
		rig_idle(&rig);
	}
	return true;
}

static bool two_stale_table_copies_demote_their_shard(void)
{
	put(0, 20);
	drop(FMT_TABLE_MAGIC, 3);
	checkpoint();
	restart();
	return get(0).flags == XBD_F_BAD && get(1).ver == 10 && is_demoted(BUSY) && is_member(IDLE);
}

static bool a_lost_table_page_marks_nothing_beyond_the_volume(void)
{
	const uint32_t last = (PAGES - 1) * FMT_ENTRIES_SHORT;
	struct xbd_state s = *store_state(rig.st, BUSY);
	struct store_block b;

	s.rec.used = last + 1;
	assert_int_equal(
		rig_do(&rig, &(struct store_op){.kind = STORE_STATE, .shard = BUSY, .state = &s}),
		0);
	put(PAGES - 1, 20);
	drop(FMT_TABLE_MAGIC, 3);
	checkpoint();
	restart();
	assert_int_equal(get(PAGES - 1).flags, XBD_F_BAD);
	assert_int_equal(rig_repair(&rig, BUSY, last, 0, 20, 0, NULL), 0);
	restart();
	for (uint32_t i = 0; i < FMT_ENTRIES_SHORT; i++)
		if (rig_read(&rig, BUSY, last + i, &b) || b.flags & XBD_F_BAD)
			return false;
	return true;
}

static bool the_scrub_repairs_a_stale_table_copy(void)
{
	struct scrub s;

	put(0, 20);
	drop(FMT_TABLE_MAGIC, 1);
	checkpoint();
	assert_int_equal(scrub_init(&s, rig.st, &(struct scrub_config){0}), 0);
	while (!s.counters.passes) {
		scrub_tick(&s, 1);
		rig_idle(&rig);
	}
	scrub_free(&s);
	guard_switch_off_only(NULL);
	restart();
	return !has_found(FINDING_TABLE_COPY);
}

static bool a_stale_shard_page_keeps_no_old_promise(void)
{
	set_state(BUSY, 11);
	drop(FMT_SHARD_MAGIC, 3);
	checkpoint();
	restart();
	return is_demoted(BUSY) && get(0).ver == 10 && is_member(IDLE);
}

static bool an_unused_shard_page_may_be_lost(void)
{
	const struct fmt_super *sb = rig.st->super;

	for (uint64_t copy = 1; copy <= 2; copy++)
		fakedisk_rot(rig.fd, sb->shards_at + (copy * sb->shards_max - 1) * FMT_PAGE,
			     FMT_PAGE);
	restart();
	return is_whole(10) && uuid_equal(&rig.st->super->uuid, &rig_small.format.uuid);
}

static bool a_stale_space_map_is_not_used(void)
{
	put_all(20);
	drop(SPACEMAP_MAGIC, 1);
	checkpoint();
	restart();
	return has_found(FINDING_SPACEMAP_PAGE) && is_whole(20);
}

static bool stale_stamps_vouch_for_nothing(void)
{
	put(0, 20);
	set_state(BUSY, 11);
	drop(STAMPS_MAGIC, 3);
	checkpoint();
	restart();
	return has_found(FINDING_STAMPS_STALE) && is_demoted(IDLE) && get(0).ver == 20;
}

static bool lost_stamps_demote_all_shards(void)
{
	uint64_t at = layout_stamps_at(rig.st->super, 0);

	put_all(20);
	set_state(BUSY, 11);
	drop(STAMPS_MAGIC, 1);
	checkpoint();
	restart();
	assert_true(has_found(FINDING_STAMPS_COPY) && is_whole(20));
	checkpoint();
	fakedisk_rot(rig.fd, at, rig.st->super->table_at - at);
	restart();
	return has_found(FINDING_STAMPS_STALE) && is_demoted(IDLE) && get(0).ver == 20;
}

static bool a_page_may_be_newer_than_its_stamp(void)
{
	put_all(20);
	begin_checkpoint();
	restart();
	return is_whole(20) && rig.st->recovery.spacemap;
}

static bool a_summary_with_a_page_twice_is_not_used(void)
{
	struct summary_name name;
	struct summary_page places, page;

	assert_int_equal(rig_close(&rig), 0);
	fakedisk_peek(rig.fd, SUMMARY_NAME_AT, sizeof(name), &name);
	fakedisk_peek(rig.fd, name.places, FMT_PAGE, &places);
	fakedisk_peek(rig.fd, places.place[0].offset + FMT_PAGE, FMT_PAGE, &page);
	fakedisk_poke(rig.fd, places.place[0].offset, &page, FMT_PAGE);
	assert_int_equal(rig_open(&rig), 0);
	return !audit(rig.st, AUDIT_NO_BAD) && is_whole(10);
}

static bool a_slot_that_is_freed_twice_is_a_finding(void)
{
	(void)get(0);
	slots_give(rig.st, table_get(rig.st, shard_find(rig.st, BUSY), 0).slot, 1);
	put(0, 20);
	rig_idle(&rig);
	assert_true(has_found(FINDING_TABLE_SPACE));
	reopen_if_failed();
	return !rig.st->unverified && get(0).ver == 20 && is_member(BUSY);
}

static bool a_store_without_stamps_gains_them(void)
{
	remove_stamps();
	rig_crash(&rig);
	rig_idle(&rig);
	return is_whole(10) && two_stale_table_copies_demote_their_shard();
}

/* --- the journal --- */

static bool any_journal_block_may_be_lost(void)
{
	for (uint32_t i = 0; i < PAGES + 2; i++) { /* also the seal, and the unused one after it */
		uint64_t lsn = rig.st->journal.next_lsn + i;

		put_all(20 + i);
		rig_idle(&rig);
		if (i % 2)
			damage_journal(lsn, 1);
		else
			fakedisk_bad_range(rig.fd, journal_offset(lsn), FMT_PAGE);
		restart();
		if (!is_whole(20 + i))
			return false;
		rig_idle(&rig);
	}
	return true;
}

static bool the_block_of_the_last_promise_may_be_lost(void)
{
	uint64_t lsn = rig.st->journal.next_lsn;

	set_state(BUSY, 11);
	damage_journal(lsn, 1);
	restart();
	return store_state(rig.st, BUSY)->prom == 11 && is_whole(10);
}

static bool a_promise_at_the_end_of_the_ring_may_be_lost(void)
{
	const struct journal *j = &rig.st->journal;

	for (uint64_t ver = 11; (j->next_lsn + 1) % j->ring; ver++)
		assert_int_equal(rig_write(&rig, IDLE, 0, 1, ver), 0);
	set_state(BUSY, 11);
	damage_journal(j->state_lsn, 1);
	restart();
	return store_state(rig.st, BUSY)->prom == 11 && is_whole(10);
}

static bool a_lost_last_write_is_noted_for_the_owner(void)
{
	put(0, 20);
	damage_journal(rig.st->journal.written, 1);
	restart();
	return is_whole(10) && torn_find(store_state(rig.st, BUSY), 9).version;
}

static bool a_gap_demotes_only_its_shards(void)
{
	assert_int_equal(rig_write(&rig, IDLE, 0, 1, 15), 0);
	drop(FMT_JOURNAL_MAGIC, 7);
	put_all(20);
	assert_int_equal(rig_write(&rig, IDLE, 0, 1, 25), 0);
	restart();
	return is_demoted(BUSY) && is_member(IDLE) &&
	       uuid_equal(&rig.st->super->uuid, &rig_small.format.uuid);
}

static bool a_lost_creation_changes_only_the_uuid(void)
{
	drop(FMT_JOURNAL_MAGIC, 1);
	set_state(7, 9);
	assert_int_equal(rig_write(&rig, 7, 0, 1, 15), 0);
	put_all(20);
	restart();
	return is_whole(20) && !uuid_equal(&rig.st->super->uuid, &rig_small.format.uuid);
}

static bool a_lost_end_demotes_all_shards(void)
{
	rig.st->super->progress.scrub.state = FMT_SCRUB_ENDED;
	checkpoint();
	put_all(20);
	damage_journal(rig.st->journal.written - 1, 2);
	restart();
	return rig.st->super->progress.scrub.state == FMT_SCRUB_NONE && is_demoted(BUSY) &&
	       is_demoted(IDLE);
}

static bool unused_bad_sectors_cost_nothing(void)
{
	put_all(20);
	fakedisk_bad_range(rig.fd, journal_offset(rig.st->journal.next_lsn + 8), 16 * FMT_PAGE);
	restart();
	return is_whole(20) && rig.st->recovery.spacemap == (opening == BY_SPACEMAP);
}

static bool a_page_ahead_of_the_journal_demotes_all_shards(void)
{
	drop(FMT_JOURNAL_MAGIC, ~0u);
	put_all(20);
	begin_checkpoint();
	restart();
	reopen_if_failed();
	return is_demoted(BUSY) && is_demoted(IDLE);
}

static bool a_failed_write_keeps_the_space_map(void)
{
	fakedisk_fail(rig.fd, 1, 1u << DISK_WRITE, -EIO, false);
	assert_int_equal(rig_write(&rig, BUSY, 1, 1, 20), -XBD_EFAILED);
	reopen_if_failed();
	return rig.st->recovery.spacemap && is_whole(10);
}

static uint64_t drop_map_and_stamps(struct disk_op *op)
{
	return ((const struct fmt_page *)op->buf)->magic == SPACEMAP_MAGIC ? FAKEDISK_DROP
									   : divert(op);
}

/* Recovery drops the record, but an unfinished checkpoint has put the write into a table page. */
static bool the_slot_of_a_dropped_write_stays_in_use(void)
{
	struct fmt_page data[FMT_PAGE / sizeof(struct fmt_page) + 1];
	uint64_t slot;

	(void)get(0);
	fill((uint8_t *)data, BUSY, 0, 20);
	drop(data->magic, 1);
	put(0, 20);
	slot = table_get(rig.st, shard_find(rig.st, BUSY), 0).slot;
	fakedisk_divert(rig.fd, drop_map_and_stamps); /* the crash comes before both */
	begin_checkpoint();
	fakedisk_divert(rig.fd, divert);
	restart();
	assert_true(rig.st->recovery.spacemap && has_found(FINDING_TAIL_TORN));
	if (slots_is_free(rig.st, slot))
		return false;
	return get(0).ver == 20 && get(0).flags == XBD_F_BAD;
}

/* --- history --- */

/* No further table page may change in memory, so the write and the KEEP are deltas. */
static bool a_repaired_cut_is_no_longer_damaged(void)
{
	uint8_t data[XBD_BLOCK_SIZE] __attribute__((aligned(XBD_BLOCK_SIZE)));
	uint32_t crc;
	struct store_op keep = {
		.kind = STORE_KEEP, .shard = BUSY, .ver = 10, .cut = 15, .buf = data, .crc = &crc};

	fill(data, BUSY, 0, 10);
	crc = crc32c_block(BUSY, 0, 10, data);
	assert_int_equal(rig_cut(&rig, BUSY, 15, 0) ?: rig_cut(&rig, BUSY, 15, STORE_F_SEAL), 0);
	(void)get(0);
	fakedisk_rot(rig.fd,
		     slot_offset(rig.st, table_get(rig.st, shard_find(rig.st, BUSY), 0).slot),
		     FMT_PAGE);
	assert_int_equal(get(0).flags, XBD_F_BAD);
	checkpoint();
	for (uint32_t page = 1; rig.st->tables->changed < rig.st->tables->changed_max; page++) {
		(void)get(page);
		put(page, 20);
	}
	put(0, 20);
	assert_int_equal(rig_do(&rig, &keep), 0);
	rig_idle(&rig);
	checkpoint();
	return !store_has_damaged_history(rig.st, BUSY);
}

#define SCENARIO(f, openings, rule) {#f, f, openings, #rule}
static struct scenario {
	const char *name;
	bool (*goes_well)(void);
	unsigned openings;
	const char *rule; /* "END" = none */
} scenarios[] = {
	SCENARIO(one_stale_table_copy_costs_nothing, ANY, V1_TABLE),
	SCENARIO(two_stale_table_copies_demote_their_shard, ANY, V1_TABLE),
	SCENARIO(a_lost_table_page_marks_nothing_beyond_the_volume, ANY, END),
	SCENARIO(the_scrub_repairs_a_stale_table_copy, BY_TABLES, V1_TABLE),
	SCENARIO(a_stale_shard_page_keeps_no_old_promise, ANY, V2_SHARD),
	SCENARIO(an_old_shard_page_with_a_colliding_stamp_is_stale, ANY, V9_OLDER),
	SCENARIO(a_lost_shard_page_keeps_data_and_cuts, ANY, END),
	SCENARIO(all_shard_pages_may_be_lost, ANY, END),
	SCENARIO(stale_shard_pages_lose_no_extent, ANY, END),
	SCENARIO(a_dropped_shard_is_not_salvaged, ANY, V7_DROPPED),
	SCENARIO(a_salvaged_shard_takes_no_slot_of_another, BY_TABLES, END),
	SCENARIO(an_unused_shard_page_may_be_lost, ANY, END),
	SCENARIO(a_stale_space_map_is_not_used, BY_SPACEMAP, V3_MAP),
	SCENARIO(stale_stamps_vouch_for_nothing, CRASHED, V4_SUM),
	SCENARIO(lost_stamps_demote_all_shards, ANY, END),
	SCENARIO(a_page_may_be_newer_than_its_stamp, BY_SPACEMAP, V5_LOOSE),
	SCENARIO(a_summary_with_a_page_twice_is_not_used, BY_SUMMARY, V6_SUMMARY),
	SCENARIO(a_slot_that_is_freed_twice_is_a_finding, CRASHED, END),
	SCENARIO(a_store_without_stamps_gains_them, ANY, END),
	SCENARIO(any_journal_block_may_be_lost, CRASHED, J1_ECHO),
	SCENARIO(the_block_of_the_last_promise_may_be_lost, CRASHED, J2_STATE),
	SCENARIO(a_promise_at_the_end_of_the_ring_may_be_lost, CRASHED, J2_STATE),
	SCENARIO(a_lost_last_write_is_noted_for_the_owner, CRASHED, J4_END),
	SCENARIO(a_gap_demotes_only_its_shards, CRASHED, J3_BUCKETS),
	SCENARIO(a_lost_creation_changes_only_the_uuid, CRASHED, END),
	SCENARIO(a_lost_end_demotes_all_shards, CRASHED, J4_END),
	SCENARIO(unused_bad_sectors_cost_nothing, CRASHED, END),
	SCENARIO(a_page_ahead_of_the_journal_demotes_all_shards, CRASHED, J5_AHEAD),
	SCENARIO(a_stale_superblock_demotes_all_shards, BY_TABLES, J6_SUPER),
	SCENARIO(each_stale_superblock_gives_another_name, BY_TABLES, END),
	SCENARIO(no_loss_is_repaired_before_it_is_recorded, BY_TABLES, V8_READ),
	SCENARIO(no_journal_is_erased_after_a_dropped_checkpoint, BY_TABLES, V8_READ),
	SCENARIO(no_cut_precedes_the_superblock_of_its_format, CRASHED, V8_READ),
	SCENARIO(no_summary_is_used_twice, BY_SUMMARY, V8_READ),
	SCENARIO(the_journal_moves_only_with_its_superblock, BY_TABLES, V8_READ),
	SCENARIO(unreadable_superblocks_record_no_loss, BY_TABLES, V8_READ),
	SCENARIO(two_readable_superblocks_record_a_loss, BY_TABLES, END),
	SCENARIO(a_failed_write_keeps_the_space_map, BY_SPACEMAP, END),
	SCENARIO(the_slot_of_a_dropped_write_stays_in_use, BY_SPACEMAP, M1_RECORDS),
	SCENARIO(a_repaired_cut_is_no_longer_damaged, BY_TABLES, H8_REVIEW),
};

static void play(void **state)
{
	const struct scenario *s = *state;

	for (unsigned i = 0; i < (strcmp(s->rule, "END") ? 9u : 6u); i++) {
		bool is_mapped = i / 3 == 1, is_off = i / 3 == 2;

		opening = 1u << i % 3;
		if (!(s->openings & opening))
			continue;
		guard_switch_off_only(is_off ? s->rule : NULL);
		make_store(is_mapped);
		if (s->goes_well() == is_off)
			fail_msg("opening %u, mapped %d, rule off %d", opening, is_mapped, is_off);
		if (!is_off) {
			checkpoint();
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
