/* SPDX-License-Identifier: BSD-2-Clause */
/* Resync from node to node: the replica as the source of a COPY, and as the target of its REPAIRs.
 */
#include <string.h>

#include "rig.h"

#define TARGET 0x33u
#define SOURCE 0x44u
#define FIRST  64u /* the first block of the region */
#define HELD   XBD_VER(5, 1)

static struct xbd_copy order;

/* ALICE owns the shard in epoch 5, and has written eight blocks. */
static int setup(void **state)
{
	struct xbd_send s = rig_write(HELD, FIRST, 8);
	struct rig *g;

	rig_setup(state);
	g = *state;
	rig_own(g, ALICE, 5, true);
	rig_send(g, ALICE, &s);
	fake_end_all(g->st);
	rig_flush(g);
	rig_sent(g, XBD_T_ACK, ALICE);
	return 0;
}

static struct xbd_send make_copy(struct rig *g, uint64_t blocks)
{
	struct xbd_send s = rig_ask(g, XBD_T_COPY, 5);

	order = (struct xbd_copy){.target = {.port = TARGET, .slot = 2}};
	s.block = FIRST;
	s.commit = blocks;
	s.count = (uint16_t)__builtin_popcountll(blocks);
	for (unsigned i = 0; i < s.count; i++)
		order.block[i] = (struct xbd_copy_block){HELD, XBD_VER(3, 100 + i)};
	s.body = &order;
	s.body_len = XBD_COPY_LEN(s.count);
	return s;
}

static void expect_repair(struct rig *g, const struct xbd_send *copy, uint32_t block, unsigned rank,
			  uint8_t flags)
{
	const struct sent *a = rig_sent(g, XBD_T_REPAIR, TARGET);
	uint8_t data[XBD_BLOCK_SIZE];

	rig_content(data, HELD, block);
	assert_int_equal(a->s.block, block);
	assert_int_equal(a->s.sender, 2);
	assert_int_equal(a->s.flags, XBD_F_COPIED | flags);
	assert_true(a->s.ver == copy->ver && a->s.commit == HELD);
	assert_true(a->s.ver2 == XBD_VER(3, 100 + rank));
	assert_int_equal(a->crc[0], rig_block(g, block)->crc);
	assert_memory_equal(a->body, data, sizeof(data));
}

static void the_source_sends_the_named_blocks_and_nothing_to_the_owner(void **state)
{
	struct rig *g = *state;
	struct xbd_send s = make_copy(g, 0x27);

	rig_send(g, ALICE, &s);
	rig_send(g, ALICE, &s); /* a retransmission costs no second read */
	assert_int_equal(g->st->nops, 2);
	fake_end_all(g->st);
	rig_flush(g);
	expect_repair(g, &s, FIRST, 0, XBD_F_MORE);
	expect_repair(g, &s, FIRST + 1, 1, XBD_F_MORE);
	expect_repair(g, &s, FIRST + 2, 2, 0);
	expect_repair(g, &s, FIRST + 5, 3, 0);
	rig_silent(g);
	assert_int_equal(rig_counters(g).repairs_sent, 4);
}

static void damaged_and_changed_blocks_are_reported_to_the_owner_not_sent(void **state)
{
	struct rig *g = *state;
	struct xbd_send s = make_copy(g, 0x0e);
	const struct sent *a;

	g->st->block[SHARD][FIRST + 1].flags = XBD_F_BAD;
	order.block[2].ver = XBD_VER(4, 7);
	rig_send(g, BOB, &s); /* from any address */
	fake_end_all(g->st);
	rig_flush(g);
	a = rig_sent(g, XBD_T_COPY_R, ALICE);
	assert_true(a->s.flags == XBD_F_BAD && a->s.block == FIRST && a->s.commit == 0x02);
	a = rig_sent(g, XBD_T_COPY_R, ALICE);
	assert_true(a->s.status == XBD_S_CONFLICT && a->s.commit == 0x08);
	expect_repair(g, &s, FIRST + 2, 1, 0);
	rig_silent(g);
}

static void expect_refusal(struct rig *g, const struct xbd_send *s, int res, uint8_t status)
{
	rig_send(g, ALICE, s);
	if (g->st->nops)
		fake_end(g->st, res);
	rig_flush(g);
	assert_int_equal(rig_sent(g, XBD_T_COPY_R, ALICE)->s.status, status);
	rig_silent(g);
}

static void a_copy_that_cannot_be_done_is_refused(void **state)
{
	struct rig *g = *state;
	struct xbd_send s = make_copy(g, 0x03);

	expect_refusal(g, &s, -EIO, XBD_S_IO);
	s.commit = 0x07; /* more blocks than the body has */
	expect_refusal(g, &s, 0, XBD_S_INVALID);
	s = make_copy(g, 0x03);
	order.target.slot = XBD_SLOT_NONE; /* every replica would take those REPAIRs */
	expect_refusal(g, &s, 0, XBD_S_INVALID);
	s = make_copy(g, 0x03);
	order.target.port = 0;
	expect_refusal(g, &s, 0, XBD_S_INVALID);
}

