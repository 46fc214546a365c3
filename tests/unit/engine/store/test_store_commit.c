/* SPDX-License-Identifier: BSD-2-Clause */
/* Which writes share a journal write and a flush, and which overlap. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/store/internal.h"
#include "rig.h"

#define SHARD  1u
#define WRITES 8u

static struct rig rig;
static struct write {
	uint8_t data[XBD_OP_BLOCKS * FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	uint32_t crc[XBD_OP_BLOCKS];
	struct store_op op;
} writes[WRITES];
static unsigned started, ended;

static int set_up(void **state)
{
	struct rig_opts opts = rig_small;

	opts.disk.volatile_cache = true;
	opts.disk.order = FAKEDISK_IN_ORDER;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, SHARD, 1), 0);
	assert_int_equal(rig_write(&rig, SHARD, 1000, 1, 1), 0);
	rig_idle(&rig);
	started = ended = 0;
	return 0;
}

static int tear_down(void **state)
{
	rig_free(&rig);
	return 0;
}

static void note_end(struct store_op *op)
{
	assert_int_equal(op->res, 0);
	ended++;
}

static void start_write(uint16_t count)
{
	uint32_t block = started * XBD_OP_BLOCKS;
	struct write *w = &writes[started++];

	for (uint32_t i = 0; i < count; i++) {
		fill(w->data + i * FMT_PAGE, SHARD, block + i, 2);
		w->crc[i] = crc32c_block(SHARD, block + i, 2, w->data + i * FMT_PAGE);
	}
	w->op = (struct store_op){.kind = STORE_WRITE,
				  .count = count,
				  .shard = SHARD,
				  .block = block,
				  .ver = 2,
				  .buf = w->data,
				  .crc = w->crc,
				  .done = note_end};
	store_submit(rig.st, &w->op);
}

static void held_writes_share_one_flush(void **state)
{
	uint64_t flushes = fakedisk_stats(rig.fd)->flushes;

	while (started < WRITES) {
		assert_int_equal(ended, 0);
		start_write(XBD_OP_BLOCKS);
		store_hold_journal(rig.st, started % WRITES);
		rig_settle(&rig);
	}
	assert_int_equal(ended, WRITES);
	assert_int_equal(fakedisk_stats(rig.fd)->flushes, flushes + 1);
}

static void another_change_or_a_close_ends_the_hold(void **state)
{
	start_write(XBD_OP_BLOCKS);
	store_hold_journal(rig.st, 1);
	start_write(1);
	rig_settle(&rig);
	assert_int_equal(ended, 2);
	start_write(XBD_OP_BLOCKS);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(ended, 3);
}

static uint64_t journal_offset(uint64_t lsn)
{
	return rig.st->super->journal_at + lsn % rig.st->journal.ring * FMT_PAGE;
}

/* Starts writes in loop iterations of their own. Returns how many journal blocks were submitted. */
static uint64_t start_light_writes(unsigned count)
{
	uint64_t first = rig.st->journal.next_lsn;

	while (count--) {
		start_write(1);
		store_kick(rig.st);
	}
	return rig.st->journal.next_lsn - first;
}

static void writers_wait_for_each_other_if_flushes_are_slow(void **state)
{
	assert_int_equal(start_light_writes(4), 1);
}

static void four_writers_overlap_if_flushes_are_cheap(void **state)
{
	fakedisk_get(rig.fd)->cheap_flush = true;
	assert_int_equal(start_light_writes(WRITES), 4);
	rig_settle(&rig);
	assert_int_equal(ended, WRITES);
}

static void a_write_does_not_wait_for_later_ones(void **state)
{
	fakedisk_get(rig.fd)->cheap_flush = true;
	fakedisk_hold(rig.fd, journal_offset(rig.st->journal.next_lsn + 1), FMT_PAGE);
	start_light_writes(4);
	rig_settle(&rig);
	assert_int_equal(ended, 1);
	fakedisk_hold(rig.fd, 0, 0);
	rig_settle(&rig);
	assert_int_equal(ended, 4);
}

static bool is_demoted(void)
{
	return store_state(rig.st, SHARD)->synced != store_state(rig.st, SHARD)->prom;
}

static uint64_t read_version(unsigned write)
{
	struct store_block b;

	assert_int_equal(rig_read(&rig, SHARD, write * XBD_OP_BLOCKS, &b), 0);
	return b.ver;
}

static uint64_t gap_at;

static uint64_t drop_two_blocks(struct disk_op *op)
{
	return op->offset - gap_at < 2 * FMT_PAGE ? FAKEDISK_DROP : op->offset;
}

static void blocks_behind_a_gap_are_a_torn_tail(void **state)
{
	fakedisk_get(rig.fd)->cheap_flush = true;
	gap_at = journal_offset(rig.st->journal.next_lsn + 1);
	fakedisk_hold(rig.fd, gap_at, 2 * FMT_PAGE);
	start_light_writes(4);
	rig_settle(&rig);
	assert_int_equal(ended, 1);
	/* The power fails: the held writes never land, and the last one has. */
	fakedisk_divert(rig.fd, drop_two_blocks);
	fakedisk_hold(rig.fd, 0, 0);
	fakedisk_run(rig.fd);
	fakedisk_divert(rig.fd, NULL);
	assert_int_equal(ended, 1);
	store_free(rig.st);
	assert_int_equal(rig_open(&rig), 0);
	assert_false(is_demoted());
	assert_int_equal(read_version(0), 2);
	assert_int_equal(read_version(3), 0);
}

/* No later block calls these two durable, because they were in flight when it was made. */
static void damage_to_overlapped_blocks_is_found(void **state)
{
	fakedisk_get(rig.fd)->cheap_flush = true;
	gap_at = journal_offset(rig.st->journal.next_lsn);
	start_light_writes(4);
	rig_settle(&rig);
	assert_int_equal(ended, 4);
	fakedisk_rot(rig.fd, gap_at, 2 * FMT_PAGE);
	rig_crash(&rig);
	assert_true(is_demoted());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(held_writes_share_one_flush),
		TEST(another_change_or_a_close_ends_the_hold),
		TEST(writers_wait_for_each_other_if_flushes_are_slow),
		TEST(four_writers_overlap_if_flushes_are_cheap),
		TEST(a_write_does_not_wait_for_later_ones),
		TEST(blocks_behind_a_gap_are_a_torn_tail),
		TEST(damage_to_overlapped_blocks_is_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
