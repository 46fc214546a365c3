/* SPDX-License-Identifier: BSD-2-Clause */
/* What must not happen before something else is on disk: one disk op is held back, and all waits.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "order.h"
#include "engine/store/defrag.h"
#include "engine/store/internal.h"
#include "tests/guard_switch.h"

static const struct rig_opts small = {
	.disk = {.size = 16u << 20, .seed = 1},
	.format = {.uuid = {{1, 2, 3}}, .shards_max = 8, .journal_bytes = 16 * 4096, .seed = 7},
};

static int setup(void **state)
{
	struct rig *rig = malloc(sizeof(*rig));

	rig_init(rig, &small);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	assert_int_equal(rig_write(rig, 5, 0, 4, 20), 0);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	rig_free(*state);
	free(*state);
	return 0;
}

static void hold_next_slot(struct rig *rig)
{
	fakedisk_hold(rig->fd, slot_offset(rig->st, rig->st->slots.before + rig->st->slots.cursor),
		      FMT_PAGE);
}

static void release(struct rig *rig)
{
	fakedisk_hold(rig->fd, 0, 0);
	rig_settle(rig);
}

static void settle(struct rig *rig)
{
	for (unsigned i = 0; i < 4; i++)
		rig_settle(rig);
}

static void a_write_waits_for_its_data_alone(void **state)
{
	struct rig *rig = *state;
	struct job *slow, *fast;

	hold_next_slot(rig);
	slow = submit(rig, STORE_WRITE, 9, 30, 0);
	fast = submit(rig, STORE_WRITE, 10, 31, 0);
	settle(rig);
	assert_false(slow->done);
	assert_true(fast->done);
	release(rig);
	assert_true(slow->done);
	job_free(slow);
	job_free(fast);
}

/* Otherwise the slot that replay gives to the block is free, and other data overwrites it. */
static void a_repeated_write_does_not_overtake_the_first(void **state)
{
	struct rig *rig = *state;
	struct job *slow, *again;
	uint64_t slot;

	hold_next_slot(rig);
	slow = submit(rig, STORE_WRITE, 9, 30, 0);
	again = submit(rig, STORE_WRITE, 9, 30, 0);
	settle(rig);
	release(rig);
	settle(rig);
	assert_true(slow->done && again->done);
	assert_int_equal(slow->op.res | again->op.res, 0);
	slot = table_get(rig->st, shard_find(rig->st, 5), 9).slot;
	rig_crash(rig);
	assert_int_equal(table_get(rig->st, shard_find(rig->st, 5), 9).slot, slot);
	job_free(slow);
	job_free(again);
}

static void a_repair_waits_until_all_before_it_is_durable(void **state)
{
	struct rig *rig = *state;
	struct job *slow, *repair, *later;

	hold_next_slot(rig);
	slow = submit(rig, STORE_WRITE, 9, 30, 0);
	settle(rig);
	repair = submit(rig, STORE_REPAIR, 0, 3, 20);
	settle(rig);
	later = submit(rig, STORE_WRITE, 0, 10, 0);
	settle(rig);
	assert_false(repair->done || later->done);
	release(rig);
	settle(rig);
	assert_true(slow->done && repair->done && later->done);
	assert_int_equal(repair->op.res | later->op.res, 0);
	assert_int_equal(table_get(rig->st, shard_find(rig->st, 5), 0).ver, 10);
	job_free(slow);
	job_free(repair);
	job_free(later);
}

static void a_repair_waits_for_the_block_and_later_writes_wait_for_it(void **state)
{
	struct rig *rig = *state;
	struct job *slow, *repair, *later;

	hold_next_slot(rig);
	slow = submit(rig, STORE_WRITE, 0, 30, 0);
	repair = submit(rig, STORE_REPAIR, 0, 3, 30);
	later = submit(rig, STORE_WRITE, 0, 29, 0);
	settle(rig);
	assert_false(slow->done || repair->done || later->done);
	release(rig);
	settle(rig);
	assert_true(slow->done && repair->done && later->done);
	assert_int_equal(repair->op.res, 0);
	assert_int_equal(table_get(rig->st, shard_find(rig->st, 5), 0).ver, 29);
	job_free(slow);
	job_free(repair);
	job_free(later);
}

