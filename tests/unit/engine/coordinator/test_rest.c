/* SPDX-License-Identifier: BSD-2-Clause */
/* A volume without requests does without leases, and misses nothing by that. */
#include "stores.h"
#include "world.h"

#define SECOND (1000 * MS)
#define ROOM   (1ull << 40 | XBD_ROOM_SAID)

/* A volume that has had no request for a while. */
static void fall_asleep(struct world *w)
{
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].room = ROOM | XBD_KNOWS_REST;
	world_do(w, CO_WRITE, 0, BLOCK, 1);
	world_run(w, 4 * SECOND);
	assert_true(co_is_resting(w->co));
}

static unsigned count_leases(const struct world *w)
{
	unsigned n = 0;

	for (unsigned i = 0; i < ALL; i++)
		n += w->store[i].got[XBD_T_LEASE];
	return n;
}

static void hold_leases(struct world *w)
{
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_LEASE);
}

static void stores_are_asked_seldom(void **state)
{
	struct world *w = *state;
	unsigned before;

	fall_asleep(w);
	before = count_leases(w);
	world_run(w, 100 * SECOND);
	assert_in_range(count_leases(w) - before, 9 * NODES, 10 * NODES);
	assert_int_equal(w->notes[CO_EVENT_SUSPENDED] + w->notes[CO_EVENT_REPLICA_DOWN], 0);
	assert_int_equal(world_status(w).phase, CO_SERVING);
}

static void the_first_read_asks_for_leases_and_waits_for_nothing_else(void **state)
{
	struct world *w = *state;
	unsigned before;
	struct want *q;

	fall_asleep(w);
	before = count_leases(w);
	assert_true(world_is(world_do(w, CO_READ, 0, BLOCK, 0), 1)); /* no time passes */
	assert_int_equal(count_leases(w) - before, NODES);
	assert_false(co_is_resting(w->co));

	fall_asleep(w);
	hold_leases(w);
	q = world_submit(w, CO_READ, 0, BLOCK, 0);
	world_run(w, 50 * MS);
	assert_false(q->done); /* the data is here, but no lease */
	world_let(w, 0, XBD_T_LEASE);
	world_step(w);
	assert_false(q->done);
	world_let(w, 1, XBD_T_LEASE);
	world_step(w);
	assert_true(q->done && world_is(q, 1));
}

static void a_write_needs_no_lease(void **state)
{
	struct world *w = *state;

	fall_asleep(w);
	hold_leases(w);
	world_do(w, CO_WRITE, 0, BLOCK, 2);
}

/* The answers to a question that asked for no lease come when one is needed. */
static void the_answer_to_another_question_is_no_lease(void **state)
{
	struct world *w = *state;
	struct held *h[NODES];
	struct want *q;

	fall_asleep(w);
	hold_leases(w);
	while (!world_kept(w, 0, XBD_T_LEASE))
		world_run(w, 10 * MS);
	for (uint32_t i = 0; i < NODES; i++) {
		h[i] = world_take(w, i, XBD_T_LEASE);
		assert_int_not_equal(h[i]->s.ver2, 0);
	}
	q = world_submit(w, CO_READ, 0, BLOCK, 0);
	world_step(w);
	for (uint32_t i = 0; i < NODES; i++)
		world_answer(w, h[i]);
	world_run(w, 50 * MS);
	assert_false(q->done);
	for (uint32_t i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_LEASE);
	world_step(w);
	assert_true(q->done);
}

static void a_store_that_goes_and_comes_back_is_noticed(void **state)
{
	struct world *w = *state;

	fall_asleep(w);
	w->store[2].silent = true;
	world_run(w, 11 * SECOND);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], 1);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN);
	assert_int_equal(world_status(w).phase, CO_SERVING);
	world_do(w, CO_WRITE, 0, BLOCK, 3);
	world_run(w, 10 * SECOND);
	assert_true(co_is_resting(w->co)); /* there is nothing to do until it is back */
	w->store[2].silent = false;
	world_run(w, 11 * SECOND);
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
	assert_true(store_is(&w->store[2], 0, 3)); /* nobody had to ask for it */
}

/* Every other answer of its host is lost, too. */
static void why_a_store_is_down_is_known_before_the_volume_rests(void **state)
{
	struct world *w = *state;
	unsigned seen = 0;

	fall_asleep(w);
	w->store[2].silent = true;
	world_do(w, CO_WRITE, 0, BLOCK, 3);
	for (unsigned t = 0; t < 2000 && !co_is_resting(w->co); t++) {
		world_run(w, 10 * MS);
		if (w->pings[2] == seen)
			continue;
		seen = w->pings[2];
		if (seen % 2 == 0)
			co_host_answered(w->co, w->now, 2, CO_NO_DAEMON);
	}
	assert_true(co_is_resting(w->co));
	world_run(w, 5 * SECOND);
	assert_int_equal(world_status(w).replica[2].silence, CO_SILENCE_DEAD);
}

static void without_a_majority_the_volume_is_suspended_all_the_same(void **state)
{
	struct world *w = *state;

	fall_asleep(w);
	w->store[1].silent = w->store[2].silent = true;
	world_run(w, 11 * SECOND);
	assert_int_equal(world_status(w).phase, CO_SUSPENDED);
	w->store[1].silent = w->store[2].silent = false;
	world_run(w, 1 * SECOND);
	assert_int_equal(world_status(w).phase, CO_SERVING);
}

