/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Damage on disk, in every zone: contents are never guessed. First what each kind of damage does,
 * then random damage to stores made by random work.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/by_length.h"
#include "engine/store/table/pages.h"
#include "trial.h"

static int setup(void **state)
{
	struct rig *rig = malloc(sizeof(*rig));

	rig_init(rig, &rig_small);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	assert_int_equal(rig_write(rig, 5, 0, 4, 20), 0);
	assert_int_equal(rig_zero(rig, 5, 4, 1, 21, STORE_F_TRIM), 0);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	struct rig *rig = *state;

	rig_free(rig);
	free(rig);
	return 0;
}

/* Close and open: contents are in the pages, the journal is empty. */
static void reopen(struct rig *rig)
{
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
}

static void expect_synced(struct rig *rig, uint32_t synced)
{
	const struct xbd_state *s = store_state(rig->st, 5);

	assert_non_null(s);
	assert_int_equal(s->synced, synced);
	assert_int_equal(s->prom, 9);
	if (!synced)
		assert_int_equal(s->comp | s->nlin | s->nhist, 0);
}

static void expect_block(struct rig *rig, uint32_t block, uint64_t ver, uint32_t flags)
{
	struct store_block b;

	assert_int_equal(rig_read(rig, 5, block, &b), 0);
	assert_int_equal(b.ver, ver);
	assert_int_equal(b.flags, flags);
}

static uint64_t slot_of(struct rig *rig, uint32_t block)
{
	const struct entry e = table_get(rig->st, shard_find(rig->st, 5), block);

	return slot_offset(rig->st, e.slot & ~SLOT_BAD);
}

static uint64_t table_at(struct rig *rig, uint32_t page, uint32_t copy)
{
	uint32_t ext = shard_find(rig->st, 5)->page.ext[0] - 1;

	return rig->st->super->table_at + (uint64_t)ext * FMT_EXT_BYTES +
	       (uint64_t)(copy * FMT_EXT_PAGES + page) * FMT_PAGE;
}

static void a_damaged_block_is_told_and_can_be_repaired(void **state)
{
	struct rig *rig = *state;
	struct xbd_list_entry e[XBD_REGION_BLOCKS];
	uint32_t regions[2];
	struct store_op list = {.kind = STORE_LIST, .shard = 5, .list = e};
	struct store_op find = {
		.kind = STORE_REGIONS, .shard = 5, .count = 2, .ver = 100, .regions = regions};

	fakedisk_rot(rig->fd, slot_of(rig, 1) + 777, 1);
	expect_block(rig, 0, 20, 0);
	expect_block(rig, 1, 20, XBD_F_BAD);
	assert_int_equal(rig_do(rig, &list), 0);
	assert_int_equal(e[0].flags, 0);
	assert_int_equal(e[1].flags, XBD_F_BAD);
	assert_int_equal(e[1].ver, 20);
	assert_int_equal(rig_do(rig, &find), 0);
	assert_int_equal(find.count, 1);
	reopen(rig);
	expect_block(rig, 1, 20, XBD_F_BAD);
	assert_int_equal(rig_repair(rig, 5, 1, 20, 20, 0, NULL), 0);
	expect_block(rig, 1, 20, 0);
	find.count = 2;
	assert_int_equal(rig_do(rig, &find), 0);
	assert_int_equal(find.count, 0);
}

static void a_late_write_clears_the_damage_of_a_cut(void **state)
{
	struct rig *rig = *state;

	fakedisk_rot(rig->fd, slot_of(rig, 1), 1);
	expect_block(rig, 1, 20, XBD_F_BAD);
	assert_int_equal(rig_cut(rig, 5, 30, 0), 0);
	assert_int_equal(rig_write(rig, 5, 1, 1, 35), 0);
	assert_int_equal(rig_cut(rig, 5, 40, 0), 0);
	assert_int_equal(rig_write(rig, 5, 1, 1, 45), 0);
	rig_idle(rig);
	assert_true(store_has_damaged_history(rig->st, 5));
	assert_int_equal(rig_write(rig, 5, 1, 1, 25), 0);
	rig_idle(rig);
	assert_false(store_has_damaged_history(rig->st, 5));
}

