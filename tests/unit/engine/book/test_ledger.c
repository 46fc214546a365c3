/* SPDX-License-Identifier: BSD-2-Clause */
/* The ledger loads a book, changes it, and never forgets a cut that the book may name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/time.h"
#include "engine/book/changes.h"
#include "fake_coordinator.h"

static const struct xbd_uuid volume = {{7}};
static struct co *co;
static uint64_t now;
static uint32_t last_id;

static void settle(void)
{
	do
		(void)ledger_tick(co->ledger, now);
	while (fake_step(co));
	assert_true(ledger_deadline(co->ledger) > now);
}

static void reopen(void)
{
	ledger_free(co->ledger);
	co->ledger = ledger_new(co, &volume);
	co->announcements = co->reads = co->cuts = 0;
	settle();
}

static int setup(void **state)
{
	co = calloc(1, sizeof(*co));
	reopen();
	return 0;
}

static int teardown(void **state)
{
	ledger_free(co->ledger);
	free(co);
	return 0;
}

static struct ledger_change new_change(const struct ledger_kind *kind)
{
	struct ledger_change c = {.kind = kind};

	last_id++;
	memcpy(&c.id, &last_id, sizeof(last_id));
	return c;
}

static struct ledger_create new_create(const char *name)
{
	struct ledger_create c = {.change = new_change(&ledger_create_kind)};

	snprintf(c.name, sizeof(c.name), "%s", name);
	return c;
}

static int run(const struct ledger_change *request)
{
	const struct ledger_change *c = ledger_submit(co->ledger, now, request);

	settle();
	return c->res;
}

static int create(const char *name)
{
	struct ledger_create c = new_create(name);

	return run(&c.change);
}

static int delete_snapshot(const char *name)
{
	struct ledger_delete d = {.change = new_change(&ledger_delete_kind)};

	snprintf(d.name, sizeof(d.name), "%s", name);
	return run(&d.change);
}

static struct xbd_book_snapshot *stored(uint32_t i)
{
	return (struct xbd_book_snapshot *)co->book[XBD_BOOK_SNAPSHOTS + i];
}

static void a_volume_without_a_book_is_left_alone(void **state)
{
	assert_int_equal(ledger_state(co->ledger), 0);
	assert_int_equal(delete_snapshot("a"), -XBD_ENOTFOUND);
	assert_int_equal(co->has_book + (int)co->reads + (int)co->announcements, 0);
	assert_true(ledger_deadline(co->ledger) == UINT64_MAX);
}

static void the_next_owner_finds_the_cuts_in_order(void **state)
{
	assert_int_equal(create("a") | create("b") | create("c"), 0);
	assert_int_equal(create("b"), -XBD_EEXISTS);
	assert_int_equal(delete_snapshot("a") | create("d"), 0);
	assert_string_equal(stored(0)->name, "d");
	reopen();
	assert_int_equal(co->cuts, 3);
	assert_int_equal(co->reads, 2); /* the head, and the one chunk with data */
	assert_int_equal(ledger_next_cut(co->ledger, 1, 0), 201);
	assert_int_equal(ledger_next_cut(co->ledger, 1, 301), 401);
	assert_int_equal(ledger_next_cut(co->ledger, 1, 401), 0);
	assert_int_equal(ledger_next_cut(co->ledger, FAKE_SHARDS, 0), 0);
}

/* After a declared loss, a shard may use an epoch again. */
static void cuts_out_of_order_are_all_named(void **state)
{
	assert_int_equal(create("a") | create("b") | create("c"), 0);
	stored(2)->cut[1] = 5;
	reopen();
	assert_int_equal(ledger_next_cut(co->ledger, 1, 0), 5);
	assert_int_equal(ledger_next_cut(co->ledger, 1, 5), 101);
	assert_int_equal(ledger_next_cut(co->ledger, 1, 101), 201);
}

static void a_repeated_change_is_done_once(void **state)
{
	struct ledger_create c = new_create("a");

	assert_ptr_equal(ledger_submit(co->ledger, now, &c.change),
			 ledger_submit(co->ledger, now, &c.change));
	assert_int_equal(run(&c.change), 0);
	reopen();
	assert_int_equal(run(&c.change), 0);
	assert_int_equal(delete_snapshot("a"), 0);
	assert_int_equal(run(&c.change), 0);
	assert_int_equal(co->takes, 1);
	assert_int_equal(co->cuts, 0);
}

