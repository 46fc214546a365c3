/* SPDX-License-Identifier: BSD-2-Clause */
/* Records against stores: where the stores win, and where the record is ahead of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "control/query/reconcile.h"
#include "engine/core/record.h"

#define SHARD ((uint64_t)XBD_RANGE_BLOCKS * XBD_BLOCK_SIZE)
#define NODES 7

/* Nodes are letters, members a letter for each slot: "ab-d". Node z is not known. */
static struct meta_node node[NODES];
static struct nodes nodes = {.node = node, .n = NODES};
static struct holding holding[64];
static struct holdings holdings = {.all = holding};
static struct meta_volume v;
static struct reconcile_report report;

static struct xbd_uuid store_of(char letter)
{
	return (struct xbd_uuid){{letter == '-' ? 0 : (uint8_t)letter}};
}

static int setup(void **state)
{
	for (int i = 0; i < NODES; i++)
		node[i] = (struct meta_node){.name = {(char)('a' + i)},
					     .store = store_of((char)('a' + i))};
	holdings.n = 0;
	v = (struct meta_volume){.uuid = {{9}}};
	return 0;
}

static int teardown(void **state)
{
	meta_volume_free(&v);
	return 0;
}

/* The record has one shard, number 1, half used. */
static void record_has(const char *members)
{
	v.shard_blocks = XBD_RANGE_BLOCKS;
	v.size = SHARD / 2;
	v.nshards = 1;
	v.shards = calloc(1, sizeof(*v.shards));
	v.shards->id = 1;
	for (int i = 0; members[i]; i++)
		if (members[i] != '-')
			v.shards->member[i] =
				(struct meta_member){{members[i]}, store_of(members[i])};
}

static struct xbd_record make_record(uint32_t epoch, const char *members)
{
	struct xbd_record rec = {.bal = epoch,
				 .epoch = epoch,
				 .volume = v.uuid,
				 .blocks = XBD_RANGE_BLOCKS,
				 .place = 1,
				 .used = XBD_RANGE_BLOCKS / 2,
				 .used_epoch = epoch};

	for (int i = 0; members[i]; i++) {
		rec.member[i] = rec.base[i] = store_of(members[i]);
		rec.n += members[i] != '-';
	}
	return rec;
}

/* Capital letters have a tombstone. In the order of the numbers. */
static void stores_hold(const char *letters, uint32_t id, struct xbd_record rec)
{
	for (; *letters; letters++) {
		char letter = (char)(*letters | 0x20);

		holding[holdings.n++] = (struct holding){.node = (uint32_t)(letter - 'a'),
							 .id = id,
							 .promised = rec.bal,
							 .retired = letter != *letters,
							 .name = store_of(letter),
							 .rec = rec};
	}
}

static void expect(enum reconcile_outcome outcome, const char *members)
{
	assert_int_equal(reconcile_volume(&v, &nodes, &holdings, &report), outcome);
	for (size_t i = 0; members && i < XBD_REPLICAS_MAX; i++)
		assert_int_equal(v.shards[v.nshards - 1].member[i].node[0],
				 i < strlen(members) && members[i] != '-' ? members[i] : 0);
}

static void a_record_that_is_right_stays(void **state)
{
	record_has("abc");
	expect(RECONCILE_SAME, "abc"); /* nobody answers */
	stores_hold("ab", 1, make_record(5, "abc"));
	expect(RECONCILE_SAME, "abc");
	assert_false(report.doubt);
}

static void snapshots_are_found_though_one_store_missed_the_mark(void **state)
{
	record_has("abc");
	stores_hold("abc", 1, make_record(5, "abc"));
	holding[1].rec.marks = holding[2].rec.marks = XBD_MARK_BOOK;
	expect(RECONCILE_CORRECTED, "abc");
	assert_true(v.has_book);
}

static void a_store_that_missed_the_creation_keeps_its_placeholder(void **state)
{
	struct xbd_record rec = make_record(1, "abc");

	rec.member[2] = rec.base[2] = uuid_xor(&rec.member[2], &(struct xbd_uuid){{0xff}});
	stores_hold("ab", 1, rec);
	expect(RECONCILE_CORRECTED, "abc");
	assert_true(uuid_equal(&v.shards->member[2].store, &rec.member[2]));
}

static void a_volume_is_deleted_with_its_first_shard(void **state)
{
	struct xbd_record added = make_record(1, "abc");

	added.place = 2;
	stores_hold("ABC", 1, make_record(5, "abc"));
	stores_hold("abc", 2, added);
	expect(RECONCILE_DELETED, NULL);
}