/* Whoever wants to know how the stores are does not get an answer from seconds ago. */
static void stores_are_asked_for_a_status(void **state)
{
	struct world *w = *state;
	unsigned before;

	fall_asleep(w);
	world_run(w, 2 * SECOND);
	before = count_leases(w);
	assert_false(co_has_heard_stores(w->co, w->now));
	world_step(w);
	assert_true(co_has_heard_stores(w->co, w->now));
	world_run(w, 2 * SECOND);
	assert_true(co_is_resting(w->co)); /* who only looks does not wake it */
	assert_int_equal(count_leases(w) - before, NODES);

	w->store[2].silent = true;
	assert_false(co_has_heard_stores(w->co, w->now));
	world_run(w, 400 * MS);
	assert_false(co_has_heard_stores(w->co, w->now));
	world_run(w, 400 * MS);
	assert_true(co_has_heard_stores(w->co, w->now));
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_DOWN);
}

static void a_comparison_keeps_the_stores_pace_and_ends_idle(void **state)
{
	static const struct xbd_list_entry empty[XBD_REGION_BLOCKS];
	struct world *w = *state;
	struct xbd_hdr reply;
	struct held *h;

	for (uint32_t region = 1; region < 300; region++)
		for (unsigned i = 0; i < NODES; i++)
			store_put(&w->store[i], region * XBD_REGION_BLOCKS, XBD_VER(1, 1), 1);
	fall_asleep(w);
	reply = (struct xbd_hdr){.magic = XBD_MAGIC,
				 .version = XBD_VERSION,
				 .type = XBD_T_LEASED,
				 .shard = SHARD,
				 .ver = XBD_VER(world_status(w).epoch, 1),
				 .ver2 = XBD_LEASED_COMPARE | 10,
				 .commit = ROOM | XBD_KNOWS_REST};
	world_hold(w, 1, XBD_T_LIST);
	world_say(w, 0, &reply, NULL);
	world_run(w, MS);
	h = world_take(w, 1, XBD_T_LIST);
	assert_int_equal(h->s.commit, XBD_LIST_SCRUB);
	reply = world_reply_to(h, XBD_T_LIST_R, 0);
	reply.len = sizeof(empty);
	reply.commit = 20 * SECOND;
	world_drop(h);
	world_say(w, 1, &reply, empty);
	world_let(w, 1, XBD_T_LIST);
	world_run(w, 19 * SECOND);
	assert_int_equal(world_counters(w)->compared_regions, 4);
	assert_int_equal(co_count_differing(w->co, 1), 1);
	world_run(w, 10 * SECOND);
	assert_int_equal(world_counters(w)->compared_regions, 290);
	assert_true(world_status(w).compared && co_is_resting(w->co));
}

/* Ends just after a round of renewals, which a write has taken with it. */
static void begin_skipping(struct world *w)
{
	for (unsigned i = 0; i < NODES; i++) {
		w->store[i].room = ROOM | XBD_KNOWS_REST;
		w->store[i].unwatched = true;
	}
	world_run(w, 700 * MS);
	for (unsigned before = count_leases(w); count_leases(w) == before;)
		world_run(w, MS);
	world_run(w, 150 * MS);
	world_do(w, CO_WRITE, 0, BLOCK, 1);
}

static unsigned count_rounds(struct world *w, uint64_t ns)
{
	unsigned before = count_leases(w);

	world_run(w, ns);
	return (count_leases(w) - before) / NODES;
}

static void renewals_are_skipped_only_if_every_store_allows_it(void **state)
{
	struct world *w = *state;

	begin_skipping(w);
	assert_int_equal(count_rounds(w, 1250 * MS), 3);
	w->store[1].unwatched = false;
	assert_int_equal(count_rounds(w, 400 * MS), 1);
	assert_int_equal(count_rounds(w, 1000 * MS), 10);
}

static void a_request_takes_an_overdue_renewal_with_it(void **state)
{
	struct world *w = *state;
	unsigned before;

	begin_skipping(w);
	assert_int_equal(count_rounds(w, 150 * MS), 0);
	before = count_leases(w);
	world_do(w, CO_WRITE, 0, BLOCK, 2);
	assert_int_equal(count_leases(w) - before, NODES);
}

static void a_busy_volume_skips_no_renewal(void **state)
{
	struct world *w = *state;

	begin_skipping(w);
	for (unsigned i = 0; i < 20; i++)
		world_do(w, CO_WRITE, 0, BLOCK, 2);
	assert_int_equal(count_rounds(w, 550 * MS), 2);
}

static void an_outage_after_skipped_renewals_suspends_no_sooner(void **state)
{
	struct world *w = *state;

	begin_skipping(w);
	world_run(w, 390 * MS);
	hold_leases(w);
	assert_int_equal(count_rounds(w, 450 * MS), 5);
	assert_int_equal(w->notes[CO_EVENT_SUSPENDED], 0);
	world_run(w, 150 * MS);
	assert_int_equal(w->notes[CO_EVENT_SUSPENDED], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup_open, world_teardown)
		TEST(stores_are_asked_seldom),
		TEST(the_first_read_asks_for_leases_and_waits_for_nothing_else),
		TEST(a_write_needs_no_lease),
		TEST(the_answer_to_another_question_is_no_lease),
		TEST(a_store_that_goes_and_comes_back_is_noticed),
		TEST(why_a_store_is_down_is_known_before_the_volume_rests),
		TEST(without_a_majority_the_volume_is_suspended_all_the_same),
		TEST(stores_are_asked_for_a_status),
		TEST(a_comparison_keeps_the_stores_pace_and_ends_idle),
		TEST(renewals_are_skipped_only_if_every_store_allows_it),
		TEST(a_request_takes_an_overdue_renewal_with_it),
		TEST(a_busy_volume_skips_no_renewal),
		TEST(an_outage_after_skipped_renewals_suspends_no_sooner),
#undef TEST
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
