/* SPDX-License-Identifier: BSD-2-Clause */
/* Which replicas are members: those that move, stores that are old copies of themselves, in-sync
 * mode. */
#include <errno.h>
#include <string.h>

#include "world.h"

#define HOME(i) ((i) * 100ull * BLOCK)

static void fill(struct world *w)
{
	for (uint32_t i = 0; i < 10; i++)
		world_do(w, CO_WRITE, HOME(i), BLOCK, (uint8_t)(1 + i));
}

static void has_all(struct world *w, uint32_t node)
{
	for (uint32_t i = 0; i < 10; i++)
		assert_true(store_is(&w->store[node], i * 100, (uint8_t)(1 + i)));
}

static void a_replica_moves_and_the_old_store_counts_until_the_new_one_has_all(void **state)
{
	struct world *w = *state;

	fill(w);
	world_hold(w, SPARE, XBD_T_SYNC);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 300 * MS);
	has_all(w, SPARE);
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_LEARNER);
	w->store[0].silent = true; /* 1, which is to leave, and 2 are still a majority */
	world_run(w, 1000 * MS);
	world_do(w, CO_WRITE, HOME(0), BLOCK, 1);
	w->store[0].silent = false;
	world_let(w, SPARE, XBD_T_SYNC);
	world_run(w, 2000 * MS);
	assert_int_equal(w->notes[CO_EVENT_MOVED], 1);
	assert_int_equal(w->notes[CO_EVENT_BLANK], 0); /* nothing that anybody has to look into */
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_SYNCED);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_NONE);
	assert_int_equal(world_status(w).n, 3);
	assert_true(w->store[1].st.retired);
	has_all(w, SPARE);
}

/* ... as in a volume with five replicas. */
static void without_a_free_slot_the_new_store_takes_the_place_at_once(void **state)
{
	struct world *w = *state;

	fill(w);
	w->store[0].silent = true;
	world_run(w, 700 * MS);
	w->store[SPARE].slot = 1;
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), -EBUSY); /* 2 alone is too few */
	w->store[0].silent = false;
	world_run(w, 1000 * MS);
	world_hold(w, SPARE, XBD_T_SYNC);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), 0);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), 0); /* the same again */
	world_run(w, 300 * MS);
	world_do(w, CO_WRITE, HOME(0), BLOCK, 1); /* clients go on */
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_LEARNER);
	world_let(w, SPARE, XBD_T_SYNC);
	world_run(w, 2000 * MS);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_SYNCED);
	assert_int_equal(world_status(w).n, 3);
	has_all(w, SPARE);
	w->store[0].silent = true; /* the new one counts */
	world_run(w, 700 * MS);
	world_do(w, CO_READ, HOME(0), BLOCK, 1);
	world_do(w, CO_WRITE, HOME(0), BLOCK, 1);
}

static void a_store_is_not_replaced_while_another_lacks_a_complete_write(void **state)
{
	struct world *w = *state;

	w->store[SPARE].slot = 1;
	world_hold(w, 2, XBD_T_WRITE);
	world_do(w, CO_WRITE, HOME(0), BLOCK, 7); /* 0 and 1 have it */
	world_run(w, 200 * MS);			  /* it seems to be lost on the way to 2 */
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), -EBUSY);
	world_let(w, 2, XBD_T_WRITE);
	world_run(w, 10 * MS);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), 0);
}

static void a_replica_comes_back_to_the_place_that_it_had(void **state)
{
	struct world *w = *state;

	fill(w);
	w->store[SPARE].slot = 1;
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, SPARE), 0);
	world_run(w, 2000 * MS);
	has_all(w, SPARE);
	w->store[1].st.retired = 1; /* by the command that has moved it */
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, 1), 0);
	world_run(w, 3000 * MS);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_SYNCED);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 1, 1), 0); /* asked again */
	has_all(w, 1);
	w->store[0].silent = true; /* it counts */
	world_run(w, 700 * MS);
	world_do(w, CO_WRITE, HOME(0), BLOCK, 1);
}

