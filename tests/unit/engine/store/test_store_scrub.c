/* SPDX-License-Identifier: BSD-2-Clause */
/* Looking at a store without changing it, and reading all of it to find damage in time. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/internal.h"
#include "engine/store/scrub.h"
#include "engine/store/table/pages.h"

#define SECOND 1000000000ull
#define BLOCKS 100u

/* Blocks 0, 3, 6 ... of shard 5, and one of shard 6. */
static int setup(void **state)
{
	struct rig *rig = malloc(sizeof(*rig));

	rig_init(rig, &rig_small);
	assert_int_equal(rig_state(rig, 5, 9), 0);
	assert_int_equal(rig_state(rig, 6, 9), 0);
	for (uint32_t i = 0; i < BLOCKS; i++)
		assert_int_equal(rig_write(rig, 5, i * 3, 1, 20 + i), 0);
	assert_int_equal(rig_write(rig, 6, 7000000, 1, 20), 0);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	rig_free(*state);
	free(*state);
	return 0;
}

static uint64_t slot_of(struct rig *rig, uint32_t shard, uint32_t block)
{
	return slot_offset(rig->st, table_get(rig->st, shard_find(rig->st, shard), block).slot);
}

/* Until `passes` are done; the time goes on to whenever the scrub wants to be called. */
static uint64_t scrub(struct rig *rig, struct scrub *s, uint64_t passes)
{
	uint64_t now = 0;

	while (s->counters.passes < passes) {
		if (scrub_deadline(s) != UINT64_MAX && scrub_deadline(s) > now)
			now = scrub_deadline(s);
		scrub_tick(s, now);
		rig_settle(rig);
		assert_false(scrub_busy(s));
	}
	return now;
}

static void a_scrub_reads_all_data_at_its_rate(void **state)
{
	struct rig *rig = *state;
	struct scrub_config cfg = {
		.rate = 1u << 20, .every_ns = 100 * SECOND, .first_ns = 3 * SECOND};
	struct store_finding f;
	struct scrub s;
	uint64_t took;

	assert_int_equal(scrub_init(&s, rig->st, &cfg), 0);
	took = scrub(rig, &s, 1) - cfg.first_ns;
	assert_int_equal(s.counters.blocks, BLOCKS + 1);
	assert_int_equal(s.counters.bad, 0);
	/* 10 reads of 32 blocks and one more, and the tables of two extents: a rate of what is read
	 * at most */
	assert_true(took >= 2 * SECOND + (BLOCKS + 1) * XBD_BLOCK_SIZE * SECOND / cfg.rate &&
		    took < 4 * SECOND);
	assert_false(store_take_finding(rig->st, &f));
	fakedisk_rot(rig->fd, slot_of(rig, 5, 30) + 100, 1);
	took = scrub(rig, &s, 2);
	assert_true(took >= 103 * SECOND);
	assert_int_equal(s.counters.bad, 1);
	assert_true(store_take_finding(rig->st, &f));
	assert_int_equal(f.kind, FINDING_DATA_DAMAGED);
	assert_int_equal(f.shard, 5);
	assert_int_equal(f.at, 30);
	assert_int_equal(f.ver, 30);
	assert_int_not_equal(f.want, f.got);
	assert_false(store_take_finding(rig->st, &f));
	scrub(rig, &s, 3);
	assert_int_equal(s.counters.bad, 2);
	assert_false(store_take_finding(rig->st, &f)); /* no news */
	scrub_free(&s);
}

static void count_shard(void *ctx, uint32_t shard)
{
	((unsigned *)ctx)[shard]++;
}

static void each_pass_requests_one_comparison_per_shard(void **state)
{
	struct rig *rig = *state;
	unsigned requests[7] = {0};
	struct scrub_config cfg = {.reached = count_shard, .ctx = requests};
	struct scrub s;

	assert_int_equal(scrub_init(&s, rig->st, &cfg), 0);
	scrub(rig, &s, 2);
	assert_int_equal(requests[5], 2);
	assert_int_equal(requests[6], 2);
	scrub_free(&s);
}

