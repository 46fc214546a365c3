/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * While a checkpoint runs, changes keep to its pace: none waits until it has ended. And memory that
 * was given back is used before memory that never was.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/table/pages.h"

#define PAGES	64u
#define WRITERS 8u
#define ROUNDS	6000u /* writes */

struct writer {
	alignas(XBD_BLOCK_SIZE) uint8_t data[XBD_BLOCK_SIZE];
	struct store_op op;
	uint32_t crc;
	bool busy;
	uint64_t began; /* in disk operations */
};

static void ended(struct store_op *op)
{
	struct writer *w = op->owner;

	assert_int_equal(op->res, 0);
	w->busy = false;
}

static void submit(struct rig *rig, struct writer *w, uint64_t *rng, uint64_t ver)
{
	uint32_t block = (uint32_t)(fakedisk_rand(rng) % PAGES) * fmt_entries(rig->st->super) +
			 (uint32_t)(fakedisk_rand(rng) % 4);

	w->crc = crc32c_block(5, block, ver, w->data);
	w->began = fakedisk_stats(rig->fd)->ops;
	w->busy = true;
	w->op = (struct store_op){.kind = STORE_WRITE,
				  .shard = 5,
				  .block = block,
				  .count = 1,
				  .ver = ver,
				  .buf = w->data,
				  .crc = &w->crc,
				  .done = ended,
				  .owner = w};
	store_submit(rig->st, &w->op);
}

/* The longest that a write took, in disk operations that ended meanwhile. */
static uint64_t find_longest(struct rig *rig)
{
	static struct writer w[WRITERS];
	uint64_t longest = 0, rng = 1, n = 0;

	while (n < ROUNDS) {
		for (unsigned i = 0; i < WRITERS; i++) {
			uint64_t took = fakedisk_stats(rig->fd)->ops - w[i].began;

			if (!w[i].busy)
				submit(rig, &w[i], &rng, 100 + ++n);
			else if (took > longest)
				longest = took;
		}
		store_kick(rig->st);
		fakedisk_step(rig->fd);
	}
	rig_settle(rig);
	return longest;
}

static void no_write_waits_for_a_whole_checkpoint(void **state)
{
	struct rig_opts o = rig_small;
	struct store_counters c;
	struct rig rig;
	uint64_t longest;

	o.disk.order = FAKEDISK_IN_ORDER;
	rig_cache = (struct rig_cache){.pages = 8, .deltas = 10000};
	rig_init(&rig, &o);
	assert_int_equal(rig_state(&rig, 5, 9), 0);
	longest = find_longest(&rig);
	store_counters(rig.st, &c);
	print_message("%llu checkpoints; the longest write took %llu disk operations\n",
		      (unsigned long long)c.checkpoints, (unsigned long long)longest);
	assert_true(c.checkpoints > 5);
	/* a checkpoint takes three for each of the pages */
	assert_in_range(longest, 1, PAGES);
	rig_free(&rig);
	rig_cache = (struct rig_cache){0};
}

static void released_memory_is_used_again_first(void **state)
{
	struct rig rig;
	uint32_t used;

	rig_init(&rig, &rig_small);
	for (uint32_t shard = 1; shard < 8; shard++) {
		assert_int_equal(rig_state(&rig, shard, 9), 0);
		for (uint32_t i = 0; i < 20; i++)
			assert_int_equal(
				rig_write(&rig, shard, i * fmt_entries(rig.st->super), 1, 100), 0);
		if (shard == 1)
			used = rig.st->tables->frames_used;
		assert_int_equal(rig_drop(&rig, shard, 10), 0);
		for (unsigned i = 0; i < 1000 && store_wants_kicks(rig.st); i++)
			rig_settle(&rig);
	}
	assert_int_equal(rig.st->tables->frames_used, used);
	rig_free(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_write_waits_for_a_whole_checkpoint),
		cmocka_unit_test(released_memory_is_used_again_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