/* The late write stays a delta, which each lookup of the walk meets again. */
static void a_late_write_beside_damage_loses_no_history(void **state)
{
	const struct rig_cache usual = rig_cache;
	const uint32_t step = FMT_ENTRIES_SHORT, last = 20 * step + 1;
	struct rig *rig = *state;

	fakedisk_rot(rig->fd, slot_of(rig, 1), 1);
	expect_block(rig, 1, 20, XBD_F_BAD);
	for (uint32_t block = 1 + step; block <= last; block += step)
		assert_int_equal(rig_write(rig, 5, block, 1, 22), 0);
	assert_int_equal(rig_cut(rig, 5, 30, 0), 0);
	assert_int_equal(rig_write(rig, 5, 1, 1, 35), 0);
	rig_cache = (struct rig_cache){.pages = 8, .deltas = 1000};
	reopen(rig);
	for (uint32_t block = 1 + step; block <= last; block += step)
		assert_int_equal(rig_write(rig, 5, block, 1, 35), 0);
	assert_int_equal(rig_write(rig, 5, last, 1, 25), 0);
	store_free(rig->st);
	rig->st = rig_new_store(rig->fd);
	rig->st->check_tables = true;
	rig_cache = usual;
	assert_int_equal(rig_open_store(rig), 0);
	assert_int_equal(store_count_findings(rig->st, FINDING_HISTORY_LOST), 0);
	assert_true(store_has_damaged_history(rig->st, 5));
}

static void an_unreadable_block_is_bad_and_its_neighbours_are_not(void **state)
{
	struct rig *rig = *state;
	static uint8_t buf[4 * XBD_BLOCK_SIZE] __attribute__((aligned(4096)));
	struct store_block b[4];
	struct store_op op = {.kind = STORE_READ, .shard = 5, .count = 4, .buf = buf, .blocks = b};

	fakedisk_bad_range(rig->fd, slot_of(rig, 2), 512);
	assert_int_equal(rig_do(rig, &op), 0);
	for (unsigned i = 0; i < 4; i++) {
		assert_int_equal(b[i].flags, i == 2 ? XBD_F_BAD : 0);
		assert_int_equal(b[i].ver, 20);
		assert_true(filled(buf + i * XBD_BLOCK_SIZE, 5, i, i == 2 ? 0 : 20));
	}
	fakedisk_bad_range(rig->fd, 0, 0);
	expect_block(rig, 2, 20, 0); /* it was the disk's mood only */
}

static void one_damaged_copy_of_a_page_costs_nothing(void **state)
{
	struct rig *rig = *state;

	reopen(rig);
	for (unsigned i = 0; i < 4; i++) {
		uint64_t shard = rig->st->super->shards_at;

		fakedisk_rot(rig->fd, table_at(rig, 0, i & 1) + 100, 1);
		fakedisk_rot(rig->fd, shard + (i >> 1) * rig->st->super->shards_max * 4096 + 70, 3);
		fakedisk_rot(rig->fd, super_offset(rig_small.disk.size, i) + 33, 1);
		rig_crash(rig);
		expect_synced(rig, 9);
		expect_block(rig, 3, 20, 0);
		expect_block(rig, 4, 21, XBD_F_TRIM | XBD_F_ZERO);
	}
}

static void both_copies_of_a_table_page_make_a_learner(void **state)
{
	struct rig *rig = *state;

	assert_int_equal(rig_write(rig, 5, 300, 1, 30), 0);
	reopen(rig);
	fakedisk_rot(rig->fd, table_at(rig, 0, 0) + 100, 1);
	fakedisk_rot(rig->fd, table_at(rig, 0, 1) + 1000, 1);
	rig_crash(rig);
	expect_synced(rig, 0);
	expect_block(rig, 0, 0, XBD_F_BAD);
	expect_block(rig, 200, 0, XBD_F_BAD);
	expect_block(rig, 300, 30, 0);
	assert_int_equal(rig_write(rig, 5, 0, 1, 40), 0);
	reopen(rig);
	expect_synced(rig, 0);
	expect_block(rig, 0, 40, 0);
	expect_block(rig, 1, 0, XBD_F_BAD);
}

static void both_copies_of_a_shard_page_demote_that_shard_only(void **state)
{
	struct rig *rig = *state;
	uint64_t at;

	assert_int_equal(rig_state(rig, 77, 3), 0);
	reopen(rig);
	at = rig->st->super->shards_at + shard_find(rig->st, 5)->index * 4096ull;
	fakedisk_rot(rig->fd, at + 500, 1);
	fakedisk_rot(rig->fd, at + 500 + rig->st->super->shards_max * 4096ull, 1);
	rig_crash(rig);
	assert_int_equal(store_state(rig->st, 5)->synced, 0);
	expect_block(rig, 3, 20, 0);
	assert_int_equal(store_state(rig->st, 77)->synced, 3);
	assert_non_null(strstr(store_error_text(rig->st), "1 shard lost"));
}

