/* SPDX-License-Identifier: BSD-2-Clause */
/* Pins and bases keep what is needed and no more, and clients never run on the wrong base. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/time.h"
#include "book/bases.h"
#include "book/changes.h"
#include "fake_coordinator.h"

static const struct xbd_uuid volume = {{7}};
static struct co *co;
static uint64_t now;
static uint32_t last_id;
static bool has_clients_now;

static int open_base(void *ctx, const struct xbd_book_base *base)
{
	return 0;
}

static void close_base(void *ctx)
{
}

static bool has_clients(void *ctx)
{
	return has_clients_now;
}

static void settle(void)
{
	do
		(void)ledger_tick(co->ledger, now);
	while (fake_step(co) || ledger_deadline(co->ledger) <= now);
}

static void reopen(bool is_clone, bool maintenance)
{
	static const struct ledger_base_effects effects = {open_base, close_base, NULL,
							   has_clients};

	ledger_free(co->ledger);
	co->ledger = ledger_new(co, &volume);
	ledger_use_bases(co->ledger, &(struct ledger_base_config){.effects = &effects,
								  .is_clone = is_clone,
								  .maintenance = maintenance});
	settle();
}

static int setup(void **state)
{
	co = calloc(1, sizeof(*co));
	has_clients_now = false;
	reopen(false, false);
	return 0;
}

static int teardown(void **state)
{
	ledger_free(co->ledger);
	free(co);
	return 0;
}

static struct xbd_uuid id_of(uint32_t number)
{
	struct xbd_uuid id = {{0}};

	memcpy(&id, &number, sizeof(number));
	return id;
}

static int run(struct ledger_change *request, const struct ledger_kind *kind)
{
	const struct ledger_change *c;

	request->kind = kind;
	request->id = id_of(++last_id);
	c = ledger_submit(co->ledger, now, request);
	settle();
	return c->res;
}

/* Snapshots are named by a letter, which is also their id. */
static void create(char name)
{
	struct ledger_create c = {.name = {name}, .snapshot = id_of((uint8_t)name)};

	assert_int_equal(run(&c.change, &ledger_create_kind), 0);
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

static void end_flattening(void)
{
	assert_int_equal(co->status.flatten, -EINPROGRESS);
	co->status.flatten = 0;
	settle();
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

static void chains_of_rollbacks_end_at_the_limit(void **state)
{
	char name = 'a';

	create(name);
	for (unsigned depth = 1; depth <= XBD_BASES_DEEP; depth++) {
		assert_int_equal(roll_back(name), 0);
		assert_int_equal(co->base.from[0] == 0, depth > 1);
		create(++name);
	}
	assert_int_equal(roll_back(name), -ELOOP);
	assert_false(co->holds_clients);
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

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_snapshot_goes_with_the_last_of_thousands_of_pins),
		TEST(a_clone_serves_only_once_it_has_had_its_base),
		TEST(a_rollback_is_flattened_by_the_next_owner_too),
		TEST(chains_of_rollbacks_end_at_the_limit),
		TEST(a_failed_rollback_lets_clients_in_again),
		TEST(a_deleted_volume_keeps_only_pinned_snapshots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
