/* SPDX-License-Identifier: BSD-2-Clause */
/* Pins and bases keep what is needed and no more, and clients never run on the wrong base. */
#include "owner.h"

/* Snapshots are named by a letter, which is also their id. */
static int try_create(char name)
{
	struct ledger_create c = {.name = {name}, .snapshot = id_of((uint8_t)name)};

	return run(&c.change, &ledger_create_kind);
}

static void create(char name)
{
	assert_int_equal(try_create(name), 0);
}

static void delete_snapshot(char name)
{
	assert_int_equal(run(&(struct ledger_delete){.name = {name}}.change, &ledger_delete_kind),
			 0);
}

static bool exists(char name)
{
	struct xbd_uuid id = id_of((uint8_t)name);

	return ledger_find_id(co->ledger, &id);
}

static int pin(const struct ledger_kind *kind, uint32_t clone, char name)
{
	return run(&(struct ledger_pin){.clone = id_of(clone), .snapshot = id_of((uint8_t)name)}
			    .change,
		   kind);
}

static int roll_back(char name)
{
	return run(&(struct ledger_rollback){.name = {name}}.change, &ledger_rollback_kind);
}

static void end_copy(void)
{
	assert_int_equal(co->status.flatten, -EINPROGRESS);
	co->status.flatten = 0;
	settle();
}

static void end_flattening(void)
{
	end_copy();
	assert_false(co->status.has_base);
}

static bool is_empty_from(uint32_t first)
{
	for (uint32_t no = first; no < XBD_BOOK_BLOCKS; no++)
		if (co->book[no][0])
			return false;
	return true;
}

static void a_snapshot_goes_with_the_last_of_thousands_of_pins(void **state)
{
	create('a');
	for (uint32_t i = 1; i <= 2000; i++)
		assert_int_equal(pin(&ledger_pin_kind, i, 'a') | pin(&ledger_pin_kind, i, 'a'), 0);
	delete_snapshot('a');
	assert_int_equal(pin(&ledger_pin_kind, 2001, 'a'), -XBD_ENOTFOUND);
	reopen(false, false);
	for (uint32_t i = 1; i <= 2000; i++) {
		assert_int_equal(co->cuts, 1);
		assert_int_equal(pin(&ledger_unpin_kind, i, 0), 0);
	}
	assert_true(!co->cuts && is_empty_from(0));
}

static void a_clone_serves_only_once_it_has_had_its_base(void **state)
{
	struct ledger_set_base set = {
		.base = {XBD_BOOK_BASE_MAGIC, XBD_BOOK_SNAPSHOTS, {{1}}, {{2}}, 4096, 1}};

	co->has_book = 1;
	reopen(true, false);
	assert_true(co->holds_clients && ledger_hold(co->ledger) == LEDGER_HOLDS_UNFINISHED);
	assert_int_equal(run(&set.change, &ledger_set_base_kind), 0);
	assert_true(!co->holds_clients && co->base.size == 4096 && co->status.flatten == -ENOENT);
	create('a');
	assert_int_equal(run(&(struct ledger_flatten){0}.change, &ledger_flatten_kind), 0);
	end_flattening();
	assert_false(is_empty_from(XBD_BOOK_BASES));
	delete_snapshot('a');
	assert_int_equal(run(&set.change, &ledger_set_base_kind), 0); /* a late repetition */
	reopen(true, false);
	assert_true(!co->holds_clients && !co->status.has_base && is_empty_from(XBD_BOOK_BASES));
}

static void a_rollback_is_flattened_by_the_next_owner_too(void **state)
{
	create('a');
	create('b');
	has_clients_now = true;
	assert_int_equal(roll_back('a'), -EBUSY);
	has_clients_now = false;
	assert_int_equal(roll_back('a'), 0);
	delete_snapshot('a');
	reopen(false, false);
	assert_true(exists('a') && co->base.from[1] == 102 && co->base.upto[1] == 250);
	end_flattening();
	assert_true(!exists('a') && exists('b') && is_empty_from(XBD_BOOK_BASES));
}

static void a_snapshot_at_the_limit_is_restored_and_the_chain_ends(void **state)
{
	char name = 'a';

	create(name);
	for (unsigned depth = 1; depth <= XBD_BASES_DEEP; depth++) {
		assert_int_equal(roll_back(name), 0);
		assert_int_equal(co->base.is_stacked, depth > 1);
		delete_snapshot(name);
		create(++name);
	}
	assert_int_equal(roll_back(name), 0);
	delete_snapshot(name);
	assert_int_equal(try_create('z'), -ELOOP);
	for (unsigned depth = XBD_BASES_DEEP; depth; depth--) {
		end_copy();
		assert_int_equal(ledger_live_base(co->ledger)->depth, depth);
	}
	end_flattening();
	assert_true(is_empty_from(XBD_BOOK_SNAPSHOTS));
	create('z');
}