static void a_damaged_journal_makes_learners(void **state)
{
	struct rig *rig = *state;
	uint64_t lsn, at;

	reopen(rig);
	lsn = rig->st->journal.next_lsn;
	assert_int_equal(rig_write(rig, 5, 6, 1, 50), 0);
	assert_int_equal(rig_write(rig, 5, 7, 1, 51), 0);
	assert_int_equal(rig_write(rig, 5, 8, 1, 52), 0); /* proves that the others are durable */
	at = rig->st->super->journal_at + lsn % rig->st->journal.ring * 4096;
	fakedisk_rot(rig->fd, at + 99, 1); /* can be mended, two blocks cannot */
	rig_crash(rig);
	expect_synced(rig, 9);
	expect_block(rig, 6, 50, 0);
	lsn = rig->st->journal.next_lsn;
	assert_int_equal(rig_write(rig, 5, 6, 1, 60), 0);
	assert_int_equal(rig_write(rig, 5, 9, 1, 61), 0);
	assert_int_equal(rig_write(rig, 5, 9, 1, 62), 0);
	for (uint64_t i = lsn; i < lsn + 2; i++)
		fakedisk_rot(rig->fd, rig->st->super->journal_at + i % rig->st->journal.ring * 4096,
			     4096);
	rig_crash(rig);
	expect_synced(rig, 0);
	expect_block(rig, 3, 20, 0);
	expect_block(rig, 7, 51, 0);
	expect_block(rig, 8, 52, 0);
	assert_non_null(strstr(store_error_text(rig->st), "1 journal block,"));
}

static void an_idle_store_seals_its_journal(void **state)
{
	struct rig *rig = *state;

	assert_int_equal(rig_write(rig, 5, 8, 1, 50), 0);
	for (unsigned i = 0; i < 2 * SEAL_KICKS; i++)
		rig_settle(rig);
	/* now damage to the data of the very last write cannot pass for a write that never was */
	fakedisk_rot(rig->fd, slot_of(rig, 8) + 5, 1);
	rig_crash(rig);
	expect_block(rig, 8, 50, XBD_F_BAD);
}

static void two_good_superblocks_are_needed(void **state)
{
	struct rig *rig = *state;

	assert_int_equal(rig_close(rig), 0);
	fakedisk_rot(rig->fd, super_offset(rig_small.disk.size, 0), 10);
	fakedisk_rot(rig->fd, super_offset(rig_small.disk.size, 3) + 4000, 1);
	assert_int_equal(rig_open(rig), 0);
	assert_int_equal(rig_close(rig), 0);
	for (unsigned i = 0; i < 3; i++)
		fakedisk_rot(rig->fd, super_offset(rig_small.disk.size, i) + 300, 1);
	assert_int_equal(rig_open(rig), -XBD_ECORRUPT);
	fakedisk_rot(rig->fd, super_offset(rig_small.disk.size, 3) + 300, 1);
	assert_int_equal(rig_open(rig), -XBD_EFORMAT);
}

static void a_disk_that_cannot_be_read_is_not_written(void **state)
{
	struct rig *rig = *state;
	uint64_t k = 1;
	int err;

	assert_int_equal(rig_close(rig), 0);
	/* from the k-th read on, until k is behind the last one */
	do {
		fakedisk_fail(rig->fd, k++, 1u << DISK_READ, -EIO, true);
		err = rig_open(rig);
		assert_true(err == 0 || err == -EIO);
	} while (err);
	assert_true(k > 8);
	fakedisk_fail(rig->fd, 0, 0, 0, false);
	expect_synced(rig, 9);
	expect_block(rig, 3, 20, 0);
}

/* --- random --- */

static uint64_t rot_trials, rot_demoted, rot_bad, rot_lost, rot_none;

static uint64_t rot_journal(struct trial *r, const struct store *st)
{
	uint64_t used = st->journal.next_lsn - 1 - st->checkpoint.lsn;
	uint64_t lsn = st->checkpoint.lsn + 1 + (used ? trial_rand(r, used) : 0);

	return st->super->journal_at + lsn % st->journal.ring * FMT_PAGE;
}

/* The page of a mapped extent may have no place; then it is the first page of the directory. */
static uint64_t rot_table(const struct store *st, uint32_t ext, uint32_t page, uint32_t copy)
{
	uint64_t offset = page_offset(st, ext, page, copy);

	if (!offset && st->super->dir.pages)
		return slot_offset(st, st->super->dir.slot[copy]);
	return offset ? offset : page_offset(st, 0, page, copy);
}

/* twin: distance to the second copy of the page, 0 = there is none. */
static uint64_t rot_place(struct trial *r, const struct store *st, uint64_t *twin)
{
	const struct fmt_super *sb = st->super;
	const struct shard *sh = shard_at(st, (uint32_t)trial_rand(r, MODEL_SHARDS));
	uint32_t i = (uint32_t)trial_rand(r, MODEL_BLOCKS);
	uint32_t block = MODEL_FIRST + i;
	uint32_t ext = sh->page.ext[block / fmt_ext_blocks(sb)];
	uint32_t page = fmt_page_of(sb, block) % FMT_EXT_PAGES;
	struct entry e;

	*twin = 0;
	switch (trial_rand(r, 5)) {
	case 0:
		return super_offset(sb->bytes, (uint32_t)trial_rand(r, 4));
	case 1:
		*twin = (uint64_t)sb->shards_max * FMT_PAGE;
		return sb->shards_at + (uint64_t)sh->index * FMT_PAGE;
	case 2:
		return rot_journal(r, st);
	case 3:
		ext -= ext != 0;
		*twin = rot_table(st, ext, page, 1) - rot_table(st, ext, page, 0);
		return rot_table(st, ext, page, 0);
	default:
		return table_find(st, sh, block, &e) && slot_is_real(e.slot)
			       ? slot_offset(st, e.slot & ~SLOT_BAD)
			       : sb->data_at;
	}
}