static void after_a_move_any_two_of_the_new_members_open_the_volume(void **state)
{
	struct world *w = *state;

	fill(w);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 2000 * MS);
	assert_true(w->store[1].st.retired);
	w->store[0].silent = true;
	w->shard.node[3] = SPARE; /* as the catalogue says by now */
	w->shard.node[1] = XBD_SLOT_NONE;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 2000 * MS);
	assert_true(co_is_serving(w->co));
	assert_true(world_is(world_do(w, CO_READ, HOME(4), BLOCK, 0), 5));
}

static void an_older_catalogue_does_not_bring_back_who_has_left(void **state)
{
	struct world *w = *state;

	fill(w);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_hold(w, 1, XBD_T_RETIRE);
	world_run(w, 2000 * MS);
	assert_false(w->store[1].st.retired);
	world_new_co(w); /* from the catalogue as it was before the move */
	co_open(w->co, w->now);
	world_run(w, 2000 * MS);
	assert_true(co_is_serving(w->co)); /* 0 and 2 are two of three */
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_LEFT);
	assert_memory_equal(&w->store[0].st.rec.member[3], &w->store[SPARE].st.store, 16);
	world_let(w, 1, XBD_T_RETIRE);
	world_run(w, 300 * MS);
	assert_true(w->store[1].st.retired);
}

static void a_write_in_flight_when_a_store_joins_reaches_it(void **state)
{
	struct world *w = *state;
	struct want *q;

	for (uint32_t i = 0; i < 3; i++)
		world_hold(w, i, XBD_T_WRITE);
	q = world_submit(w, CO_WRITE, HOME(0), BLOCK, 7);
	world_hold(w, SPARE, XBD_T_SYNC);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 20 * MS); /* nobody has the write yet: no list names its region */
	for (uint32_t i = 0; i < 3; i++)
		world_let(w, i, XBD_T_WRITE);
	assert_true(q->done);
	world_let(w, SPARE, XBD_T_SYNC);
	world_run(w, 2000 * MS);
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_SYNCED);
	assert_true(store_is(&w->store[SPARE], 0, 7));
}

static void who_has_left_comes_back_only_after_it_dropped_its_data(void **state)
{
	struct world *w = *state;

	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_hold(w, 1, XBD_T_RETIRE);
	world_run(w, 2000 * MS);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_LEFT);
	assert_int_equal(co_move(w->co, w->now, 0, 2, 1, 1), -EBUSY);
	world_let(w, 1, XBD_T_RETIRE);
	world_run(w, 100 * MS);
	assert_int_equal(co_move(w->co, w->now, 0, 2, 1, 1), 0);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_DOWN); /* not asked yet */
}

static void a_move_that_is_given_up_leaves_nothing(void **state)
{
	struct world *w = *state;

	fill(w);
	world_hold(w, SPARE, XBD_T_SYNC);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 300 * MS);
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_LEARNER);
	assert_int_equal(co_move_cancel(w->co, w->now, 0, 3), 0);
	assert_int_equal(co_move_cancel(w->co, w->now, 0, 3), 0); /* again: nothing happens */
	world_let(w, SPARE, XBD_T_SYNC);			  /* too late */
	world_run(w, 1000 * MS);
	assert_true(w->store[SPARE].st.retired);
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_NONE);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(world_status(w).replica[i].state, CO_REPLICA_SYNCED);
	assert_int_equal(w->notes[CO_EVENT_MOVED], 0);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0); /* after all */
	world_run(w, 2000 * MS);
	has_all(w, SPARE);
	assert_int_equal(co_move_cancel(w->co, w->now, 0, 3), -EALREADY);
}

static void moves_keep_to_their_limit(void **state)
{
	struct world *w = *state;

	for (uint32_t i = 0; i < 32; i++) /* 16 regions, 4 MiB */
		world_do(w, CO_WRITE, i * 32ull * BLOCK, 32 * BLOCK, 1);
	co_limit_moves(w->co, w->now, 4u << 20);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 500 * MS);
	assert_in_range(world_counters(w)->moved, 256, 640); /* blocks; 512 is the half */
	co_limit_moves(w->co, w->now, CO_MOVES_PAUSED);
	world_run(w, 100 * MS);
	assert_in_range(world_counters(w)->moved, 256, 640);
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_LEARNER);
	co_limit_moves(w->co, w->now, CO_MOVES_UNLIMITED);
	world_run(w, 1000 * MS);
	assert_int_equal(world_counters(w)->moved, 1024);
	assert_int_equal(w->notes[CO_EVENT_MOVED], 1);
}

