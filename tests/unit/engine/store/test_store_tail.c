/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The end of the journal, which no later block has proved durable: one damaged sector of it, or of
 * the data that it names, must not cost an acknowledged write.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/core/torn.h"
#include "engine/store/internal.h"
#include "tests/by_length.h"
#include "trial.h"

#define GROUP 32u

struct group {
	struct rig rig;
	struct store_op op[GROUP];
	uint8_t *buf[GROUP];
	uint32_t crc[GROUP];
	unsigned done;
};

static int setup(void **state)
{
	struct group *g = calloc(1, sizeof(*g));

	rig_init(&g->rig, &rig_small);
	assert_int_equal(rig_state(&g->rig, 5, 9), 0);
	for (unsigned i = 0; i < GROUP; i++)
		g->buf[i] = aligned_alloc(4096, XBD_BLOCK_SIZE);
	*state = g;
	return 0;
}

static int teardown(void **state)
{
	struct group *g = *state;

	for (unsigned i = 0; i < GROUP; i++)
		free(g->buf[i]);
	rig_free(&g->rig);
	free(g);
	return 0;
}

static void op_done(struct store_op *op)
{
	assert_int_equal(op->res, 0);
	(*(unsigned *)op->owner)++;
}

/* `n` writes of single blocks, all in one journal block. */
static void write_group(struct group *g, unsigned n, uint64_t ver)
{
	uint64_t lsn = g->rig.st->journal.next_lsn;

	g->done = 0;
	for (unsigned i = 0; i < n; i++) {
		fill(g->buf[i], 5, i * 3, ver);
		g->crc[i] = crc32c_block(5, i * 3, ver, g->buf[i]);
		g->op[i] = (struct store_op){.kind = STORE_WRITE,
					     .shard = 5,
					     .block = i * 3,
					     .count = 1,
					     .ver = ver,
					     .buf = g->buf[i],
					     .crc = &g->crc[i],
					     .done = op_done,
					     .owner = &g->done};
		store_submit(g->rig.st, &g->op[i]);
	}
	while (g->done < n) { /* with a write cache, the next kick flushes */
		store_kick(g->rig.st);
		assert_true(fakedisk_inflight(g->rig.fd));
		fakedisk_run(g->rig.fd);
	}
	assert_int_equal(g->rig.st->journal.next_lsn, lsn + 1);
}

static void expect_group(struct group *g, unsigned n, uint64_t ver)
{
	assert_int_equal(store_state(g->rig.st, 5)->synced, 9);
	for (unsigned i = 0; i < n; i++) {
		struct store_block b;

		assert_int_equal(rig_read(&g->rig, 5, i * 3, &b), 0);
		assert_int_equal(b.ver, ver);
		assert_int_equal(b.flags, 0);
	}
}

static uint64_t last_journal_block(const struct rig *rig)
{
	return rig->st->super->journal_at +
	       (rig->st->journal.next_lsn - 1) % rig->st->journal.ring * FMT_PAGE;
}

static void any_sector_of_the_last_journal_block_may_rot(void **state)
{
	struct group *g = *state;
	uint64_t ver = 20;

	for (unsigned n = 1; n <= GROUP; n += 31) {
		for (unsigned sector = 0; sector < 8; sector++) {
			write_group(g, n, ++ver);
			fakedisk_rot(g->rig.fd, last_journal_block(&g->rig) + sector * 512, 512);
			rig_crash(&g->rig);
			expect_group(g, n, ver);
		}
	}
}

static void damage_of_two_sectors_there_is_seen_as_torn(void **state)
{
	struct group *g = *state;

	write_group(g, 1, 20);
	write_group(g, 1, 21);
	fakedisk_rot(g->rig.fd, last_journal_block(&g->rig) + 500, 20);
	rig_crash(&g->rig);
	expect_group(g, 1, 20);
}

static uint64_t slot_of(struct rig *rig, uint32_t block)
{
	return slot_offset(rig->st, table_get(rig->st, shard_find(rig->st, 5), block).slot);
}

/* Up to 5 writes in a journal block: a whole sector of their data; more: a piece of 64 bytes. */
static void data_of_the_last_group_may_rot(void **state)
{
	struct group *g = *state;
	uint64_t ver = 20;

	for (unsigned n = 1; n <= GROUP; n += n < 5 ? 1 : 27) {
		unsigned piece = n <= 5 ? 512 : 64;

		for (unsigned i = 0; i < XBD_BLOCK_SIZE / piece; i++) {
			write_group(g, n, ++ver);
			for (unsigned k = 0; k < n; k++)
				fakedisk_rot(g->rig.fd,
					     slot_of(&g->rig, k * 3) + (i + k) * piece % 4096,
					     piece);
			rig_crash(&g->rig);
			expect_group(g, n, ver);
		}
	}
}

