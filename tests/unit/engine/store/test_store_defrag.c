/* SPDX-License-Identifier: BSD-2-Clause */
/* Blocks that small writes have scattered are put in order again. Power cuts meanwhile: trial.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/defrag.h"
#include "engine/store/internal.h"
#include "engine/store/scrub.h"

#define SECOND 1000000000ull
#define SHARD  5u
#define RATE   (1u << 20)

struct world {
	struct rig rig;
	struct defrag defrag;
	uint32_t blocks; /* with data, from 0 on */
	uint64_t ver[4096], now_ns;
};

/* A store of which `percent` are in use, each block overwritten three times on average. */
static struct world *scatter_store(uint32_t percent)
{
	struct world *w = calloc(1, sizeof(*w));
	uint64_t rng = 1, ver = 20;

	rig_init(&w->rig, &rig_small);
	fakedisk_get(w->rig.fd)->rotational = 1; /* flash: test_store_background.c */
	assert_int_equal(rig_state(&w->rig, SHARD, 9), 0);
	w->blocks = (uint32_t)w->rig.st->slots.count * percent / 100 / CHUNK_BLOCKS * CHUNK_BLOCKS;
	assert_in_range(w->blocks, 8 * CHUNK_BLOCKS, sizeof(w->ver) / sizeof(w->ver[0]));
	for (uint32_t i = 0; i < 4 * w->blocks; i++) {
		uint32_t block = i < w->blocks ? i : (uint32_t)(fakedisk_rand(&rng) % w->blocks);

		w->ver[block] = ver += 4;
		assert_int_equal(rig_write(&w->rig, SHARD, block, 1, ver), 0);
	}
	assert_int_equal(defrag_init(&w->defrag, w->rig.st, RATE), 0);
	return w;
}

static void free_world(struct world *w)
{
	rig_free(&w->rig);
	defrag_free(&w->defrag);
	free(w);
}

/* Reads all in pieces of `count` blocks, and checks it. Returns the reads of the disk. */
static uint64_t read_all(struct world *w, uint16_t count)
{
	static uint8_t buf[CHUNK_BLOCKS * XBD_BLOCK_SIZE] __attribute__((aligned(4096)));
	uint64_t before = w->rig.st->counters.disk_reads;
	struct store_block b[CHUNK_BLOCKS];

	for (uint32_t at = 0; at < w->blocks; at += count) {
		struct store_op op = {.kind = STORE_READ,
				      .shard = SHARD,
				      .block = at,
				      .count = count,
				      .buf = buf,
				      .blocks = b};

		assert_int_equal(rig_do(&w->rig, &op), 0);
		for (uint32_t i = 0; i < count; i++) {
			assert_int_equal(b[i].ver, w->ver[at + i]);
			assert_true(
				b[i].flags == XBD_F_BAD ||
				filled(buf + (size_t)i * XBD_BLOCK_SIZE, SHARD, at + i, b[i].ver));
		}
	}
	return w->rig.st->counters.disk_reads - before;
}

/* Until there is nothing to do; returns how many blocks were moved. */
static uint64_t defrag_all(struct world *w)
{
	uint64_t before = w->rig.st->counters.blocks_moved, at;

	while ((at = defrag_deadline(&w->defrag)) != UINT64_MAX) {
		w->now_ns = at > w->now_ns ? at : w->now_ns;
		defrag_tick(&w->defrag, w->now_ns);
		rig_settle(&w->rig);
		assert_int_equal(w->defrag.busy, 0);
	}
	return w->rig.st->counters.blocks_moved - before;
}

static void what_large_reads_meet_is_put_in_order_at_the_rate(void **state)
{
	struct world *w = scatter_store(40);
	uint32_t chunks = w->blocks / CHUNK_BLOCKS;

	assert_true(read_all(w, CHUNK_BLOCKS) > 25 * chunks);
	assert_int_equal(defrag_all(w), w->blocks);
	assert_int_equal(w->now_ns, (chunks - 1ull) * CHUNK_BLOCKS * FMT_PAGE * SECOND / RATE);
	assert_int_equal(w->rig.st->counters.repairs, 0);
	assert_true(read_all(w, CHUNK_BLOCKS) <= CHUNK_RUNS_MAX * chunks);
	rig_crash(&w->rig);
	assert_true(read_all(w, CHUNK_BLOCKS) <= CHUNK_RUNS_MAX * chunks);
	free_world(w);
}

