/* SPDX-License-Identifier: BSD-2-Clause */
/* Scenarios of test_store_stale.c in which the disk drops writes of the superblock. */
#ifndef TEST_STALE_SUPERS_H
#define TEST_STALE_SUPERS_H

#include "stale_rig.h"

static void remove_stamps(void)
{
	struct fmt_super sb = *rig.st->super;

	sb.journal_at = layout_stamps_at(&sb, 0);
	sb.journal_blocks = (uint32_t)((sb.table_at - sb.journal_at) / FMT_PAGE);
	sb.stamps = (struct fmt_stamps){0};
	sb.seq++;
	page_seal(&sb, &sb, FMT_SUPER_MAGIC);
	for (uint32_t copy = 0; copy < FMT_SUPER_COPIES; copy++)
		fakedisk_poke(rig.fd, super_offset(sb.bytes, copy), &sb, FMT_PAGE);
}

/* As if the disk had answered the reads from its cache. */
static void crash_and_lose_superblocks(uint32_t mask)
{
	drop(FMT_SUPER_MAGIC, mask);
	guard_switch_off("V8_READ");
	rig_crash(&rig);
	guard_switch_on("V8_READ");
}

static bool a_stale_superblock_demotes_all_shards(void)
{
	crash_and_lose_superblocks(~0u);
	put_all(20);
	restart();
	return is_demoted(BUSY) && is_demoted(IDLE);
}

static bool each_stale_superblock_gives_another_name(void)
{
	struct xbd_uuid first;

	crash_and_lose_superblocks(~0u);
	put_all(20);
	crash_and_lose_superblocks(0xf00); /* the one that ends the recovery */
	first = rig.st->super->uuid;
	put_all(30);
	restart();
	return has_found(FINDING_SUPER_STALE) && !uuid_equal(&first, &rig.st->super->uuid);
}

static bool no_loss_is_repaired_before_it_is_recorded(void)
{
	set_state(BUSY, 11);
	drop(FMT_SHARD_MAGIC, 3);
	checkpoint();
	store_free(rig.st);
	drop(FMT_SUPER_MAGIC, 0x70);
	return rig_open(&rig) == -EIO && !rig_open(&rig) && is_demoted(BUSY);
}

/* The store may refuse to open, but must not forget what it promises afterwards. */
static bool keeps_a_promise(unsigned dropped_superblock)
{
	drop(FMT_SUPER_MAGIC, 0xfu << dropped_superblock * FMT_SUPER_COPIES);
	if (rig_open(&rig)) {
		assert_non_null(strstr(rig.why, "drops writes"));
		assert_int_equal(rig_open(&rig), 0);
	}
	set_state(BUSY, 11);
	rig_crash(&rig);
	return is_whole(10) && store_state(rig.st, BUSY)->prom == 11;
}

static bool no_summary_is_used_twice(void)
{
	assert_int_equal(rig_close(&rig), 0);
	return keeps_a_promise(0);
}

static bool the_journal_moves_only_with_its_superblock(void)
{
	remove_stamps();
	store_free(rig.st);
	return keeps_a_promise(2);
}

static bool no_cut_precedes_the_superblock_of_its_format(void)
{
	struct xbd_cut cut;
	int err;

	drop(FMT_SUPER_MAGIC, ~0u);
	err = rig_cut(&rig, BUSY, 15, 0);
	restart();
	return is_whole(10) && (err || store_list_cuts(rig.st, BUSY, 15, &cut, 1));
}

static uint64_t drop_checkpoint(struct disk_op *op)
{
	return rig.st->checkpoint.running ? FAKEDISK_DROP : op->offset;
}

static bool no_journal_is_erased_after_a_dropped_checkpoint(void)
{
	uint64_t lsn = rig.st->journal.next_lsn;

	put_all(20);
	rig_idle(&rig);
	damage_journal(lsn, 1);
	store_free(rig.st);
	fakedisk_divert(rig.fd, drop_checkpoint);
	if (!rig_open(&rig))
		store_free(rig.st);
	fakedisk_divert(rig.fd, divert);
	return !rig_open(&rig) && is_whole(20);
}

static uint32_t super_writes, hidden_supers;

/* The first copies become unreadable when the last one that records the loss is written. */
static uint64_t hide_supers(struct disk_op *op)
{
	if (((const struct fmt_page *)op->buf)->magic == FMT_SUPER_MAGIC &&
	    ++super_writes == 2 * FMT_SUPER_COPIES)
		fakedisk_bad_range(rig.fd, 0, (uint64_t)hidden_supers * FMT_SUPER_STEP);
	return divert(op);
}

static int open_with_hidden_supers(uint32_t hidden, uint32_t dropped)
{
	set_state(BUSY, 11);
	drop(FMT_SHARD_MAGIC, 3);
	checkpoint();
	store_free(rig.st);
	super_writes = 0;
	hidden_supers = hidden;
	drop(FMT_SUPER_MAGIC, dropped << FMT_SUPER_COPIES);
	fakedisk_divert(rig.fd, hide_supers);
	return rig_open(&rig);
}

static bool unreadable_superblocks_record_no_loss(void)
{
	int err = open_with_hidden_supers(3, 7);

	fakedisk_bad_range(rig.fd, 0, 0);
	return err == -EIO && !rig_open(&rig) && is_demoted(BUSY);
}

static bool two_readable_superblocks_record_a_loss(void)
{
	return !open_with_hidden_supers(2, 0) && is_demoted(BUSY);
}

#endif
