/* SPDX-License-Identifier: BSD-2-Clause */
/* How long a volume of the export service stays open, and which connections it admits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "serve/export/demand.h"

#define START_NS (100 * NS_S)

/* What the event yields after so many seconds. The facts begin with the phase. */
#define EXPECT(d, seconds, event, action, ...)                                                     \
	assert_int_equal(demand_step(d, DEMAND_##event, &(struct demand_facts){__VA_ARGS__},       \
				     START_NS + (seconds) * NS_S),                                 \
			 DEMAND_##action)
#define FRESH (&(struct demand){.used_ns = START_NS})

static void it_lingers_after_its_last_use(void **state)
{
	struct demand d = {0};

	EXPECT(&d, 0, CONNECT, NOTHING, DEMAND_OPENING);
	EXPECT(&d, 4, TICK, NOTHING, DEMAND_SERVING);
	EXPECT(&d, 10, TICK, NOTHING, DEMAND_SERVING, .has_clients = true);
	EXPECT(&d, 20, TICK, NOTHING, DEMAND_SERVING, .has_device = true);
	EXPECT(&d, 30, TICK, NOTHING, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 40, TICK, NOTHING, DEMAND_WATCHING, .is_summoned = true);
	EXPECT(&d, 44, TICK, NOTHING, DEMAND_SERVING);
	EXPECT(&d, 45, TICK, NOTHING, DEMAND_PARKING);
	EXPECT(&d, 45, TICK, CLOSE, DEMAND_SERVING);
}

static void a_pin_lasts_while_its_command_repeats_it(void **state)
{
	struct demand d = {0};

	EXPECT(&d, 0, PIN_STEADY, NOTHING, DEMAND_OPENING);
	EXPECT(&d, 2, TICK, NOTHING, DEMAND_WATCHING, .has_vacated = true);
	EXPECT(&d, 2, YIELD, STAY, DEMAND_SERVING);
	assert_true(d.is_steady);
	EXPECT(&d, 6, TICK, NOTHING, DEMAND_SERVING);
	assert_false(d.is_steady);
	EXPECT(&d, 7, TICK, CLOSE, DEMAND_SERVING);

	EXPECT(&d, 10, PIN, NOTHING, DEMAND_SERVING);
	assert_false(d.is_steady);
	EXPECT(&d, 10, RELEASE, STAY, DEMAND_SERVING);
	EXPECT(&d, 10, UNPIN, NOTHING, DEMAND_SERVING);
	EXPECT(&d, 10, RELEASE, CLOSE, DEMAND_SERVING);

	EXPECT(&d, 20, PIN, NOTHING, DEMAND_OPENING, .is_own = true);
	EXPECT(&d, 9000, TICK, NOTHING, DEMAND_SERVING);
	EXPECT(&d, 9000, NAME_MISSING, ADMIT, DEMAND_WATCHING, .is_own = true);
	EXPECT(&d, 9000, NAME_GROWN, LOOK_AGAIN, DEMAND_WATCHING, .is_own = true);
	EXPECT(&d, 9000, NAME_GROWN, ADMIT, DEMAND_WATCHING, .is_own = true, .is_outgrown = true);
	/* The look-up hangs. */
	EXPECT(&d, 9001, TICK, NOTHING, DEMAND_SERVING, .is_own = true, .has_waiters = true);
	EXPECT(&d, 9002, TICK, ADMIT, DEMAND_SERVING, .is_own = true, .has_waiters = true);
}

static void it_serves_on_for_a_minute_of_resync(void **state)
{
	struct demand d = {.used_ns = START_NS};

	EXPECT(&d, 59, TICK, NOTHING, DEMAND_SERVING, .is_catching_up = true);
	assert_true(d.is_overdue);
	EXPECT(&d, 59, CONNECT, NOTHING, DEMAND_SERVING, .is_catching_up = true);
	assert_false(d.is_overdue);
	EXPECT(FRESH, 60, TICK, CLOSE, DEMAND_SERVING, .is_catching_up = true);
}

static void what_holds_others_up_does_not_linger(void **state)
{
	struct demand d = {0};

	EXPECT(FRESH, 1, TICK, CLOSE, DEMAND_WATCHING, .has_vacated = true);
	EXPECT(&d, 0, OPEN, NOTHING, DEMAND_OPENING, .is_snapshot = true);
	EXPECT(&d, 1, TICK, NOTHING, DEMAND_SERVING, .is_snapshot = true);
	EXPECT(&d, 1, CONNECT, NOTHING, DEMAND_SERVING, .is_snapshot = true);
	EXPECT(&d, 2, TICK, CLOSE, DEMAND_SERVING, .is_snapshot = true);
}

static void paths_get_a_new_size_by_a_new_opening(void **state)
{
	EXPECT(FRESH, 1, TICK, CLOSE, DEMAND_SERVING, .has_clients = true, .has_paths = true,
	       .is_outgrown = true);
	EXPECT(FRESH, 1, TICK, NOTHING, DEMAND_SERVING, .has_clients = true, .has_paths = true);
	EXPECT(FRESH, 1, TICK, NOTHING, DEMAND_SERVING, .has_clients = true, .is_outgrown = true);
	EXPECT(FRESH, 1, TICK, NOTHING, DEMAND_SERVING, .has_device = true, .has_paths = true,
	       .is_outgrown = true);
}

static void a_recovery_lasts_until_it_has_had_an_owner(void **state)
{
	struct demand d = {0}, served;

	EXPECT(&d, 0, RECOVER, NOTHING, DEMAND_OPENING);
	EXPECT(&d, 100, TICK, NOTHING, DEMAND_BLIND);
	EXPECT(&d, 159, RELEASE, STAY, DEMAND_WATCHING);
	EXPECT(&d, 159, YIELD, CLOSE, DEMAND_WATCHING);
	EXPECT(&d, 159, TICK, NOTHING, DEMAND_WATCHING);
	served = d;
	EXPECT(&d, 160, TICK, CLOSE, DEMAND_WATCHING);
	EXPECT(&served, 159, TICK, CLOSE, DEMAND_SERVING);
	EXPECT(FRESH, 5, TICK, CLOSE, DEMAND_BLIND);
}

static void it_gives_way_unless_it_is_used(void **state)
{
	EXPECT(FRESH, 0, YIELD, CLOSE, DEMAND_SERVING);
	EXPECT(FRESH, 0, RELEASE, CLOSE, DEMAND_SERVING);
	EXPECT(FRESH, 0, YIELD, STAY, DEMAND_SERVING, .has_clients = true);
	EXPECT(FRESH, 0, YIELD, STAY, DEMAND_OPENING, .has_waiters = true);
	EXPECT(FRESH, 0, YIELD, CLOSE, DEMAND_OPENING);
	EXPECT(FRESH, 0, RELEASE, STAY, DEMAND_OPENING);
	EXPECT(FRESH, 0, YIELD, NOTHING, DEMAND_CLOSING);
}

static void a_take_over_replaces_only_an_unused_watcher(void **state)
{
	EXPECT(FRESH, 0, TAKE_OVER, CLOSE, DEMAND_WATCHING);
	EXPECT(FRESH, 0, TAKE_OVER, CLOSE, DEMAND_BLIND);
	EXPECT(FRESH, 0, TAKE_OVER, NOTHING, DEMAND_TAKING);
	EXPECT(FRESH, 0, TAKE_OVER, NOTHING, DEMAND_WATCHING, .has_clients = true);
	EXPECT(FRESH, 0, OPEN, NOTHING, DEMAND_WATCHING);
}

static void a_move_gets_one_reply(void **state)
{
	struct demand d = {0};

	EXPECT(&d, 0, MOVE, STAY, DEMAND_OPENING);
	EXPECT(&d, 0, MOVE, STAY, DEMAND_SERVING, .has_device = true);
	EXPECT(&d, 0, MOVE, STAY, DEMAND_SERVING, .has_remote_nbd = true);
	EXPECT(&d, 0, MOVE, NOTHING, DEMAND_CLOSING);
	EXPECT(&d, 0, RESUMED, NOTHING, DEMAND_SERVING);
	EXPECT(&d, 0, MOVE, PARK, DEMAND_SERVING, .has_clients = true);
	EXPECT(&d, 1, RESUMED, STAY, DEMAND_SERVING);
	EXPECT(&d, 1, RESUMED, NOTHING, DEMAND_SERVING);
}

static void the_first_standby_reclaims_once_after_a_minute_with_a_path(void **state)
{
#define CANDIDATE .is_preferred = true, .has_paths = true, .has_clients = true
	struct demand d = {0}, former_owner = {0};

	EXPECT(&d, 1, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 30, TICK, NOTHING, DEMAND_BLIND, CANDIDATE);
	EXPECT(&d, 70, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 140, TICK, NOTHING, DEMAND_WATCHING, .is_preferred = true, .has_clients = true);
	EXPECT(&d, 141, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 210, TICK, NOTHING, DEMAND_WATCHING, .has_paths = true, .has_clients = true);
	EXPECT(&d, 211, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 270, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 271, TICK, RECLAIM, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 272, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&d, 400, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&former_owner, 1, TICK, NOTHING, DEMAND_SERVING, CANDIDATE);
	EXPECT(&former_owner, 2, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
	EXPECT(&former_owner, 99, TICK, NOTHING, DEMAND_WATCHING, CANDIDATE);
}

static void connections_that_wait_for_long_are_reported(void **state)
{
	struct demand d = {0};

	EXPECT(&d, 0, TICK, NOTHING, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 1, NAME_UNKNOWN, LOOK_AGAIN, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 1, TICK, REPORT_DELAY, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 1, NAME_SAME, ADMIT, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 2, TICK, NOTHING, DEMAND_SERVING, .has_waiters = true);
	EXPECT(&d, 3, TICK, NOTHING, DEMAND_SERVING, .has_clients = true);
	EXPECT(&d, 4, TICK, NOTHING, DEMAND_SERVING, .has_waiters = true);
}

static void a_new_client_waits_a_while_for_the_new_size(void **state)
{
	struct demand d = {0};

	EXPECT(&d, 0, NAME_GROWN, LOOK_AGAIN, DEMAND_WATCHING);
	EXPECT(&d, 4, NAME_GROWN, LOOK_AGAIN, DEMAND_WATCHING);
	EXPECT(&d, 5, NAME_GROWN, ADMIT, DEMAND_WATCHING);
	EXPECT(&d, 6, NAME_GROWN, LOOK_AGAIN, DEMAND_WATCHING);
	EXPECT(FRESH, 0, NAME_GROWN, CLOSE, DEMAND_SERVING, .is_outgrown = true);
	EXPECT(FRESH, 0, NAME_GROWN, ADMIT, DEMAND_SERVING, .is_outgrown = true,
	       .has_clients = true);
}

static void an_unused_volume_gives_its_name_up(void **state)
{
	EXPECT(FRESH, 0, NAME_MOVED, CLOSE, DEMAND_SERVING, .has_waiters = true);
	EXPECT(FRESH, 0, NAME_REUSED, CLOSE, DEMAND_SERVING, .has_waiters = true);
	EXPECT(FRESH, 0, NAME_MISSING, CLOSE, DEMAND_SERVING, .has_waiters = true);
}

static void a_used_volume_keeps_clients_of_its_namesake_out(void **state)
{
	struct demand d = {0};

	EXPECT(FRESH, 0, NAME_MOVED, REFUSE, DEMAND_SERVING, .has_clients = true);
	EXPECT(FRESH, 0, NAME_MISSING, ADMIT, DEMAND_SERVING, .has_clients = true);
	EXPECT(&d, 0, NAME_REUSED, LOOK_AGAIN, DEMAND_SERVING, .has_clients = true);
	EXPECT(&d, 5, NAME_REUSED, REFUSE, DEMAND_SERVING, .has_clients = true);
}

static void a_deleted_snapshot_ends_unless_it_is_mapped(void **state)
{
	EXPECT(FRESH, 0, NAME_MISSING, CLOSE, DEMAND_SERVING, .is_snapshot = true,
	       .has_clients = true);
	EXPECT(FRESH, 0, NAME_REUSED, REFUSE, DEMAND_SERVING, .is_snapshot = true,
	       .has_device = true);
	EXPECT(FRESH, 0, NAME_MOVED, REFUSE, DEMAND_SERVING, .is_snapshot = true,
	       .has_clients = true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_lingers_after_its_last_use),
		cmocka_unit_test(a_pin_lasts_while_its_command_repeats_it),
		cmocka_unit_test(it_serves_on_for_a_minute_of_resync),
		cmocka_unit_test(what_holds_others_up_does_not_linger),
		cmocka_unit_test(paths_get_a_new_size_by_a_new_opening),
		cmocka_unit_test(a_recovery_lasts_until_it_has_had_an_owner),
		cmocka_unit_test(it_gives_way_unless_it_is_used),
		cmocka_unit_test(a_take_over_replaces_only_an_unused_watcher),
		cmocka_unit_test(a_move_gets_one_reply),
		cmocka_unit_test(the_first_standby_reclaims_once_after_a_minute_with_a_path),
		cmocka_unit_test(connections_that_wait_for_long_are_reported),
		cmocka_unit_test(a_new_client_waits_a_while_for_the_new_size),
		cmocka_unit_test(an_unused_volume_gives_its_name_up),
		cmocka_unit_test(a_used_volume_keeps_clients_of_its_namesake_out),
		cmocka_unit_test(a_deleted_snapshot_ends_unless_it_is_mapped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
