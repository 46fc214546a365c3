/* SPDX-License-Identifier: BSD-2-Clause */
/* A shard with a book: who may own it, and BOOK. The fake store wraps block numbers around. */
#include <string.h>

#include "rig.h"

static void ask_book(struct rig *g, uint32_t block, uint16_t part, uint64_t volume_tag)
{
	struct xbd_send s = rig_ask(g, XBD_T_BOOK, 0);

	s.sender = XBD_SLOT_NONE;
	s.block = block;
	s.count = part;
	s.ver2 = volume_tag;
	rig_send(g, BOB, &s);
}

static void a_marked_shard_promises_only_to_owners_that_know_books(void **state)
{
	struct rig *g = *state;
	struct xbd_promise body = {.owner = rig_uuid(ALICE), .slot = 2};
	struct xbd_send s = rig_ask(g, XBD_T_PROMISE, 2);
	const struct sent *reply;

	g->st->state[SHARD].rec.marks = XBD_MARK_BOOK;
	rig_promise(g, BOB, 2);
	fake_end_all(g->st);
	assert_int_equal(rig_sent(g, XBD_T_PROMISED, BOB)->s.status, XBD_S_INVALID);
	assert_int_equal(rig_state(g)->prom, 1);
	s.body = &body;
	s.body_len = sizeof(body);
	s.commit = XBD_KNOWS_BOOKS;
	rig_send(g, ALICE, &s);
	fake_end_all(g->st);
	rig_pass(g, GRACE);
	reply = rig_sent(g, XBD_T_PROMISED, ALICE);
	assert_int_equal(reply->s.status, XBD_S_OK);
}

static void book_returns_a_part_and_its_version_without_fencing_the_owner(void **state)
{
	struct rig *g = *state;
	struct fake_block *b = &g->st->block[SHARD][3];
	const struct sent *reply;

	rig_own(g, ALICE, 2, true);
	b->ver = XBD_VER(2, 7);
	rig_content(b->data, b->ver, 3);
	ask_book(g, 3, 2, 0);
	assert_int_equal(g->st->ops[0].op->block, XBD_BOOK_AT + 3);
	fake_end_all(g->st);
	reply = rig_sent(g, XBD_T_BOOK_R, BOB);
	assert_int_equal(reply->s.status, XBD_S_OK);
	assert_int_equal(reply->s.ver2, b->ver);
	assert_int_equal(reply->s.commit, 2);
	assert_int_equal(reply->s.body_len, XBD_BOOK_PART);
	assert_memory_equal(reply->body, b->data + (size_t)2 * XBD_BOOK_PART, XBD_BOOK_PART);
	assert_int_equal(rig_state(g)->prom, 2);
	rig_silent(g);
}

static void book_lists_the_region_of_the_block(void **state)
{
	struct rig *g = *state;

	ask_book(g, XBD_REGION_BLOCKS + 3, XBD_BOOK_LIST, 0);
	assert_int_equal(g->st->ops[0].op->kind, STORE_LIST);
	assert_int_equal(g->st->ops[0].op->block, XBD_BOOK_AT + XBD_REGION_BLOCKS);
	fake_end_all(g->st);
	assert_int_equal(rig_sent(g, XBD_T_BOOK_R, BOB)->s.body_len, XBD_BOOK_PART);
}

static void expect_refusal(struct rig *g, uint64_t volume_tag, uint8_t status)
{
	const struct sent *reply;

	ask_book(g, 0, 0, volume_tag);
	fake_end_all(g->st);
	reply = rig_sent(g, XBD_T_BOOK_R, BOB);
	assert_int_equal(reply->s.status, status);
	assert_int_equal(reply->s.body_len, 0);
}

static void book_is_refused_for_another_volume_a_damaged_block_or_a_blank_store(void **state)
{
	struct rig *g = *state;

	expect_refusal(g, 0x77, XBD_S_NOSHARD);
	g->st->block[SHARD][0] = (struct fake_block){.ver = XBD_VER(1, 1), .flags = XBD_F_BAD};
	expect_refusal(g, 0, XBD_S_IO);
	g->st->state[SHARD].synced = 0;
	expect_refusal(g, 0, XBD_S_NOTSYNCED);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_marked_shard_promises_only_to_owners_that_know_books),
		TEST(book_returns_a_part_and_its_version_without_fencing_the_owner),
		TEST(book_lists_the_region_of_the_block),
		TEST(book_is_refused_for_another_volume_a_damaged_block_or_a_blank_store),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