static void become_clone(uint32_t depth)
{
	struct ledger_set_base set = {
		.base = {XBD_BOOK_BASE_MAGIC, XBD_BOOK_SNAPSHOTS, {{1}}, {{2}}, 4096, depth}};

	co->has_book = 1;
	reopen(true, false);
	assert_int_equal(run(&set.change, &ledger_set_base_kind), 0);
}

static void flatten(bool only_resumes)
{
	struct ledger_flatten f = {.only_resumes = only_resumes};

	assert_int_equal(run(&f.change, &ledger_flatten_kind), 0);
}

static void a_clone_beyond_the_limit_flattens_before_its_first_snapshot(void **state)
{
	become_clone(XBD_BASES_DEEP + 1);
	assert_false(co->holds_clients);
	assert_int_equal(try_create('a'), -ELOOP);
	end_flattening();
	create('a');
}

static void a_linked_clone_stays_linked_after_rollbacks(void **state)
{
	become_clone(XBD_BASES_DEEP);
	create('a');
	assert_int_equal(roll_back('a'), 0);
	assert_int_equal(roll_back('a'), 0);
	reopen(true, false);
	flatten(true);
	assert_true(co->base.is_stacked && co->base.from[0] == 101);
	end_copy();
	flatten(true);
	assert_true(co->status.has_base && co->status.flatten == -ENOENT && !co->base.upto[0]);
	create('b');
}

static void a_rollback_neither_cancels_nor_undoes_flattening(void **state)
{
	become_clone(1);
	create('a');
	assert_int_equal(roll_back('a'), 0);
	flatten(false);
	for (unsigned round = 0; round < 2; round++) {
		assert_int_equal(roll_back('a'), 0);
		end_copy();
		end_flattening();
	}
}

static void a_failed_rollback_lets_clients_in_again(void **state)
{
	create('a');
	co->write_err = -ENOSPC;
	co->failed_writes_surface = true;
	assert_int_equal(roll_back('a'), -ENOSPC);
	assert_true(!co->holds_clients && !co->status.has_base && is_empty_from(XBD_BOOK_BASES));
}

static void a_deleted_volume_keeps_only_pinned_snapshots(void **state)
{
	create('a');
	create('b');
	assert_int_equal(pin(&ledger_pin_kind, 1, 'a'), 0);
	assert_int_equal(run(&(struct ledger_flatten){0}.change, &ledger_retire_kind), -EBUSY);
	reopen(false, true);
	assert_int_equal(run(&(struct ledger_flatten){0}.change, &ledger_retire_kind), 0);
	assert_true(exists('a') && !exists('b') && !ledger_find_name(co->ledger, "a"));
	assert_true(!co->base.size && co->base.from[0] == 101 &&
		    co->status.flatten == -EINPROGRESS);
	reopen(false, false);
	assert_true(co->holds_clients && ledger_hold(co->ledger) == LEDGER_HOLDS_DELETED);
}

static void reopen_with_lost(uint32_t no)
{
	co->is_lost[no] = true;
	reopen(false, false);
}

static int discard(bool has_clones)
{
	return run(&(struct ledger_discard){.has_clones = has_clones}.change, &ledger_discard_kind);
}

static void lost_pins_keep_all_snapshots_until_the_clones_are_gone(void **state)
{
	create('a');
	assert_int_equal(pin(&ledger_pin_kind, 1, 'a'), 0);
	reopen_with_lost(XBD_BOOK_PINS);
	assert_int_equal(pin(&ledger_pin_kind, 2, 'a'), 0);
	assert_int_equal(pin(&ledger_unpin_kind, 2, 0), 0);
	delete_snapshot('a');
	assert_int_equal(discard(true), -EBUSY);
	assert_true(exists('a') && co->is_lost[XBD_BOOK_PINS]);
	assert_int_equal(discard(false), 0);
	assert_true(is_empty_from(0));
}

static void a_lost_snapshot_is_not_discarded_while_it_is_pinned(void **state)
{
	create('a');
	assert_int_equal(pin(&ledger_pin_kind, 1, 'a'), 0);
	reopen_with_lost(XBD_BOOK_SNAPSHOTS);
	assert_int_equal(discard(true), -EBUSY);
	assert_int_equal(pin(&ledger_unpin_kind, 1, 0), 0);
	assert_int_equal(discard(true), 0);
	assert_true(is_empty_from(0));
}

static void a_lost_snapshot_is_not_discarded_while_a_rollback_needs_it(void **state)
{
	create('a');
	assert_int_equal(roll_back('a'), 0);
	reopen_with_lost(XBD_BOOK_SNAPSHOTS);
	assert_int_equal(discard(false), -EBUSY);
	create('b');
	end_flattening();
	assert_int_equal(discard(false), -EBUSY);
	delete_snapshot('b');
	assert_int_equal(discard(false), 0);
	assert_true(is_empty_from(XBD_BOOK_SNAPSHOTS));
}