static void comparisons_share_the_rate_of_the_scrub(void **state)
{
	struct rig *rig = *state;
	struct scrub_config cfg = {.rate = XBD_BLOCK_SIZE, .every_ns = 100000 * SECOND};
	struct scrub s;
	uint64_t due, now;

	assert_int_equal(scrub_init(&s, rig->st, &cfg), 0);
	scrub_tick(&s, 0);
	rig_settle(rig);
	due = scrub_deadline(&s);
	assert_int_equal(scrub_charge_listing(&s, 0, 0), SECOND);
	assert_int_equal(scrub_charge_listing(&s, 0, 5 * SECOND), 6 * SECOND);
	assert_int_equal(scrub_deadline(&s), due + 6 * SECOND);
	now = scrub(rig, &s, 1);
	assert_int_equal(scrub_charge_listing(&s, now, 0), SECOND);
	assert_int_equal(scrub_deadline(&s), cfg.every_ns);
	scrub_free(&s);
}

/* Reads of data use the other copy, or none. */
static void a_scrub_corrects_each_copy_of_the_tables(void **state)
{
	struct rig *rig = *state;
	uint64_t at = rig->st->super->table_at +
		      (shard_find(rig->st, 5)->page.ext[0] - 1ull) * FMT_EXT_BYTES;
	struct scrub_config fast = {0};
	struct store_finding f;
	struct scrub s;

	for (uint32_t copy = 0; copy < 2; copy++) {
		assert_int_equal(rig_close(rig), 0);
		assert_int_equal(rig_open(rig), 0);
		fakedisk_rot(rig->fd, at + copy * FMT_EXT_BYTES / 2 + 3 * FMT_PAGE + 100, 1);
		assert_int_equal(scrub_init(&s, rig->st, &fast), 0);
		scrub(rig, &s, 1);
		assert_true(store_take_finding(rig->st, &f));
		assert_int_equal(f.kind, FINDING_TABLE_COPY);
		assert_int_equal(f.shard, 5);
		assert_int_equal(f.at, 3 * fmt_entries(rig->st->super));
		assert_false(store_take_finding(rig->st, &f));
		scrub_free(&s);
	}
	assert_int_equal(rig_close(rig), 0);
	assert_int_equal(rig_open(rig), 0);
	assert_false(store_take_finding(rig->st, &f));
}

static void note_checked(struct table_check *c)
{
	(void)c;
}

/* A table page whose newest copy is damaged is read by the scrub and by somebody who needs it, at
 * the same time. The good copy is found, and is not the one to be written first. */
static void read_while_scrubbing(bool scrub_first)
{
	static uint8_t buf[TABLE_CHECK_PAGES * FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	struct table_check check = {.buf = buf, .done = note_checked};
	struct rig_opts opts = rig_small;
	const struct shard *sh;
	struct store_block b;
	struct rig rig;
	uint32_t ext;
	uint64_t at;

	opts.disk.order = FAKEDISK_IN_ORDER;
	rig_cache = (struct rig_cache){.pages = 4, .deltas = 64};
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 5, 9), 0);
	assert_int_equal(rig_write(&rig, 5, 0, 1, 20), 0);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	sh = shard_find(rig.st, 5);
	ext = sh->page.ext[0] - 1;
	at = rig.st->super->table_at + (uint64_t)ext * FMT_EXT_BYTES;
	fakedisk_rot(rig.fd, at + 100, 1);
	if (scrub_first)
		table_check_start(rig.st, sh, 0, 0, &check);
	table_read_ahead(rig.st, sh, 0);
	if (!scrub_first)
		table_check_start(rig.st, sh, 0, 0, &check);
	fakedisk_run(rig.fd);
	assert_false(store_has_failed(rig.st));
	assert_int_equal(rig_read(&rig, 5, 0, &b), 0);
	assert_int_equal(b.ver, 20);

	fakedisk_hold(rig.fd, at + FMT_EXT_BYTES / 2, FMT_PAGE);
	checkpoint_start(rig.st, NULL);
	fakedisk_run(rig.fd);
	fakedisk_peek(rig.fd, at, FMT_PAGE, buf);
	assert_true(page_is_copy(rig.st, ext, 0, (const struct fmt_table *)buf));
	fakedisk_hold(rig.fd, 0, 0);
	assert_int_equal(rig_close(&rig), 0);
	rig_free(&rig);
	rig_cache = (struct rig_cache){0};
}