static void send_repair(struct rig *g, uint32_t block, uint64_t expect, uint8_t flags)
{
	struct xbd_send s = rig_repair(g, 5, block, expect, XBD_VER(4, 9));

	s.ver = XBD_VER(5, 1000);
	s.flags = XBD_F_COPIED | flags;
	rig_send(g, SOURCE, &s);
}

static void a_run_gets_one_reply_when_all_of_it_is_durable(void **state)
{
	struct rig *g = *state;
	const struct sent *a;

	send_repair(g, FIRST + 10, 0, XBD_F_MORE);
	rig_pass(g, MS);
	fake_end_all(g->st);
	send_repair(g, FIRST + 11, 0, XBD_F_MORE);
	send_repair(g, FIRST + 13, 0, 0);
	fake_end(g->st, 0);
	rig_flush(g);
	rig_silent(g);
	fake_end(g->st, 0);
	rig_flush(g);
	a = rig_sent(g, XBD_T_REPAIRED, ALICE);
	assert_true(a->s.status == XBD_S_OK && a->s.ver == XBD_VER(5, 1000));
	assert_true(a->s.block == FIRST && a->s.commit == 0xbull << 10);
	assert_int_equal(a->s.count, 1000);
	rig_silent(g);
}

static void a_reply_names_only_what_is_durable_and_does_not_wait_for_a_lost_end(void **state)
{
	struct rig *g = *state;
	const struct sent *a;

	send_repair(g, FIRST, 0, XBD_F_MORE); /* it has another version */
	send_repair(g, FIRST + 10, 0, XBD_F_MORE);
	send_repair(g, FIRST + 12, 0, XBD_F_MORE);
	fake_end(g->st, 0);
	a = rig_sent(g, XBD_T_REPAIRED, ALICE);
	assert_true(a->s.status == XBD_S_CONFLICT && a->s.ver2 == HELD && !a->s.commit);
	fake_end(g->st, 0);
	rig_pass(g, 5 * MS);
	assert_true(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.commit == 1ull << 10);
	fake_end(g->st, -ENOSPC);
	assert_int_equal(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.status, XBD_S_NOSPACE);
	rig_flush(g);
	rig_silent(g);
}

static void send_range(struct rig *g, uint32_t block, uint16_t count, uint64_t limit)
{
	struct xbd_send s = rig_ask(g, XBD_T_REPAIR, 5);

	s.flags = XBD_F_ZERO | XBD_F_TRIM;
	s.block = block;
	s.count = count;
	s.ver2 = limit;
	s.commit = XBD_VER(5, 9);
	rig_send(g, ALICE, &s);
	while (g->st->nops)
		fake_end(g->st, 0);
	rig_flush(g);
}

static void a_range_of_unwritten_blocks_is_trimmed_with_one_reply(void **state)
{
	struct rig *g = *state;

	send_range(g, FIRST + 32, 32, 0);
	assert_true(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.commit == UINT64_MAX << 32);
	rig_silent(g);
	for (uint32_t i = 32; i < 64; i++)
		assert_true(rig_block(g, FIRST + i)->ver == XBD_VER(5, 9));
}

static void a_range_replaces_only_known_versions_up_to_its_limit(void **state)
{
	struct rig *g = *state;

	send_range(g, FIRST + 6, 3, HELD + 1); /* the last block has no version */
	assert_int_equal(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.status, XBD_S_CONFLICT);
	assert_true(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.commit == 3u << 6);
	assert_true(rig_block(g, FIRST + 7)->ver == XBD_VER(5, 9));
	assert_true(rig_block(g, FIRST + 8)->ver == 0);
	send_range(g, FIRST, 2, HELD - 1);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(rig_sent(g, XBD_T_REPAIRED, ALICE)->s.status, XBD_S_CONFLICT);
		assert_true(rig_block(g, FIRST + i)->ver == HELD);
	}
	rig_silent(g);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_source_sends_the_named_blocks_and_nothing_to_the_owner),
		TEST(damaged_and_changed_blocks_are_reported_to_the_owner_not_sent),
		TEST(a_copy_that_cannot_be_done_is_refused),
		TEST(a_range_of_unwritten_blocks_is_trimmed_with_one_reply),
		TEST(a_range_replaces_only_known_versions_up_to_its_limit),
		TEST(a_run_gets_one_reply_when_all_of_it_is_durable),
		TEST(a_reply_names_only_what_is_durable_and_does_not_wait_for_a_lost_end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