static void a_lost_base_keeps_older_snapshots_until_its_own_is_deleted(void **state)
{
	create('a');
	assert_int_equal(roll_back('a'), 0);
	create('b');
	end_flattening();
	delete_snapshot('a');
	reopen_with_lost(XBD_BOOK_BASES);
	assert_int_equal(roll_back('b'), -XBD_ECORRUPT);
	assert_int_equal(discard(false), -XBD_ECORRUPT);
	assert_true(exists('a') && !co->holds_clients);
	delete_snapshot('b');
	assert_true(is_empty_from(XBD_BOOK_SNAPSHOTS));
}

static void clients_wait_while_the_head_or_base_of_a_rollback_is_lost(void **state)
{
	const uint32_t blocks[] = {XBD_BOOK_HEAD, XBD_BOOK_BASES};

	create('a');
	assert_int_equal(roll_back('a'), 0);
	for (unsigned i = 0; i < 2; i++) {
		reopen_with_lost(blocks[i]);
		assert_true(co->holds_clients && ledger_state(co->ledger) == -XBD_ECORRUPT);
		co->is_lost[blocks[i]] = false;
		now += NS_S;
		settle();
		assert_true(!co->holds_clients && co->base.upto[0] == 150);
	}
}

static void a_lost_head_is_inferred_after_a_finished_rollback(void **state)
{
	create('a');
	assert_int_equal(roll_back('a'), 0);
	create('b');
	end_flattening();
	reopen_with_lost(XBD_BOOK_HEAD);
	assert_true(!co->holds_clients && !co->status.has_base && !co->is_lost[XBD_BOOK_HEAD]);
	assert_int_equal(roll_back('b'), 0);
	reopen_with_lost(XBD_BOOK_HEAD);
	assert_true(co->holds_clients);
}

static void the_lost_head_of_a_clone_is_inferred_from_its_base(void **state)
{
	become_clone(1);
	co->is_lost[XBD_BOOK_HEAD] = true;
	reopen(true, false);
	assert_true(!co->holds_clients && co->status.has_base && !co->is_lost[XBD_BOOK_HEAD]);
}

static void a_lost_receive_note_holds_clients_and_names_the_newest_snapshot(void **state)
{
	create('a');
	create('b');
	reopen_with_lost(XBD_BOOK_RECEIVE);
	assert_true(co->holds_clients && !co->is_lost[XBD_BOOK_RECEIVE]);
	reopen(false, false);
	assert_int_equal(ledger_hold(co->ledger), LEDGER_HOLDS_RECEIVING);
	assert_string_equal(ledger_get_receive(co->ledger)->from_name, "b");
}

static void an_owner_rewrites_a_lost_record_even_after_a_failed_write(void **state)
{
	create('a');
	co->is_lost[XBD_BOOK_SNAPSHOTS] = true;
	memset(co->book[XBD_BOOK_SNAPSHOTS], 0xff, XBD_BLOCK_SIZE);
	co->write_err = -ENOSPC;
	ledger_rewrite(co->ledger, XBD_BOOK_SNAPSHOTS);
	settle();
	assert_int_equal(discard(false), 0);
	co->write_err = 0;
	now += NS_S;
	settle();
	reopen(false, false);
	assert_true(exists('a'));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_snapshot_goes_with_the_last_of_thousands_of_pins),
		TEST(a_clone_serves_only_once_it_has_had_its_base),
		TEST(a_rollback_is_flattened_by_the_next_owner_too),
		TEST(a_snapshot_at_the_limit_is_restored_and_the_chain_ends),
		TEST(a_clone_beyond_the_limit_flattens_before_its_first_snapshot),
		TEST(a_linked_clone_stays_linked_after_rollbacks),
		TEST(a_rollback_neither_cancels_nor_undoes_flattening),
		TEST(a_failed_rollback_lets_clients_in_again),
		TEST(a_deleted_volume_keeps_only_pinned_snapshots),
		TEST(lost_pins_keep_all_snapshots_until_the_clones_are_gone),
		TEST(a_lost_snapshot_is_not_discarded_while_it_is_pinned),
		TEST(a_lost_snapshot_is_not_discarded_while_a_rollback_needs_it),
		TEST(a_lost_base_keeps_older_snapshots_until_its_own_is_deleted),
		TEST(clients_wait_while_the_head_or_base_of_a_rollback_is_lost),
		TEST(a_lost_head_is_inferred_after_a_finished_rollback),
		TEST(the_lost_head_of_a_clone_is_inferred_from_its_base),
		TEST(a_lost_receive_note_holds_clients_and_names_the_newest_snapshot),
		TEST(an_owner_rewrites_a_lost_record_even_after_a_failed_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