static void an_announced_shard_is_added_though_never_opened(void **state)
{
	struct xbd_record first = make_record(5, "abc"), added = make_record(1, "def");

	first.marks = XBD_MARK_MORE;
	added.place = 2;
	record_has("abc");
	stores_hold("abc", 1, first);
	stores_hold("def", 2, added);
	expect(RECONCILE_CORRECTED, "def");
}

static void a_replica_that_moved_is_followed(void **state)
{
	record_has("abc");
	stores_hold("c", 1, make_record(2, "abc")); /* away since */
	stores_hold("ab", 1, make_record(5, "ab-d"));
	expect(RECONCILE_CORRECTED, "ab-d");
	expect(RECONCILE_SAME, "ab-d");
}

static void a_replica_that_was_dropped_leaves_the_record(void **state)
{
	record_has("abc");
	v.replicas = 3;
	stores_hold("Abc", 1, make_record(5, "-bc"));
	expect(RECONCILE_CORRECTED, "-bc");
	assert_int_equal(v.replicas, 3);
}

static void a_store_that_missed_a_move_does_not_undo_it(void **state)
{
	record_has("ab-d");
	stores_hold("b", 1, make_record(2, "abz"));
	expect(RECONCILE_SAME, "ab-d");
	assert_true(report.doubt);
}

static void replicas_are_followed_into_each_others_slots(void **state)
{
	record_has("abc");
	stores_hold("B", 1, make_record(4, "a-cd"));
	stores_hold("ace", 1, make_record(9, "cea"));
	expect(RECONCILE_CORRECTED, "cea");
}

static void a_change_that_is_not_agreed_yet_is_a_move_under_way(void **state)
{
	struct xbd_record rec = make_record(5, "ab-d");

	rec.base[2] = store_of('c');
	rec.base[3] = store_of('-');
	record_has("abc");
	stores_hold("ab", 1, rec);
	expect(RECONCILE_CORRECTED, "abcd");
	assert_int_equal(v.shards->joining, 8);
	assert_int_equal(v.shards->leaving, 4);
}

static void a_move_that_the_stores_have_not_begun_stays(void **state)
{
	record_has("abcd");
	v.shards->joining = 8;
	v.shards->leaving = 4;
	stores_hold("abc", 1, make_record(5, "abc"));
	expect(RECONCILE_SAME, "abcd");
	assert_int_equal(v.shards->joining, 8);
}

static void so_does_the_successor_of_one_of_five(void **state)
{
	record_has("abcdf");
	v.shards->member[4].store = store_of('e');
	stores_hold("e", 1, make_record(4, "abcde"));
	stores_hold("abcd", 1, make_record(5, "abcde"));
	expect(RECONCILE_SAME, "abcdf");
	stores_hold("f", 1, make_record(5, "abcde"));
	expect(RECONCILE_SAME, "abcdf");
}

static void but_not_its_predecessor(void **state)
{
	record_has("abcde");
	stores_hold("E", 1, make_record(4, "abcde"));
	stores_hold("abcdf", 1, make_record(7, "abcdf"));
	expect(RECONCILE_CORRECTED, "abcdf");
}

static void a_disk_that_was_replaced_keeps_its_node(void **state)
{
	record_has("abc");
	stores_hold("ab", 1, make_record(5, "abz"));
	expect(RECONCILE_SAME, "abc");
}

static void a_member_that_no_node_has_is_named(void **state)
{
	record_has("abc");
	stores_hold("ab", 1, make_record(5, "ab-z"));
	expect(RECONCILE_UNKNOWN_STORE, "abc");
	assert_int_equal(report.unknown.b[0], 'z');
	holdings.n = 0; /* in the slot that c has left */
	stores_hold("C", 1, make_record(5, "ab-d"));
	stores_hold("bd", 1, make_record(8, "-bzd"));
	expect(RECONCILE_UNKNOWN_STORE, "abc");
}

static void a_deleted_volume_is_so_though_one_node_missed_it(void **state)
{
	stores_hold("ABc", 1, make_record(5, "abc"));
	expect(RECONCILE_DELETED, NULL);
	record_has("abc");
	expect(RECONCILE_DELETED, NULL);
}