static void a_dropped_write_stays_noted_across_crashes(void **state)
{
	struct group *g = *state;

	for (uint32_t epoch = 1; epoch <= 2 * TORN_EPOCHS; epoch++) {
		rig_cache.spacemap = epoch > TORN_EPOCHS;
		rig_crash(&g->rig);
		write_group(g, 4, XBD_VER(epoch, 7));
		fakedisk_rot(g->rig.fd, slot_of(&g->rig, 3), XBD_BLOCK_SIZE);
		fakedisk_rot(g->rig.fd, slot_of(&g->rig, 6), XBD_BLOCK_SIZE);
		for (uint32_t age = 0; age < TORN_EPOCHS && age < epoch; age++) {
			struct torn_note t;

			rig_crash(&g->rig);
			t = torn_find(store_state(g->rig.st, 5), epoch - age);
			assert_int_equal(t.version, XBD_VER(epoch - age, 7));
			assert_int_equal(t.first, 3);
			assert_int_equal(t.last, 6);
		}
	}
	rig_cache.spacemap = false;
}

static void a_large_write_is_guarded_too(void **state)
{
	struct group *g = *state;

	for (unsigned i = 0; i < XBD_OP_BLOCKS; i++) {
		struct store_block b;

		assert_int_equal(rig_write(&g->rig, 5, 0, XBD_OP_BLOCKS, 50 + i), 0);
		for (unsigned k = 0; k < XBD_OP_BLOCKS; k++)
			fakedisk_rot(g->rig.fd, slot_of(&g->rig, k) + (i + k) % 64 * 64, 64);
		rig_crash(&g->rig);
		for (unsigned k = 0; k < XBD_OP_BLOCKS; k++) {
			assert_int_equal(rig_read(&g->rig, 5, k, &b), 0);
			assert_int_equal(b.ver, 50 + i);
			assert_int_equal(b.flags, 0);
		}
	}
}

static void a_reused_slot_is_not_corrected_back(void **state)
{
	struct group *g = *state;

	/* the same content but for a word, version after version, in slots that are used again */
	for (uint64_t ver = 20; ver < 60; ver++) {
		struct store_op *op = &g->op[0];
		struct store_block b;

		fill(g->buf[0], 5, 0, 1);
		g->buf[0][700] = (uint8_t)ver;
		g->crc[0] = crc32c_block(5, 0, ver, g->buf[0]);
		*op = (struct store_op){.kind = STORE_WRITE,
					.shard = 5,
					.count = 1,
					.ver = ver,
					.buf = g->buf[0],
					.crc = g->crc};
		g->rig.st->slots.cursor = 1; /* the lowest free one */
		assert_int_equal(rig_do(&g->rig, op), 0);
		if (ver % 4)
			continue;
		rig_crash(&g->rig);
		*op = (struct store_op){
			.kind = STORE_READ, .shard = 5, .count = 1, .buf = g->buf[0], .blocks = &b};
		assert_int_equal(rig_do(&g->rig, op), 0);
		assert_int_equal(b.ver, ver);
		assert_int_equal(b.flags, 0);
		assert_int_equal(g->buf[0][700], ver);
	}
}

/* --- random --- */

static uint64_t damage_place(struct trial *r)
{
	struct store *st = r->rig.st;
	const struct shard *sh = shard_at(st, (uint32_t)trial_rand(r, MODEL_SHARDS));
	uint32_t block = MODEL_FIRST + (uint32_t)trial_rand(r, MODEL_BLOCKS);
	struct entry e;

	if (trial_rand(r, 2) && table_find(st, sh, block, &e) && slot_is_real(e.slot))
		return slot_offset(st, e.slot & ~SLOT_BAD) + trial_rand(r, FMT_PAGE);
	return last_journal_block(&r->rig) + trial_rand(r, FMT_PAGE);
}

/* Anything acknowledged, then one byte changes at the end of the journal or in data. */
static void one_damaged_byte_never_costs_a_version(void **state)
{
	unsigned n = 0, bad = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= by_length(600, 2000); seed++, n++) {
		struct trial *r = trial_new(seed);
		uint64_t at;

		r->crashes = r->ckpt_crashes = 0;
		trial_work(r, 20 + (unsigned)trial_rand(r, 200));
		trial_settle(r);
		at = damage_place(r);
		trial_cut(r);
		fakedisk_rot(r->rig.fd, at, 1);
		trial_check(r, trial_open(r) == 0, "does not open");
		for (uint32_t s = 0; s < MODEL_SHARDS; s++) {
			for (uint32_t i = 0; i < MODEL_BLOCKS; i++) {
				struct store_block b;
				struct states may;

				trial_check(r, !rig_read(&r->rig, s, MODEL_FIRST + i, &b),
					    "read failed");
				model_now(&r->block[s][i], &may);
				trial_check(r, states_has(&may, b.ver), "a version is lost");
				bad += (b.flags & XBD_F_BAD) != 0;
			}
			trial_check(r, store_state(r->rig.st, s)->synced, "demoted");
		}
		trial_free(r);
	}
	printf("%u damaged stores, %u blocks known to be bad, no version lost\n", n, bad);
	assert_true(n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(any_sector_of_the_last_journal_block_may_rot),
		T(damage_of_two_sectors_there_is_seen_as_torn),
		T(data_of_the_last_group_may_rot),
		T(a_dropped_write_stays_noted_across_crashes),
		T(a_large_write_is_guarded_too),
		T(a_reused_slot_is_not_corrected_back),
#undef T
		cmocka_unit_test(one_damaged_byte_never_costs_a_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