static void a_scrub_that_ends_before_a_read_agrees_with_it(void **state)
{
	(void)state;
	read_while_scrubbing(true);
}

static void a_scrub_that_ends_during_a_second_read_agrees_with_it(void **state)
{
	(void)state;
	read_while_scrubbing(false);
}

static void damaged_blocks_are_named_in_turn(void **state)
{
	struct rig *rig = *state;
	struct scrub_config fast = {0};
	struct scrub s;
	uint32_t at = 0;
	uint64_t ver;

	assert_false(store_find_bad_block(rig->st, 5, &at, &ver));
	fakedisk_rot(rig->fd, slot_of(rig, 5, 30), 1);
	fakedisk_rot(rig->fd, slot_of(rig, 5, 240), 1);
	assert_int_equal(scrub_init(&s, rig->st, &fast), 0);
	scrub(rig, &s, 1);
	for (unsigned i = 0; i < 4; i++) {
		assert_true(store_find_bad_block(rig->st, 5, &at, &ver));
		assert_int_equal(at, i & 1 ? 240 : 30);
		assert_int_equal(ver, i & 1 ? 100 : 30);
		at++;
	}
	at = 0;
	assert_false(store_find_bad_block(rig->st, 6, &at, &ver));
	assert_int_equal(rig_repair(rig, 5, 30, 30, 30, 0, NULL), 0);
	assert_int_equal(rig_write(rig, 5, 240, 1, 500), 0);
	assert_false(store_find_bad_block(rig->st, 5, &at, &ver));
	scrub_free(&s);
}

static void look_done(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

static void looking_changes_nothing(void **state)
{
	struct rig *rig = *state;
	struct fakedisk_stats before;
	struct store_usage u;
	struct store_block b;
	struct store_info info;

	/* a crash, so that there is a journal to replay, and damage in its last block and data */
	fakedisk_rot(rig->fd, slot_of(rig, 6, 7000000) + 5, 1);
	fakedisk_rot(rig->fd,
		     rig->st->super->journal_at +
			     (rig->st->journal.next_lsn - 1) % rig->st->journal.ring * 4096,
		     1);
	fakedisk_crash(rig->fd);
	store_free(rig->st);
	rig->st = store_new(fakedisk_get(rig->fd));
	before = *fakedisk_stats(rig->fd);
	rig->err = 1;
	store_open_read_only(rig->st, look_done, rig);
	fakedisk_run(rig->fd);
	assert_int_equal(rig->err, 0);
	store_info(rig->st, &info);
	assert_int_equal(info.shards, 2);
	assert_int_equal(info.recovery.clean, 0);
	assert_true(info.recovery.journal_blocks > 0);
	store_usage(rig->st, 5, &u);
	assert_int_equal(u.data, BLOCKS);
	assert_int_equal(u.highest, 3 * BLOCKS - 2);
	assert_int_equal(rig_read(rig, 6, 7000000, &b), 0);
	assert_int_equal(b.flags, 0);
	assert_int_equal(store_count_findings(rig->st, FINDING_TAIL_REPAIRED), 1);
	assert_int_equal(store_count_findings(rig->st, FINDING_JOURNAL_REPAIRED), 1);
	assert_int_equal(rig_write(rig, 5, 0, 1, 900), -EROFS);
	rig_settle(rig);
	assert_int_equal(fakedisk_stats(rig->fd)->writes, before.writes);
	assert_int_equal(fakedisk_stats(rig->fd)->flushes, before.flushes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(a_scrub_reads_all_data_at_its_rate),
		T(each_pass_requests_one_comparison_per_shard),
		T(comparisons_share_the_rate_of_the_scrub),
		T(a_scrub_corrects_each_copy_of_the_tables),
		cmocka_unit_test(a_scrub_that_ends_before_a_read_agrees_with_it),
		cmocka_unit_test(a_scrub_that_ends_during_a_second_read_agrees_with_it),
		T(damaged_blocks_are_named_in_turn),
		T(looking_changes_nothing),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