static void a_drop_waits_for_everything_in_its_shard(void **state)
{
	struct rig *rig = *state;
	struct job *slow, *drop, *later;

	hold_next_slot(rig);
	slow = submit(rig, STORE_WRITE, 0, 30, 0);
	drop = submit(rig, STORE_DROP, 0, 40, 0);
	later = submit(rig, STORE_WRITE, 7, 31, 0);
	settle(rig);
	assert_false(slow->done || drop->done || later->done);
	assert_int_equal(store_state(rig->st, 5)->prom, 9);
	release(rig);
	settle(rig);
	assert_true(slow->done && drop->done && later->done);
	assert_int_equal(store_state(rig->st, 5)->prom, 40);
	assert_int_equal(table_get(rig->st, shard_find(rig->st, 5), 0).ver, 0);
	assert_int_equal(table_get(rig->st, shard_find(rig->st, 5), 7).ver, 31);
	job_free(slow);
	job_free(drop);
	job_free(later);
}

static void the_journal_is_not_reused_before_the_superblock_is_durable(void **state)
{
	struct rig *rig = *state;
	struct job *j[64];
	unsigned done = 0;
	uint64_t ckpt = rig->st->checkpoint.lsn;
	struct store_block b;

	fakedisk_hold(rig->fd, FMT_SUPER_STEP, FMT_PAGE); /* the second copy */
	for (unsigned i = 0; i < 64; i++) {
		j[i] = submit(rig, STORE_WRITE, i, 100 + i, 0);
		rig_settle(rig);
	}
	for (unsigned i = 0; i < 64; i++)
		done += j[i]->done;
	assert_in_range(done, 8, 16);
	assert_true(rig->st->checkpoint.running);
	assert_true(rig->st->journal.next_lsn - 1 - ckpt < rig->st->journal.ring);
	fakedisk_hold(rig->fd, 0, 0);
	rig_crash(rig);
	for (unsigned i = 0; i < 64; i++) {
		assert_int_equal(rig_read(rig, 5, i, &b), 0);
		if (j[i]->done)
			assert_int_equal(b.ver, 100 + i);
		job_free(j[i]);
	}
}

/* A copy of the shard page, or of the first table page. */
static uint64_t page_at(struct rig *rig, bool table, unsigned copy)
{
	const struct fmt_super *sb = rig->st->super;
	const struct shard *sh = shard_find(rig->st, 5);

	if (table)
		return sb->table_at + (sh->page.ext[0] - 1) * (uint64_t)FMT_EXT_BYTES +
		       copy * (uint64_t)FMT_EXT_BYTES / 2;
	return sb->shards_at + (copy * sb->shards_max + sh->index) * (uint64_t)FMT_PAGE;
}

/* With a volatile cache: once a superblock says that pages have it all, both copies have it. */
static void the_superblock_waits_for_both_copies(void **state)
{
	struct rig_opts opts = small;
	struct rig *rig = *state;
	struct fmt_table t;
	struct fmt_super sb;
	uint64_t ver = 100;

	rig_free(rig);
	opts.disk.volatile_cache = true;
	rig_init(rig, &opts);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	for (unsigned seen = 0; seen < 5 && ver < 400; ver++) {
		struct fakedisk *cut;

		assert_int_equal(rig_write(rig, 5, 0, 1, ver), 0);
		do {
			cut = fakedisk_after_cut(rig->fd, FAKEDISK_CUT_NONE, ver);
			fakedisk_peek(cut, 0, FMT_PAGE, &sb);
			for (unsigned i = 0; i < 2 && sb.ckpt_lsn > 5; i++, seen++) {
				fakedisk_peek(cut, page_at(rig, true, i), FMT_PAGE, &t);
				assert_true(page_is_valid(&sb, &t, FMT_TABLE_MAGIC));
				assert_true(t.lsn >= sb.ckpt_lsn);
			}
			fakedisk_free(cut);
		} while (rig->st->checkpoint.running && fakedisk_step(rig->fd));
	}
	assert_true(ver < 400);
}