static void the_size_rises_and_never_falls(void **state)
{
	struct xbd_record rec = make_record(5, "abc");

	record_has("abc");
	rec.used = XBD_RANGE_BLOCKS - 1;
	stores_hold("a", 1, rec);
	expect(RECONCILE_CORRECTED, "abc");
	assert_int_equal(v.size, SHARD - XBD_BLOCK_SIZE);
	v.size = SHARD;
	expect(RECONCILE_SAME, "abc");
}

static void shards_are_found_in_their_order_whatever_their_numbers(void **state)
{
	struct xbd_record first = make_record(5, "abc"), last = make_record(5, "def");

	first.used = XBD_RANGE_BLOCKS;
	first.marks = XBD_MARK_MORE;
	last.place = 2;
	stores_hold("abc", 9, first);
	expect(RECONCILE_INCOMPLETE, NULL);
	holdings.n = 0;
	stores_hold("def", 3, last);
	stores_hold("abc", 9, first);
	expect(RECONCILE_CORRECTED, "def");
	assert_int_equal(v.shards[0].id, 9);
	assert_int_equal(v.shards[1].id, 3);
	assert_int_equal(v.size, SHARD + SHARD / 2);
	assert_false(report.guessed);
}

static void what_an_older_version_wrote_is_taken_whole_and_by_numbers(void **state)
{
	struct xbd_record rec = make_record(5, "abc");

	rec.place = 0;
	rec.used_epoch = 1;
	stores_hold("abc", 3, rec);
	stores_hold("abc", 4, rec);
	expect(RECONCILE_CORRECTED, "abc");
	assert_int_equal(v.shards[1].id, 4);
	assert_int_equal(v.size, 2 * SHARD);
	assert_true(report.guessed);
}

static void a_shard_left_from_a_resize_that_failed_is_not_added(void **state)
{
	struct xbd_record left = make_record(1, "abc");

	left.place = 2;
	record_has("abc");
	stores_hold("abc", 1, make_record(5, "abc"));
	stores_hold("a", 2, left);
	expect(RECONCILE_SAME, "abc");
	assert_int_equal(v.nshards, 1);
}

static void disks_declared_lost_keep_their_slots_when_metadata_is_rebuilt(void **state)
{
	struct xbd_record old = make_record(3, "abc"), rec = make_record(3 * 4096, "-b");

	rec.marks = REC_MARK_REPLICAS(3);
	stores_hold("b", 1, rec);
	stores_hold("c", 1, old);
	expect(RECONCILE_UNKNOWN_STORE, NULL);
	assert_true(report.unknown_lost);
	node[6].store = report.unknown;
	expect(RECONCILE_CORRECTED, "gbc");
	assert_int_equal(v.replicas, 3);
	expect(RECONCILE_SAME, "gbc");
}

static void replicas_that_were_not_added_yet_are_no_lost_disks(void **state)
{
	struct xbd_record rec = make_record(3, "b");

	rec.marks = REC_MARK_REPLICAS(5);
	stores_hold("b", 1, rec);
	expect(RECONCILE_CORRECTED, "b");
	assert_int_equal(v.replicas, 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_record_that_is_right_stays),
		TEST(replicas_that_were_not_added_yet_are_no_lost_disks),
		TEST(an_announced_shard_is_added_though_never_opened),
		TEST(snapshots_are_found_though_one_store_missed_the_mark),
		TEST(a_store_that_missed_the_creation_keeps_its_placeholder),
		TEST(a_volume_is_deleted_with_its_first_shard),
		TEST(a_replica_that_moved_is_followed),
		TEST(a_replica_that_was_dropped_leaves_the_record),
		TEST(a_store_that_missed_a_move_does_not_undo_it),
		TEST(replicas_are_followed_into_each_others_slots),
		TEST(a_change_that_is_not_agreed_yet_is_a_move_under_way),
		TEST(a_move_that_the_stores_have_not_begun_stays),
		TEST(so_does_the_successor_of_one_of_five),
		TEST(but_not_its_predecessor),
		TEST(a_disk_that_was_replaced_keeps_its_node),
		TEST(a_member_that_no_node_has_is_named),
		TEST(a_deleted_volume_is_so_though_one_node_missed_it),
		TEST(disks_declared_lost_keep_their_slots_when_metadata_is_rebuilt),
		TEST(the_size_rises_and_never_falls),
		TEST(shards_are_found_in_their_order_whatever_their_numbers),
		TEST(what_an_older_version_wrote_is_taken_whole_and_by_numbers),
		TEST(a_shard_left_from_a_resize_that_failed_is_not_added),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