static void a_fuller_store_takes_several_rounds_and_then_rests(void **state)
{
	struct world *w = scatter_store(70);
	uint64_t moved, all = 0, reads;

	do {
		reads = read_all(w, CHUNK_BLOCKS);
		all += moved = defrag_all(w);
		assert_true(all <= 4 * w->blocks);
	} while (moved);
	assert_true(reads <= CHUNK_RUNS_MAX * w->blocks / CHUNK_BLOCKS);
	free_world(w);
}

static void small_reads_and_a_rate_of_nothing_move_nothing(void **state)
{
	struct world *w = scatter_store(40);

	read_all(w, CHUNK_BLOCKS / 4);
	assert_int_equal(defrag_all(w), 0);
	read_all(w, CHUNK_BLOCKS);
	w->defrag.rate = 0;
	assert_int_equal(defrag_all(w), 0);
	free_world(w);
}

static void the_scrub_finds_what_no_client_reads(void **state)
{
	struct world *w = scatter_store(40);
	struct scrub s;

	assert_int_equal(scrub_init(&s, w->rig.st, &(struct scrub_config){0}), 0);
	while (!s.counters.passes) {
		scrub_tick(&s, 0);
		rig_settle(&w->rig);
	}
	assert_int_equal(defrag_all(w), w->blocks);
	scrub_free(&s);
	free_world(w);
}

static void a_damaged_block_stays_damaged_and_the_others_move(void **state)
{
	struct world *w = scatter_store(40);
	struct store *st = w->rig.st;
	struct store_block b;

	read_all(w, CHUNK_BLOCKS);
	fakedisk_rot(w->rig.fd, slot_offset(st, table_get(st, shard_find(st, SHARD), 9).slot),
		     3000);
	assert_int_equal(defrag_all(w), w->blocks - 1);
	assert_int_equal(rig_read(&w->rig, SHARD, 9, &b), 0);
	assert_int_equal(b.flags, XBD_F_BAD);
	free_world(w);
}

static void the_spare_slots_are_left_to_clients(void **state)
{
	struct world *w = scatter_store(40);

	for (uint32_t at = 10000; !rig_write(&w->rig, SHARD, at, 1, 24); at++)
		;
	read_all(w, CHUNK_BLOCKS);
	assert_int_equal(defrag_all(w), 0);
	free_world(w);
}

static void a_shard_that_is_dropped_meanwhile_stays_empty(void **state)
{
	struct world *w = scatter_store(40);

	read_all(w, CHUNK_BLOCKS);
	defrag_tick(&w->defrag, 0);
	rig_settle(&w->rig);
	assert_int_equal(rig_drop(&w->rig, SHARD, 10), 0);
	assert_int_equal(defrag_all(w), 0);
	free_world(w);
}

/* A client that writes right after a chunk's moves were submitted waits for none of them. */
static void all_moves_of_a_chunk_start_with_one_kick(void **state)
{
	struct world *w = scatter_store(40);

	read_all(w, CHUNK_BLOCKS);
	defrag_tick(&w->defrag, 0);
	rig_settle(&w->rig);
	defrag_tick(&w->defrag, 0);
	store_kick(w->rig.st);
	assert_int_equal(w->rig.st->commit.logged, CHUNK_BLOCKS);
	rig_settle(&w->rig);
	free_world(w);
}

static void notes_are_joined_and_bounded(void **state)
{
	struct scatter s = {0};
	uint32_t shard, block, n = 0;

	for (uint32_t chunk = 0; chunk < 3000; chunk += 3) /* as one of three replicas sees it */
		scatter_note_read(&s, 1, chunk * CHUNK_BLOCKS, CHUNK_BLOCKS, 20);
	assert_int_equal(s.count, 1);
	for (uint32_t i = 0; i < 2 * SCATTER_RANGES; i++)
		scatter_note_read(&s, 2 + i, 0, CHUNK_BLOCKS, 20);
	for (; scatter_take_chunk(&s, &shard, &block) && shard == 1; n++)
		assert_int_equal(block, n * CHUNK_BLOCKS);
	assert_int_equal(n, 2998);
	assert_int_equal(s.count, SCATTER_RANGES - 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_large_reads_meet_is_put_in_order_at_the_rate),
		cmocka_unit_test(a_fuller_store_takes_several_rounds_and_then_rests),
		cmocka_unit_test(small_reads_and_a_rate_of_nothing_move_nothing),
		cmocka_unit_test(the_scrub_finds_what_no_client_reads),
		cmocka_unit_test(a_damaged_block_stays_damaged_and_the_others_move),
		cmocka_unit_test(the_spare_slots_are_left_to_clients),
		cmocka_unit_test(a_shard_that_is_dropped_meanwhile_stays_empty),
		cmocka_unit_test(all_moves_of_a_chunk_start_with_one_kick),
		cmocka_unit_test(notes_are_joined_and_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