static void opening(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

/* Opens with one copy of a page damaged: the other one is left alone until that one is whole. */
static void open_with_damage(struct rig *rig, bool table, unsigned bad)
{
	static uint8_t before[FMT_PAGE], after[FMT_PAGE];
	uint64_t page[2] = {page_at(rig, table, 0), page_at(rig, table, 1)};

	/* something is in the journal, so that the page must change */
	assert_int_equal(rig_write(rig, 5, 0, 1, 20 + rig->st->journal.next_lsn), 0);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	fakedisk_crash(rig->fd);
	store_free(rig->st);
	fakedisk_rot(rig->fd, page[bad] + 100, 1);
	fakedisk_peek(rig->fd, page[!bad], FMT_PAGE, before);
	rig->st = store_new(fakedisk_get(rig->fd));
	rig->err = 1;
	store_open(rig->st, opening, rig);
	while (!rig->st->checkpoint.running)
		assert_true(fakedisk_step(rig->fd));
	fakedisk_hold(rig->fd, page[bad], FMT_PAGE);
	fakedisk_run(rig->fd);
	fakedisk_peek(rig->fd, page[!bad], FMT_PAGE, after);
	assert_int_equal(rig->err, 1);
	assert_memory_equal(before, after, FMT_PAGE);
	fakedisk_hold(rig->fd, 0, 0);
	fakedisk_run(rig->fd);
	assert_int_equal(rig->err, 0);
	fakedisk_peek(rig->fd, page[0], FMT_PAGE, before);
	fakedisk_peek(rig->fd, page[1], FMT_PAGE, after);
	assert_memory_equal(before, after, FMT_PAGE);
	assert_int_equal(store_state(rig->st, 5)->synced, 9);
}

static void recovery_does_not_touch_the_only_good_copy(void **state)
{
	struct rig *rig = *state;

	rig_crash(rig);
	for (unsigned i = 0; i < 8; i++)
		open_with_damage(rig, i & 2, i & 1);
}

/* Opens what a power cut now would leave; 0 or error, *info filled. */
static int open_cut(struct rig *rig, uint64_t seed, struct store_info *info)
{
	struct rig cut = {.fd = fakedisk_after_cut(rig->fd, FAKEDISK_CUT_ANY, seed)};
	int err = rig_open(&cut);

	if (!err)
		store_info(cut.st, info);
	store_free(cut.st);
	fakedisk_free(cut.fd);
	return err;
}

/* Power cuts at every step of checkpoints, while writes take new table extents. */
static void a_cut_in_a_checkpoint_costs_nothing(void **state)
{
	struct rig_opts opts = small;
	struct rig *rig = *state;
	struct store_info info;
	uint64_t ver = 100, seed = 0;

	rig_free(rig);
	opts.disk.volatile_cache = true;
	rig_init(rig, &opts);
	for (unsigned i = 0; i < 8; i++) { /* each start is counted before it is answered */
		assert_int_equal(open_cut(rig, ++seed, &info), 0);
		assert_int_equal(info.boot, rig->st->super->boot + 1);
	}
	assert_int_equal(rig_state(rig, 5, 9), 0);
	for (uint32_t ext = 1; ext < 4; ext++) {
		struct job *j;

		do
			assert_int_equal(rig_write(rig, 5, 0, 1, ++ver), 0);
		while (!rig->st->checkpoint.running);
		j = submit(rig, STORE_WRITE, ext * fmt_ext_blocks(rig->st->super), ++ver, 0);
		store_kick(rig->st);
		do {
			for (unsigned i = 0; i < 8; i++) {
				assert_int_equal(open_cut(rig, ++seed, &info), 0);
				assert_memory_equal(&info.uuid, &rig->st->super->uuid, 16);
			}
		} while (rig->st->checkpoint.running && fakedisk_step(rig->fd));
		rig_settle(rig);
		assert_true(j->done);
		job_free(j);
	}
}

static void a_store_that_lost_something_is_renamed_before_it_is_repaired(void **state)
{
	struct rig *rig = *state;
	struct xbd_uuid old = rig->st->super->uuid;
	struct store_info info;
	uint64_t seed = 0;

	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	for (unsigned copy = 0; copy < 2; copy++)
		fakedisk_rot(rig->fd, page_at(rig, false, copy) + 100, 1);
	fakedisk_crash(rig->fd);
	store_free(rig->st);
	rig->st = store_new(fakedisk_get(rig->fd));
	rig->err = 1;
	store_open(rig->st, opening, rig);
	do {
		assert_int_equal(open_cut(rig, ++seed, &info), 0);
		assert_memory_not_equal(&info.uuid, &old, sizeof(old));
	} while (fakedisk_step(rig->fd));
	assert_int_equal(rig->err, 0);
}

/* What is left of a block can be completed by another one with its number. Up to a ring's length of
 * them may have been under way. */
static void the_numbers_of_torn_journal_blocks_are_not_used_again(void **state)
{
	struct rig *rig = *state;

	for (int used = 0; used < 2; used++) {
		uint64_t last;

		if (used)
			assert_int_equal(rig_state(rig, 0, 7), 0);
		last = rig->st->journal.written;
		fakedisk_crash(rig->fd);
		store_free(rig->st);
		assert_int_equal(rig_open(rig), 0);
		assert_true(rig->st->journal.next_lsn >= last + rig->st->super->journal_blocks);
	}
}

static void a_format_cut_short_leaves_no_store(void **state)
{
	struct store_format_args args = {.uuid = {{9}}, .shards_max = 8, .seed = 8};
	struct rig *rig = *state;
	struct store_info info;
	uint64_t seed = 0, none = 0;

	assert_int_equal(rig_close(rig), 0);
	rig->st = store_new(fakedisk_get(rig->fd));
	rig->err = 1;
	store_format(rig->st, &args, opening, rig);
	do {
		int err = open_cut(rig, ++seed, &info);

		/* the old one, none, the new one */
		if (err)
			none++;
		else
			assert_int_equal(info.shards, none ? 0 : 1);
		assert_true(!err || err == -XBD_EFORMAT || err == -XBD_ECORRUPT);
	} while (fakedisk_step(rig->fd));
	assert_int_equal(rig->err, 0);
	assert_true(none > 2);
	store_free(rig->st);
	assert_int_equal(rig_open(rig), 0);
	assert_int_equal(rig->st->super->uuid.b[0], 9);
}

static void a_block_written_while_it_is_being_moved_keeps_what_was_written(void **state)
{
	struct rig *rig = *state;
	struct store_block b;
	struct defrag d;

	for (uint32_t i = CHUNK_BLOCKS; i-- > 0;)
		assert_int_equal(rig_write(rig, 5, i, 1, 30), 0);
	assert_int_equal(defrag_init(&d, rig->st, 1), 0);
	scatter_note_read(&rig->st->scatter, 5, 0, CHUNK_BLOCKS, CHUNK_BLOCKS);
	defrag_tick(&d, 0);
	rig_settle(rig);
	assert_true(d.is_read);
	assert_int_equal(rig_write(rig, 5, 7, 1, 31), 0);
	defrag_tick(&d, 0);
	rig_settle(rig);
	assert_int_equal(rig->st->counters.blocks_moved, CHUNK_BLOCKS - 1);
	rig_crash(rig);
	assert_int_equal(rig_read(rig, 5, 7, &b), 0);
	assert_int_equal(b.ver, 31);
	defrag_free(&d);
}

/* argv[1]: a rule of engine/store/rules.h to switch off, where that is built in. */
int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(a_write_waits_for_its_data_alone),
		T(a_repeated_write_does_not_overtake_the_first),
		T(a_repair_waits_until_all_before_it_is_durable),
		T(a_repair_waits_for_the_block_and_later_writes_wait_for_it),
		T(a_block_written_while_it_is_being_moved_keeps_what_was_written),
		T(a_drop_waits_for_everything_in_its_shard),
		T(the_journal_is_not_reused_before_the_superblock_is_durable),
		T(the_superblock_waits_for_both_copies),
		T(recovery_does_not_touch_the_only_good_copy),
		T(a_cut_in_a_checkpoint_costs_nothing),
		T(a_mapped_extent_waits_for_the_new_format_number),
		T(slots_of_a_packed_page_wait_for_the_superblock),
		T(a_page_packed_during_a_write_keeps_its_reservation),
		T(recovery_flushes_what_a_killed_daemon_wrote),
		T(a_store_that_lost_something_is_renamed_before_it_is_repaired),
		T(the_numbers_of_torn_journal_blocks_are_not_used_again),
		T(a_format_cut_short_leaves_no_store),
#undef T
	};

#ifdef XBD_SWITCH_GUARDS
	guard_switch_off_only(argv[1]);
#endif
	return cmocka_run_group_tests(tests, NULL, NULL);
}