static void a_failed_take_writes_nothing(void **state)
{
	co->take_err = -ETIMEDOUT;
	assert_int_equal(create("a"), -ETIMEDOUT);
	assert_int_equal(stored(0)->magic, 0);
	co->take_err = 0;
	assert_int_equal(create("a"), 0);
}

static void a_failed_write_keeps_its_cuts_until_it_is_undone(void **state)
{
	assert_int_equal(create("a"), 0);
	co->write_err = co->trim_err = -ENOSPC;
	co->failed_writes_surface = true;
	assert_int_equal(create("b"), -ENOSPC);
	assert_int_equal(co->cuts, 2);
	assert_int_equal(ledger_find_name(co->ledger, "b"), 0);
	co->trim_err = 0;
	assert_int_equal(delete_snapshot("a"), 0); /* on full stores, and before the undo */
	assert_int_equal(co->cuts, 1);
	now = ledger_deadline(co->ledger);
	settle();
	assert_int_equal(stored(1)->magic, 0);
	assert_int_equal(co->cuts, 0);
	assert_true(ledger_is_idle(co->ledger));
}

static void a_needed_snapshot_is_hidden_until_its_last_user_goes(void **state)
{
	struct xbd_book_head *head = (struct xbd_book_head *)co->book[XBD_BOOK_HEAD];

	assert_int_equal(create("a"), 0);
	*head = (struct xbd_book_head){XBD_BOOK_HEAD_MAGIC, XBD_BOOK_BASES};
	*(struct xbd_book_base *)co->book[XBD_BOOK_BASES] = (struct xbd_book_base){
		XBD_BOOK_BASE_MAGIC, XBD_BOOK_SNAPSHOTS, volume, stored(0)->id};
	reopen();
	assert_int_equal(delete_snapshot("a"), 0);
	assert_int_equal(stored(0)->flags, XBD_SNAPSHOT_HIDDEN);
	assert_int_equal(delete_snapshot("a"), -XBD_ENOTFOUND);
	assert_int_equal(create("a"), 0);
	assert_int_equal(stored(1)->base, XBD_BOOK_BASES);
	head->base = 0;
	reopen();
	assert_int_equal(co->cuts, 2);
	assert_int_equal(delete_snapshot("a"), 0);
	assert_int_equal(co->cuts, 0);
}

static void expect_refusal(int err)
{
	reopen();
	assert_int_equal(ledger_state(co->ledger), err);
	assert_int_equal(create("b"), err);
	assert_int_equal(co->announcements, 0);
}

static void the_book_of_a_newer_version_is_refused(void **state)
{
	assert_int_equal(create("a"), 0);
	stored(0)->flags = 1u << 31;
	expect_refusal(-XBD_EFORMAT);
	assert_int_equal(ledger_head_state(co->ledger), 0);
	stored(0)->flags = 0;
	co->book[XBD_BOOK_SNAPSHOTS - 1][0] = 1;
	expect_refusal(-XBD_EFORMAT);
	co->book[XBD_BOOK_HEAD][0] = 1;
	expect_refusal(-XBD_EFORMAT);
	assert_int_equal(ledger_head_state(co->ledger), -XBD_EFORMAT);
}

static void no_cut_is_dropped_until_the_book_can_be_read(void **state)
{
	assert_int_equal(create("a"), 0);
	co->read_err = -EIO;
	expect_refusal(-EIO);
	co->read_err = 0;
	now = ledger_deadline(co->ledger);
	settle();
	assert_int_equal(co->cuts, 1);
}

static void a_change_that_cannot_begin_expires(void **state)
{
	struct ledger_create c = new_create("a");

	co->has_book = -EAGAIN;
	reopen();
	assert_int_equal(run(&c.change), -EINPROGRESS);
	now = ledger_deadline(co->ledger);
	settle();
	co->has_book = 0;
	assert_int_equal(run(&c.change), -ETIMEDOUT);
	assert_int_equal(co->takes, 0);
}