/* The catalogue says that the move is under way. */
static void new_owner_in_a_move(struct world *w)
{
	w->shard.node[3] = SPARE;
	w->shard.joining = 1 << 3;
	w->shard.leaving = 1 << 1;
	world_new_co(w);
	co_open(w->co, w->now);
}

static void who_leaves_agrees_to_a_change_that_another_owner_had_begun(void **state)
{
	struct world *w = *state;
	struct xbd_uuid none = {{0}};

	fill(w);
	world_hold(w, 0, XBD_T_ACCEPT);
	world_hold(w, 1, XBD_T_ACCEPT);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	for (int i = 0; i < 2000 && !memcmp(&w->store[2].st.rec.member[3], &none, 16); i++)
		world_run(w, MS);
	assert_memory_not_equal(&w->store[2].st.rec.base[1], &none, 16); /* not over yet */
	w->store[0].silent = true; /* of the old members 1 and 2 are left, of the new 2 and 3 */
	new_owner_in_a_move(w);
	world_let(w, 1, XBD_T_ACCEPT);
	world_run(w, 3000 * MS);
	assert_true(co_is_serving(w->co));
	assert_true(world_is(world_do(w, CO_READ, HOME(4), BLOCK, 0), 5));
	assert_true(w->store[1].st.retired);
}

static void who_has_dropped_its_data_already_is_no_more_waited_for(void **state)
{
	struct world *w = *state;

	fill(w);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	world_run(w, 2000 * MS);
	assert_true(w->store[1].st.retired);
	new_owner_in_a_move(w);
	world_run(w, 2000 * MS);
	assert_true(co_is_serving(w->co));
	assert_int_equal(world_status(w).replica[3].state, CO_REPLICA_SYNCED);
	assert_int_equal(world_status(w).replica[1].state, CO_REPLICA_NONE);
}

static void a_move_that_makes_no_sense_is_refused(void **state)
{
	struct world *w = *state;

	assert_int_equal(co_move(w->co, w->now, 1, 1, 3, SPARE), -EINVAL); /* no such shard */
	assert_int_equal(co_move(w->co, w->now, 0, 4, 3, SPARE), -EINVAL); /* nobody there */
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, 2), -EINVAL);	   /* has one already */
	assert_int_equal(co_move(w->co, w->now, 0, 1, 2, SPARE), -EBUSY);  /* slot in use */
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0);
	assert_int_equal(co_move(w->co, w->now, 0, 1, 3, SPARE), 0); /* the same again */
	world_run(w, 2000 * MS);
	assert_int_equal(w->notes[CO_EVENT_MOVED], 1);
}

/* The store of `node` as it is now, to be put back later. */
static struct xbd_state copy(const struct world *w, uint32_t node)
{
	return w->store[node].st;
}

static void restart(struct world *w, uint32_t node, uint32_t count, uint32_t id)
{
	w->store[node].st.boot = XBD_BOOT(count, id);
	w->store[node].before = w->store[node].st.prom;
}

static void an_old_copy_is_noticed_by_the_coordinator_that_knew_the_newer_start(void **state)
{
	struct world *w = *state;

	fill(w);
	restart(w, 2, 7, 1000);
	world_run(w, 300 * MS);
	assert_int_equal(w->notes[CO_EVENT_OLD_COPY], 0);
	assert_int_equal(w->store[0].st.seen[2].boot, XBD_BOOT(7, 1000)); /* its peers know */
	store_put(&w->store[2], 100, 0, 0); /* it has lost something it acknowledged ... */
	restart(w, 2, 7, 2000);		    /* ... and starts the same start another time */
	world_run(w, 3000 * MS);
	assert_true(w->notes[CO_EVENT_OLD_COPY] >= 1);
	assert_true(co_is_serving(w->co));
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
	has_all(w, 2);
	/* under another name, so that no older record counts it */
	assert_memory_not_equal(&w->store[2].st.store, &w->shard.rec.member[2], 16);
	assert_memory_equal(&w->store[0].st.rec.member[2], &w->store[2].st.store, 16);
}

