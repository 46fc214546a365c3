/* SPDX-License-Identifier: BSD-2-Clause */
/* How much a store is sent, or asked for, at a time. */
#include "world.h"

#define BIG (128u << 10) /* largest write */

static void submit(struct world *w, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		world_submit(w, CO_WRITE, (uint64_t)i * BIG, BIG, (uint8_t)(1 + i));
	world_step(w);
}

/* Acknowledge the oldest write kept for this node, with `room` bytes of memory left there. */
static void ack(struct world *w, uint32_t node, uint64_t room)
{
	struct held *h = world_take(w, node, XBD_T_WRITE);
	struct xbd_hdr a = world_reply_to(h, XBD_T_ACK, XBD_S_OK);

	a.flags = XBD_F_VOTER;
	a.count = h->s.count;
	a.ver2 = room;
	world_say(w, node, &a, NULL);
	world_drop(h);
	world_step(w);
}

static uint64_t completed(struct world *w)
{
	return world_counters(w)->writes;
}

static void a_slow_store_is_sent_a_window_and_holds_nobody_up(void **state)
{
	struct world *w = *state;
	uint64_t before = completed(w);
	unsigned first;

	world_hold(w, 2, XBD_T_WRITE);
	submit(w, 40);
	assert_int_equal(completed(w) - before, 40); /* by the two others */
	first = world_kept(w, 2, XBD_T_WRITE);
	assert_in_range(first, 1, 39); /* the rest waits here, not there */
	world_answer(w, world_take(w, 2, XBD_T_WRITE));
	world_step(w);
	assert_true(world_kept(w, 2, XBD_T_WRITE) >= first); /* one went, at least one came */
	world_let(w, 2, XBD_T_WRITE);
	world_run(w, 10 * MS);
	for (uint32_t i = 0; i < 40; i++)
		assert_true(store_is(&w->store[2], i * 32, (uint8_t)(1 + i)));
	assert_int_equal(world_counters(w)->lagged, 0);
}

static void a_store_is_sent_more_only_if_it_has_memory(void **state)
{
	struct world *w = *state;

	world_hold(w, 2, XBD_T_WRITE);
	submit(w, 40);
	for (unsigned i = 0; i < 8; i++)
		ack(w, 2, 0);
	assert_int_equal(world_kept(w, 2, XBD_T_WRITE), 4); /* the least room that is assumed */
	ack(w, 2, 64u << 20);
	assert_true(world_kept(w, 2, XBD_T_WRITE) > 4);
}

static void hold_all(struct world *w, uint8_t type)
{
	for (uint32_t node = 0; node < NODES; node++)
		world_hold(w, node, type);
}

static void let_all(struct world *w, uint8_t type)
{
	for (uint32_t node = 0; node < NODES; node++)
		world_let(w, node, type);
	world_run(w, 20 * MS);
}

/* Blocks that the kept messages of a type carry or request, without repetitions of writes. */
static unsigned count_blocks(const struct world *w, uint8_t type)
{
	unsigned n = 0;

	for (const struct held *h = w->held; h; h = h->next)
		n += h->s.type == type && !h->s.flags ? h->s.count : 0;
	return n;
}

/* How many of 60 small requests leave while no store answers. */
static unsigned measure_window(struct world *w, enum co_kind kind)
{
	uint8_t type = kind == CO_WRITE ? XBD_T_WRITE : XBD_T_READ;
	unsigned n;

	hold_all(w, type);
	for (unsigned i = 0; i < 60; i++)
		world_submit(w, kind, (uint64_t)i * BLOCK, BLOCK, 1);
	world_run(w, MS);
	n = count_blocks(w, type);
	let_all(w, type);
	return kind == CO_WRITE ? n / NODES : n;
}

static void late_answers_are_no_loss(void **state)
{
	struct world *w = *state;
	unsigned writes = measure_window(w, CO_WRITE), reads = measure_window(w, CO_READ);

	assert_in_range(writes, 1, 59);
	assert_in_range(reads, 1, 59);
	hold_all(w, XBD_T_WRITE);
	hold_all(w, XBD_T_READ);
	submit(w, 1);
	world_submit(w, CO_READ, BIG, BIG, 0);
	world_run(w, 25 * MS);
	assert_true(world_counters(w)->retransmits && world_counters(w)->read_retries);
	let_all(w, XBD_T_WRITE);
	let_all(w, XBD_T_READ);
	assert_true(measure_window(w, CO_WRITE) >= writes);
	assert_true(measure_window(w, CO_READ) >= reads);
}

static void lost_writes_make_the_window_smaller(void **state)
{
	struct world *w = *state;

	hold_all(w, XBD_T_WRITE);
	submit(w, 1);
	for (uint32_t node = 0; node < NODES; node++)
		world_drop(world_take(w, node, XBD_T_WRITE));
	world_run(w, 20 * MS);
	let_all(w, XBD_T_WRITE);
	assert_int_equal(completed(w), 1);
	assert_in_range(measure_window(w, CO_WRITE), 1, 31);
}