/*
 * A store that has opened by its space map finds lost table pages later; its daemon restarts. A
 * power cut may undo the invalidation of the map, but the third one ends its use.
 */
static int read_rotten(struct trial *r, uint32_t shard, uint32_t block, struct store_block *b)
{
	int err = rig_read(&r->rig, shard, block, b);

	for (unsigned cuts = 0; err && cuts < 3; cuts++) {
		if (!r->rig.st->unverified || r->rig.st->fail_error != -XBD_ECORRUPT)
			break;
		trial_cut(r);
		err = trial_open(r) ?: rig_read(&r->rig, shard, block, b);
	}
	return err;
}

static void check_rotten_shard(struct trial *r, uint32_t shard)
{
	const struct xbd_state *s = store_state(r->rig.st, shard);
	bool bad = false;

	if (!s) {
		trial_check(r, store_count_findings(r->rig.st, FINDING_SHARD_LOST),
			    "shard is gone");
		return;
	}
	for (uint32_t i = 0; i < MODEL_BLOCKS; i++) {
		uint32_t block = MODEL_FIRST + i;
		struct store_block b;
		struct states may;

		/* content that is not of the version told stops the test in there */
		trial_check(r, read_rotten(r, shard, block, &b) == 0, "read failed");
		s = store_state(r->rig.st, shard);
		model_now(&r->block[shard][i], &may);
		bad |= b.flags & XBD_F_BAD;
		if (s->synced && !(b.flags & XBD_F_BAD && !b.ver))
			trial_check(r, states_has(&may, b.ver), "wrong version, shard not demoted");
	}
	rot_bad += bad;
	rot_demoted += !s->synced;
	rot_none += s->synced && !bad;
}

static bool has_all_outcomes(void)
{
	return rot_demoted && rot_bad && rot_none && rot_lost;
}

static void damage_is_never_taken_for_contents(void **state)
{
	for (uint64_t seed = 1; seed <= 800 && (seed <= by_length(130, 400) || !has_all_outcomes());
	     seed++) {
		struct trial *r = trial_new(seed);
		uint64_t at, twin;

		r->crashes = r->ckpt_crashes = 0;
		trial_work(r, 50 + (unsigned)trial_rand(r, 300));
		for (unsigned i = 0; i < 2 * SEAL_KICKS; i++)
			trial_settle(r);
		at = rot_place(r, r->rig.st, &twin) + trial_rand(r, FMT_PAGE - 64);
		trial_cut(r);
		fakedisk_rot(r->rig.fd, at, 1 + trial_rand(r, 64));
		if (twin && trial_rand(r, 2))
			fakedisk_rot(r->rig.fd, at + twin, 1 + trial_rand(r, 64));
		trial_check(r, trial_open(r) == 0, "does not open");
		rot_lost += store_count_findings(r->rig.st, FINDING_SHARD_LOST);
		for (uint32_t s = 0; s < MODEL_SHARDS; s++)
			check_rotten_shard(r, s);
		trial_free(r);
		rot_trials++;
	}
	printf("%llu damaged stores; shards: %llu demoted, %llu with bad blocks, %llu lost, %llu "
	       "unharmed\n",
	       (unsigned long long)rot_trials, (unsigned long long)rot_demoted,
	       (unsigned long long)rot_bad, (unsigned long long)rot_lost,
	       (unsigned long long)rot_none);
	assert_true(has_all_outcomes());
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(a_damaged_block_is_told_and_can_be_repaired),
		T(a_late_write_clears_the_damage_of_a_cut),
		T(a_late_write_beside_damage_loses_no_history),
		T(an_unreadable_block_is_bad_and_its_neighbours_are_not),
		T(one_damaged_copy_of_a_page_costs_nothing),
		T(both_copies_of_a_table_page_make_a_learner),
		T(both_copies_of_a_shard_page_demote_that_shard_only),
		T(a_damaged_journal_makes_learners),
		T(an_idle_store_seals_its_journal),
		T(two_good_superblocks_are_needed),
		T(a_disk_that_cannot_be_read_is_not_written),
#undef T
		cmocka_unit_test(damage_is_never_taken_for_contents),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
