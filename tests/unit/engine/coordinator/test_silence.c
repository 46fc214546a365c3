/* SPDX-License-Identifier: BSD-2-Clause */
/* A store is silent: what its host says, and what follows from it. */
#include "stores.h"
#include "world.h"

#define HUNG (2000 * MS)

/* Let time pass until the host of node 2 is asked. */
static void until_asked(struct world *w)
{
	unsigned before = w->pings[2];

	for (int i = 0; i < 100 && w->pings[2] == before; i++)
		world_run(w, 10 * MS);
	assert_true(w->pings[2] > before);
}

static void told(struct world *w, uint32_t node, uint64_t idle_ns)
{
	co_host_answered(w->co, w->now, node, idle_ns);
	world_step(w);
}

static void hosts_of_stores_that_answer_are_not_asked(void **state)
{
	struct world *w = *state;

	world_run(w, 3000 * MS);
	for (unsigned i = 0; i < ALL; i++)
		assert_int_equal(w->pings[i], 0);
}

static void a_daemon_that_does_not_run_is_down_at_once(void **state)
{
	static const uint64_t idle[] = {CO_NO_DAEMON, HUNG};
	static const enum co_silence why[] = {CO_SILENCE_DEAD, CO_SILENCE_HUNG};
	struct world *w = *state;

	for (unsigned i = 0; i < 2; i++) {
		uint64_t since = w->now;

		w->store[2].silent = true;
		until_asked(w);
		assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], i);
		told(w, 2, idle[i]);
		assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], i + 1);
		assert_true(w->now - since <= 320 * MS); /* not 500 */
		assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN);
		assert_int_equal(world_status(w).replica[2].silence, why[i]);
		w->store[2].silent = false;
		world_run(w, 1000 * MS);
		assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
		assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_NONE);
	}
}

static void a_daemon_that_runs_has_all_the_time_it_had(void **state)
{
	struct world *w = *state;

	w->store[2].silent = true;
	until_asked(w);
	told(w, 2, 50 * MS);
	world_run(w, 200 * MS);
	told(w, 2, 50 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 0);
	world_run(w, 400 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 1);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_BUSY);
}

static void nobody_can_talk_a_store_down_that_answers(void **state)
{
	struct world *w = *state;

	for (int i = 0; i < 300; i++) {
		told(w, 2, i % 2 ? CO_NO_DAEMON : HUNG);
		told(w, 3, CO_NO_DAEMON); /* it holds nothing */
		world_run(w, 3 * MS);
		world_do(w, CO_WRITE, 0, BLOCK, 1);
	}
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 0);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
}

static void what_was_said_of_an_earlier_silence_does_not_count(void **state)
{
	struct world *w = *state;

	told(w, 2, CO_NO_DAEMON); /* it is just starting */
	world_run(w, 300 * MS);	  /* and answers */
	w->store[2].silent = true;
	world_run(w, 400 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 0);
	world_run(w, 300 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 1);
	assert_int_equal(world_status(w).replica[2].silence,
			 CO_SILENCE_HOST); /* nobody has said more */
}

static void the_reason_is_kept_up_to_date(void **state)
{
	struct world *w = *state;
	unsigned before;

	w->store[2].silent = true;
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_HOST);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 1);
	told(w, 2, HUNG); /* the cable is back */
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 2);
	world_run(w, 900 * MS);
	assert_in_range(world_status(w).replica[2].idle_ms, 2850, 2950);
	told(w, 2, HUNG + 900 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 2); /* nothing new */
	before = w->pings[2];
	world_run(w, 5000 * MS);
	assert_in_range(w->pings[2] - before, 4, 6);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_HOST);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 3);
	told(w, 2, HUNG + 5900 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 4);
}

static void a_pong_just_before_a_link_fails_means_no_overload(void **state)
{
	struct world *w = *state;

	w->store[2].silent = true;
	told(w, 2, 0);
	world_run(w, 1000 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 1);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_HOST);
}

/* Leases are renewed all the time, but a store is there for data. */
static void a_store_that_gets_no_data_counts_as_down(void **state)
{
	struct world *w = *state;

	co_data_path_changed(w->co, w->now, 2, false);
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_DATA);
	assert_int_equal(world_status(w).phase, CO_SERVING);
	co_data_path_changed(w->co, w->now, 1, false);
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).phase, CO_SUSPENDED);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 2);
	co_data_path_changed(w->co, w->now, 2, true);
	co_data_path_changed(w->co, w->now, 1, true);
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).phase, CO_SERVING);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(world_status(w).replica[i].state, CO_REPLICA_SYNCED);
}

static void one_that_dies_is_called_silent_again(void **state)
{
	struct world *w = *state;

	co_data_path_changed(w->co, w->now, 2, false);
	world_run(w, 300 * MS);
	w->store[2].silent = true;
	world_run(w, 1000 * MS);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_HOST);
	told(w, 2, CO_NO_DAEMON);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_DEAD);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)

/* The volume goes on without it, and is not opened again and again. */
static void a_disk_of_another_cluster_is_named(void **state)
{
	struct world *w = *state;
	struct pstore *p = &w->store[2];
	struct co_counters before, after;
	struct held *h;
	struct xbd_hdr a;

	pstore_free(p);
	pstore_init(p, 2, &(struct xbd_record){0}, false);
	world_hold(w, 2, XBD_T_CREATE);
	world_run(w, 2000 * MS);
	h = world_take(w, 2, XBD_T_CREATE);
	a = world_reply_to(h, XBD_T_CREATED, XBD_S_CONFLICT);
	world_drop(h);
	co_counters(w->co, &before);
	world_say(w, 2, &a, NULL);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN); /* though it answers */
	world_run(w, 2000 * MS);
	co_counters(w->co, &after);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_ALIEN);
	assert_int_equal(world_status(w).phase, CO_SERVING);
	assert_true(after.opens == before.opens);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(hosts_of_stores_that_answer_are_not_asked),
		TEST(a_daemon_that_does_not_run_is_down_at_once),
		TEST(a_daemon_that_runs_has_all_the_time_it_had),
		TEST(nobody_can_talk_a_store_down_that_answers),
		TEST(what_was_said_of_an_earlier_silence_does_not_count),
		TEST(the_reason_is_kept_up_to_date),
		TEST(a_pong_just_before_a_link_fails_means_no_overload),
		TEST(a_store_that_gets_no_data_counts_as_down),
		TEST(one_that_dies_is_called_silent_again),
		TEST(a_disk_of_another_cluster_is_named),
	};

	return cmocka_run_group_tests_name("coordinator-silence", tests, NULL, NULL);
}