static void lost_reads_make_the_window_smaller(void **state)
{
	struct world *w = *state;
	struct want *q;

	hold_all(w, XBD_T_READ);
	q = world_submit(w, CO_READ, 0, BIG, 0);
	world_drop(world_take(w, w->held->node, XBD_T_READ));
	world_run(w, 30 * MS);
	let_all(w, XBD_T_READ);
	assert_true(q->done && !q->r.res);
	assert_in_range(measure_window(w, CO_READ), 1, 31);
}

static void writes_that_waited_leave_for_all_stores_together(void **state)
{
	struct world *w = *state;

	hold_all(w, XBD_T_WRITE);
	submit(w, 3);
	ack(w, 0, 64u << 20);
	assert_int_equal(world_kept(w, 0, XBD_T_WRITE), 0); /* one store is no quorum */
	ack(w, 1, 64u << 20);
	ack(w, 2, 64u << 20);
	for (uint32_t node = 0; node < NODES; node++)
		assert_int_equal(world_kept(w, node, XBD_T_WRITE), 2);
	let_all(w, XBD_T_WRITE);
}

/* If this host's queue has silenced them, the initial windows would fill it again. */
static void windows_stay_small_if_all_stores_were_down(void **state)
{
	struct world *w = *state;

	lost_writes_make_the_window_smaller(state);
	for (uint32_t node = 0; node < NODES; node++)
		w->store[node].silent = true;
	world_run(w, 800 * MS);
	assert_int_equal(w->notes[CO_EVENT_REPLICA_DOWN], NODES);
	for (uint32_t node = 0; node < NODES; node++)
		w->store[node].silent = false;
	world_run(w, 500 * MS);
	assert_in_range(measure_window(w, CO_WRITE), 1, 31);
}

/* On a slow link a write takes seconds, and one replica is always the last. */
static void a_replica_lags_only_behind_the_quorum(void **state)
{
	struct world *w = *state;

	hold_all(w, XBD_T_WRITE);
	submit(w, 1);
	world_run(w, 1500 * MS);
	world_let(w, 0, XBD_T_WRITE);
	world_let(w, 1, XBD_T_WRITE);
	world_run(w, 900 * MS);
	assert_int_equal(completed(w), 1);
	assert_int_equal(world_counters(w)->lagged, 0);
	world_run(w, 200 * MS);
	assert_int_equal(world_counters(w)->lagged, 1);
}

static void a_trim_does_not_wait_for_the_window(void **state)
{
	struct world *w = *state;
	const uint64_t at = 100ull * BIG;

	world_do(w, CO_WRITE, at, BLOCK, 1);
	hold_all(w, XBD_T_WRITE);
	submit(w, 4);
	world_submit(w, CO_TRIM, at, BLOCK, 0);
	world_step(w);
	world_drop(world_take(w, 0, XBD_T_WRITE));
	assert_int_equal(world_kept(w, 0, XBD_T_WRITE), 1);
	for (const struct held *h = w->held; h; h = h->next)
		assert_true(h->node != 0 || h->s.flags == XBD_F_TRIM);
	let_all(w, XBD_T_WRITE);
}

/* Blocks in the kept writes to a node. */
static unsigned count_sent_blocks(const struct world *w, uint32_t node)
{
	unsigned n = 0;

	for (const struct held *h = w->held; h; h = h->next) {
		if (h->node != node || h->s.type != XBD_T_WRITE)
			continue;
		for (unsigned unit = 0; unit < h->s.count * 4u; unit += 4)
			n += !h->s.skip || !(h->skip.bits[unit / 64] >> unit % 64 & 1);
	}
	return n;
}

/* Blocks of a large write that leave on new paths, if the first ones are queued for delay_ns. */
static unsigned send_first_write(struct world *w, uint64_t delay_ns)
{
	for (uint32_t node = 0; node < NODES; node++)
		co_address_changed(w->co, w->now, node);
	world_run(w, 100 * MS); /* a lease measures the empty paths */
	hold_all(w, XBD_T_WRITE);
	hold_all(w, XBD_T_LEASE);
	submit(w, 1);
	world_run(w, delay_ns);
	assert_int_equal(count_sent_blocks(w, 0), 2);
	for (uint32_t node = 0; node < NODES; node++)
		world_answer(w, world_take(w, node, XBD_T_LEASE));
	world_step(w);
	return count_sent_blocks(w, 0);
}

static void a_fast_link_doubles_the_window_within_a_write(void **state)
{
	assert_int_equal(send_first_write(*state, MS), 2 + 4);
	assert_int_equal(world_counters(*state)->split_writes, 0);
}

static void a_slow_link_gets_a_write_window_by_window(void **state)
{
	assert_in_range(send_first_write(*state, 60 * MS), 3, 4);
	assert_int_equal(world_counters(*state)->split_writes, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup_open, world_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_slow_store_is_sent_a_window_and_holds_nobody_up),
		TEST(a_store_is_sent_more_only_if_it_has_memory),
		TEST(a_replica_lags_only_behind_the_quorum),
		TEST(windows_stay_small_if_all_stores_were_down),
		TEST(a_trim_does_not_wait_for_the_window),
		TEST(a_fast_link_doubles_the_window_within_a_write),
		TEST(a_slow_link_gets_a_write_window_by_window),
		TEST(late_answers_are_no_loss),
		TEST(lost_writes_make_the_window_smaller),
		TEST(lost_reads_make_the_window_smaller),
		TEST(writes_that_waited_leave_for_all_stores_together),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