static void a_full_book_refuses_a_snapshot(void **state)
{
	assert_int_equal(create("a"), 0);
	for (uint32_t i = 1; i < XBD_SNAPSHOTS_MAX; i++) {
		*stored(i) = *stored(0);
		stored(i)->cut[0] = stored(i)->cut[1] = co->last_cut += 100;
		snprintf(stored(i)->name, sizeof(stored(i)->name), "s%u", i);
	}
	reopen();
	assert_int_equal(co->cuts, XBD_SNAPSHOTS_MAX);
	assert_int_equal(create("b"), -EMLINK);
	assert_int_equal(delete_snapshot("s1000") | create("b"), 0);
}

static void keys_are_replaced_only_by_their_successor(void **state)
{
	struct ledger_keys first = {new_change(&ledger_keys_kind), {XBD_BOOK_KEYS_MAGIC, 1, 1}};
	struct ledger_keys rival = {new_change(&ledger_keys_kind), {XBD_BOOK_KEYS_MAGIC, 2, 1}};

	co->has_book = 1;
	reopen();
	assert_int_equal(run(&first.change), 0);
	assert_int_equal(run(&rival.change), -XBD_ESTALE);
	assert_memory_equal(co->book[XBD_BOOK_KEYS], &first.keys, sizeof(first.keys));
}

static int change_hold(const struct ledger_kind *kind, const char *tag)
{
	struct ledger_tag h = {new_change(kind), "a"};

	snprintf(h.tag, sizeof(h.tag), "%s", tag);
	return run(&h.change);
}

static void a_snapshot_is_kept_until_its_last_hold_is_released(void **state)
{
	const char *const tags[] = {"job10", "1", "job1", "job"};
	struct ledger_create c = new_create("a");
	struct xbd_book_snapshot before;

	c.flags = XBD_SNAPSHOT_SCHEDULED;
	assert_int_equal(change_hold(&ledger_hold_kind, "job"), -XBD_ENOTFOUND);
	assert_int_equal(run(&c.change), 0);
	before = *stored(0);
	for (unsigned i = 0; i < 8; i++)
		assert_int_equal(change_hold(&ledger_hold_kind, tags[i % 4]), 0);
	assert_string_equal(stored(0)->holds, "job10,1,job1,job");
	reopen();
	for (unsigned i = 2; i < 6; i++) {
		assert_int_equal(stored(0)->flags, 0); /* for older managers */
		assert_int_equal(delete_snapshot("a"), -EBUSY);
		assert_int_equal(change_hold(&ledger_release_kind, tags[i % 4]), 0);
		assert_int_equal(change_hold(&ledger_release_kind, tags[i % 4]), -XBD_ENOTFOUND);
	}
	assert_memory_equal(stored(0), &before, sizeof(before));
	assert_int_equal(delete_snapshot("a"), 0);
}

static void a_tag_that_does_not_fit_is_refused(void **state)
{
	assert_int_equal(create("a"), 0);
	memset(stored(0)->holds, 'x', XBD_HOLDS_TEXT - 3);
	reopen();
	assert_int_equal(change_hold(&ledger_hold_kind, "ab"), -E2BIG);
	assert_int_equal(change_hold(&ledger_hold_kind, "a"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_volume_without_a_book_is_left_alone),
		TEST(the_next_owner_finds_the_cuts_in_order),
		TEST(cuts_out_of_order_are_all_named),
		TEST(a_repeated_change_is_done_once),
		TEST(a_failed_take_writes_nothing),
		TEST(a_failed_write_keeps_its_cuts_until_it_is_undone),
		TEST(a_needed_snapshot_is_hidden_until_its_last_user_goes),
		TEST(the_book_of_a_newer_version_is_refused),
		TEST(no_cut_is_dropped_until_the_book_can_be_read),
		TEST(a_change_that_cannot_begin_expires),
		TEST(a_full_book_refuses_a_snapshot),
		TEST(a_snapshot_is_kept_until_its_last_hold_is_released),
		TEST(a_tag_that_does_not_fit_is_refused),
		TEST(keys_are_replaced_only_by_their_successor),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