static void an_old_copy_counts_in_no_quorum(void **state)
{
	struct world *w = *state;
	struct xbd_state old;

	old = copy(w, 2);
	fill(w);
	restart(w, 2, 7, 1000);
	world_run(w, 300 * MS);
	w->store[2].st = old;
	restart(w, 2, 6, 2000);
	w->store[0].silent = true; /* 1 remembers the later start of 2 */
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 5000 * MS);
	assert_false(co_is_serving(w->co)); /* what 2 says it has is not to be relied upon */
	w->store[0].silent = false;
	world_run(w, 8000 * MS);
	assert_true(co_is_serving(w->co));
	has_all(w, 2);
}

static void in_in_sync_mode_all_who_are_there_have_a_write_before_it_is_done(void **state)
{
	struct world *w = *state;
	struct want *q;

	w->shard.rec.mode = XBD_MODE_IN_SYNC;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).w, 3);
	world_hold(w, 2, XBD_T_WRITE);
	q = world_submit(w, CO_WRITE, 0, BLOCK, 7);
	world_run(w, 100 * MS);
	assert_false(q->done);
	w->store[2].silent = true;
	world_run(w, 3000 * MS);
	assert_true(q->done); /* by the two that are left */
	assert_int_equal(world_status(w).w, 2);
	w->store[1].silent = true; /* one copy is too few */
	world_run(w, 3000 * MS);
	q = world_submit(w, CO_WRITE, 0, BLOCK, 8);
	world_run(w, 3000 * MS);
	assert_false(q->done);
	w->store[1].silent = w->store[2].silent = false;
	world_let(w, 2, XBD_T_WRITE);
	world_run(w, 5000 * MS);
	assert_true(q->done);
	assert_int_equal(world_status(w).w, 3);
}

/* The way back to a pair was begun and given up, and the witness has not returned meanwhile. */
static void the_mode_of_a_pair_ends_with_its_witness(void **state)
{
	struct world *w = *state;

	w->shard.node[XBD_SLOT_WITNESS] = SPARE;
	w->shard.rec.mode = XBD_MODE_IN_SYNC;
	w->shard.rec.min_copies = 1;
	w->store[SPARE].slot = XBD_SLOT_WITNESS;
	w->store[SPARE].silent = true;
	world_new_co(w);
	for (unsigned i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_ACCEPT);
	co_open(w->co, w->now);
	world_run(w, 400 * MS);
	assert_int_equal(world_status(w).phase, CO_ACCEPTING);
	assert_int_equal(co_set_witness(w->co, w->now, 0, XBD_SLOT_NONE, NULL), 0);
	for (unsigned i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_ACCEPT);
	world_run(w, 400 * MS);
	assert_int_equal(world_status(w).replica[XBD_SLOT_WITNESS].state, CO_REPLICA_NONE);
	assert_int_equal(world_status(w).least_acks, 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_replica_moves_and_the_old_store_counts_until_the_new_one_has_all),
		TEST(without_a_free_slot_the_new_store_takes_the_place_at_once),
		TEST(a_store_is_not_replaced_while_another_lacks_a_complete_write),
		TEST(a_replica_comes_back_to_the_place_that_it_had),
		TEST(after_a_move_any_two_of_the_new_members_open_the_volume),
		TEST(an_older_catalogue_does_not_bring_back_who_has_left),
		TEST(a_write_in_flight_when_a_store_joins_reaches_it),
		TEST(who_has_left_comes_back_only_after_it_dropped_its_data),
		TEST(a_move_that_is_given_up_leaves_nothing),
		TEST(moves_keep_to_their_limit),
		TEST(who_leaves_agrees_to_a_change_that_another_owner_had_begun),
		TEST(who_has_dropped_its_data_already_is_no_more_waited_for),
		TEST(a_move_that_makes_no_sense_is_refused),
		TEST(an_old_copy_is_noticed_by_the_coordinator_that_knew_the_newer_start),
		TEST(an_old_copy_counts_in_no_quorum),
		TEST(in_in_sync_mode_all_who_are_there_have_a_write_before_it_is_done),
		cmocka_unit_test_setup_teardown(the_mode_of_a_pair_ends_with_its_witness,
						world_setup, world_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
