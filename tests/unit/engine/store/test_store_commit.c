/* SPDX-License-Identifier: BSD-2-Clause */
/* Which writes share a journal write and a flush. */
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(held_writes_share_one_flush),
		TEST(another_change_or_a_close_ends_the_hold),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
