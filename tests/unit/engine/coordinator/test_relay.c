/* SPDX-License-Identifier: BSD-2-Clause */
/* When writes are relayed, by which heads, and what a path or a head that fails costs. */
#include "world.h"

#include <string.h>

#include "engine/coordinator/state/link.h"

#define ROOM   (1ull << 40 | XBD_ROOM_SAID)
#define LOADED (1u << 20)

static void set_port(struct world *w, uint32_t node, uint16_t port)
{
	co_set_node_address(w->co, node, &(struct xbd_endpoint){.port = port});
}

static int set_up(void **state)
{
	struct world *w;

	world_setup(state);
	w = *state;
	for (uint32_t i = 0; i < NODES; i++) {
		w->store[i].room = ROOM | XBD_FORWARDS;
		set_port(w, i, (uint16_t)(100 + i));
	}
	co_open(w->co, w->now);
	world_step(w);
	world_run(w, 10 * MS); /* the first leases */
	world_open_windows(w);
	w->backlog = LOADED;
	return 0;
}

/* The stores reply at once, so the earlier writes that make up a backlog are simulated. */
static void write_behind_others(struct world *w, uint64_t offset, uint32_t len)
{
	for (uint32_t i = 0; i < NODES; i++)
		co_writes_to(w->co, i)->in_flight += BLOCK;
	world_do(w, CO_WRITE, offset, len, 1);
	for (uint32_t i = 0; i < NODES; i++)
		co_writes_to(w->co, i)->in_flight -= BLOCK;
}

/* A write each millisecond, counted from zero. Each must be complete without a retransmission. */
static void write_for(struct world *w, unsigned ms)
{
	memset(w->headed, 0, sizeof(w->headed));
	w->direct = 0;
	for (unsigned i = 0; i < ms; i++) {
		write_behind_others(w, (uint64_t)(i % 64) * BLOCK, BLOCK);
		world_run(w, MS);
	}
}

static void writes_go_directly_while_the_link_has_room(void **state)
{
	struct world *w = *state;

	for (unsigned i = 0; i < 20; i++) { /* a burst now and then is no load */
		w->backlog = i % 2 ? LOADED : 0;
		write_for(w, 2);
	}
	assert_int_equal(world_counters(w)->relayed, 0);
	assert_int_equal(w->store[0].got[XBD_T_PEER], 0);
}

static void the_backlog_is_not_queried_at_depth_1(void **state)
{
	struct world *w = *state;

	for (unsigned i = 0; i < 20; i++) {
		world_do(w, CO_WRITE, 0, BLOCK, 1);
		world_run(w, MS);
	}
	assert_int_equal(w->backlog_calls, 0);
}

static void a_short_queue_counts_only_for_a_slow_writer(void **state)
{
	struct world *w = *state;

	w->backlog = 3 * BLOCK;
	for (unsigned i = 0; i < 20; i++) { /* on a fast NIC, not yet reported as sent */
		write_behind_others(w, 0, 8 * BLOCK);
		world_run(w, MS);
	}
	assert_int_equal(world_counters(w)->relayed, 0);
	write_for(w, 20); /* behind the writes of other volumes */
	write_for(w, 10);
	assert_int_equal(w->direct, 0);
}

static void under_load_each_write_is_sent_once_and_heads_rotate(void **state)
{
	struct world *w = *state;

	write_for(w, 20);
	write_for(w, 48);
	assert_int_equal(w->direct, 0);
	for (uint32_t i = 0; i < NODES; i++) {
		assert_int_equal(w->headed[i], 16);
		assert_int_equal(w->store[i].got[XBD_T_PEER], 2);
	}
	write_for(w, 0);
	world_do(w, CO_WRITE, 0, XBD_OP_BLOCKS * BLOCK, 2);
	for (uint32_t i = 0; i < NODES; i++)
		assert_true(w->headed[i] > 0);
}

static void relaying_ends_a_second_after_the_queue_is_gone(void **state)
{
	struct world *w = *state;

	write_for(w, 20);
	w->backlog = 0;
	write_for(w, 900);
	assert_int_equal(w->direct, 0);
	write_for(w, 200);
	write_for(w, 10);
	assert_int_equal(w->direct, 10 * NODES);
}

/* A client that gets 2 direct writes a millisecond, behind a queue that the socket does not see, or
 * so many relayed ones. Returns the milliseconds of relaying. */
static unsigned write_behind_a_short_queue(struct world *w, unsigned ms, unsigned relayed_rate)
{
	unsigned relayed_ms = 0;

	w->backlog = 0;
	for (; ms; ms--) {
		uint64_t before = world_counters(w)->relayed;
		bool relayed = false;

		for (unsigned i = 0; i < (relayed ? relayed_rate : 2); i++) {
			for (uint32_t node = 0; node < NODES; node++)
				co_writes_to(w->co, node)->queue_ns = 2 * MS;
			world_do(w, CO_WRITE, (uint64_t)i * BLOCK, BLOCK, 1);
			relayed = world_counters(w)->relayed != before;
		}
		relayed_ms += relayed;
		world_run(w, MS);
	}
	return relayed_ms;
}

static void a_relay_that_is_faster_starts_at_once_and_stays(void **state)
{
	assert_in_range(write_behind_a_short_queue(*state, 100, 5), 70, 100);
	assert_in_range(write_behind_a_short_queue(*state, 5000, 5), 4900, 5000);
}

static void a_relay_that_is_not_faster_is_tried_ever_less_often(void **state)
{
	assert_in_range(write_behind_a_short_queue(*state, 3000, 2), 1, 300);
	assert_in_range(write_behind_a_short_queue(*state, 5000, 2), 0, 70);
}

static void a_faster_relay_ends_with_the_load(void **state)
{
	struct world *w = *state;

	write_behind_a_short_queue(w, 500, 5);
	write_for(w, 150);
	write_for(w, 10);
	assert_int_equal(w->direct, 10 * NODES);
}

/* All paths have a queuing delay, whatever its cause. */
static struct delay {
	uint64_t queue_ms, pong_ms;
	unsigned run_percent, wait_percent; /* of this host's thread */
	uint64_t flushed_backlog;	    /* drains before the next write */
	struct co *neighbor;		    /* has written last */
} delay;
static uint64_t pong_at;

static struct co_cpu_time on_cpu_time(void *ctx)
{
	const struct world *w = ctx;

	return (struct co_cpu_time){w->now / 100 * delay.run_percent,
				    w->now / 100 * delay.wait_percent};
}

static uint64_t on_probe(void *ctx, uint32_t node)
{
	const struct world *w = ctx;

	assert_int_equal(node, 0);
	pong_at = w->now + delay.pong_ms * MS;
	return w->now;
}

static bool starts_the_relay(struct world *w, struct delay d)
{
	delay = d;
	pong_at = 0;
	w->co->effects.cpu_time = on_cpu_time;
	w->co->effects.probe = on_probe;
	for (unsigned ms = 0; ms < 200; ms++) {
		w->backlog = 0;
		for (uint32_t node = 0; node < NODES; node++)
			co_writes_to(w->co, node)->queue_ns = d.queue_ms * MS;
		w->co->lane->relay.writer = d.neighbor ?: w->co->lane->relay.writer;
		world_submit(w, CO_WRITE, 0, 8 * BLOCK, 1);
		w->backlog = d.flushed_backlog;
		co_lane_note_flushed(w->co->lane);
		if (w->now == pong_at)
			co_host_answered(w->co, w->now, 0, 0);
		world_run(w, MS);
	}
	return world_counters(w)->relayed;
}

static void a_busy_host_does_not_start_the_relay(void **state)
{
	struct delay d = {.queue_ms = 8, .pong_ms = 8, .run_percent = 30, .wait_percent = 65};

	d.flushed_backlog = 8 * BLOCK; /* on a fast NIC, not yet reported as sent */
	assert_false(starts_the_relay(*state, d));
}

static void a_busy_host_with_several_volumes_tries_the_relay(void **state)
{
	static struct co other;
	struct delay d = {.queue_ms = 8, .pong_ms = 8, .run_percent = 30, .wait_percent = 65};

	d.neighbor = &other;
	assert_true(starts_the_relay(*state, d));
}

static void busy_nodes_do_not_start_the_relay(void **state)
{
	assert_false(starts_the_relay(*state, (struct delay){.queue_ms = 20, .run_percent = 10}));
}

static void the_full_link_of_a_busy_host_starts_the_relay(void **state)
{
	struct delay d = {.queue_ms = 2, .pong_ms = 2, .run_percent = 30, .wait_percent = 70};

	d.flushed_backlog = 24 * BLOCK;
	assert_true(starts_the_relay(*state, d));
}

/* One of many volumes gains little by relaying alone, so it would lose a trial. */
static void a_long_queue_on_a_busy_host_needs_no_trial(void **state)
{
	struct world *w = *state;
	struct delay d = {.queue_ms = 8, .pong_ms = 8, .wait_percent = 90};

	d.flushed_backlog = 24 * BLOCK;
	assert_true(starts_the_relay(w, d));
	assert_in_range(world_counters(w)->relayed, 140, 200);
}

static void a_remote_bottleneck_starts_the_relay(void **state)
{
	struct delay d = {.queue_ms = 2, .pong_ms = 2, .run_percent = 30};

	assert_true(starts_the_relay(*state, d));
}

static void a_remote_bottleneck_starts_the_relay_of_a_polling_host(void **state)
{
	struct delay d = {.queue_ms = 10, .pong_ms = 10, .run_percent = 100};

	assert_true(starts_the_relay(*state, d));
}

static void the_setting_overrides_the_load(void **state)
{
	struct world *w = *state;

	for (w->cfg.relay = CO_RELAY_ON; w->cfg.relay <= CO_RELAY_OFF; w->cfg.relay++) {
		w->cfg.owner.b[0]++;
		world_new_co(w);
		for (uint32_t i = 0; i < NODES; i++)
			set_port(w, i, (uint16_t)(100 + i));
		co_open(w->co, w->now);
		world_run(w, 1000 * MS);
		w->backlog = w->cfg.relay == CO_RELAY_ON ? 0 : LOADED;
		write_for(w, 20);
		write_for(w, 10);
		assert_int_equal(w->direct, w->cfg.relay == CO_RELAY_ON ? 0 : 10 * NODES);
	}
}

static void a_replica_on_this_host_is_sent_its_copy_directly(void **state)
{
	struct world *w = *state;

	set_port(w, 0, 0);
	write_for(w, 20);
	write_for(w, 48);
	assert_int_equal(w->direct, 48);
	assert_int_equal(w->headed[0], 0);
	assert_int_equal(w->headed[1], 24);
}

static void a_new_address_is_confirmed_before_it_is_used(void **state)
{
	struct world *w = *state;
	struct held *late;

	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_PEER);
	write_for(w, 5);
	late = world_take(w, 0, XBD_T_PEER);
	set_port(w, 1, 200);
	write_for(w, 1);
	world_answer(w, late); /* of the old address */
	write_for(w, 5);
	assert_int_equal(world_counters(w)->relayed, 0);
	for (uint32_t i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_PEER);
	write_for(w, 20);
	write_for(w, 10);
	assert_int_equal(w->direct, 0);
}

static void nodes_that_reach_nobody_delay_no_write(void **state)
{
	struct world *w = *state;

	for (uint32_t i = 0; i < NODES; i++)
		w->store[i].cut = (uint8_t)~(1u << i);
	write_for(w, 2000);
	assert_in_range(world_counters(w)->relayed, 6, 6 * 9);
	for (uint32_t i = 0; i < NODES * NODES; i++)
		assert_int_equal(co_is_path_broken(w->co, i / NODES, i % NODES),
				 i / NODES != i % NODES);
}

static void a_path_that_breaks_is_avoided_reported_and_tried_again(void **state)
{
	struct world *w = *state;

	write_for(w, 20);
	w->store[0].cut = 1u << 2;
	write_for(w, 500);
	write_for(w, 500);
	assert_in_range(w->headed[0], 0, 2);
	assert_in_range(w->direct, 0, 2);
	for (uint32_t i = 0; i < NODES * NODES; i++)
		assert_int_equal(co_is_path_broken(w->co, i / NODES, i % NODES), i == 2);
	w->store[0].cut = 0;
	write_for(w, 2000);
	write_for(w, 48);
	assert_int_equal(w->headed[0], 16);
	assert_false(co_is_path_broken(w->co, 0, 2));
}

static void trials_without_a_result_do_not_delay_the_report(void **state)
{
	struct world *w = *state;

	write_for(w, 20);
	w->store[0].cut = 1u << 2 | 1u << 0; /* the head needs a retransmission, too */
	for (unsigned i = 0; i < 500; i++) {
		world_submit(w, CO_WRITE, 0, BLOCK, 2);
		world_run(w, 10 * MS);
	}
	assert_false(co_is_path_broken(w->co, 0, 2));
	w->store[0].cut = 1u << 2;
	write_for(w, 1000);
	assert_true(co_is_path_broken(w->co, 0, 2));
}

static void a_slow_disk_is_not_reported_as_a_broken_path(void **state)
{
	struct world *w = *state;

	write_for(w, 20);
	world_hold(w, 2, XBD_T_WRITE);
	for (unsigned round = 0; round < 6; round++) {
		write_for(w, 40);
		while (world_kept(w, 2, XBD_T_WRITE))
			world_answer(w, world_take(w, 2, XBD_T_WRITE));
		world_step(w);
		assert_false(co_is_path_broken(w->co, 0, 2) || co_is_path_broken(w->co, 1, 2));
	}
	assert_true(world_counters(w)->retransmits > 0);
}

static void a_dead_head_costs_one_retransmission(void **state)
{
	struct world *w = *state;
	unsigned delayed = 0;

	write_for(w, 20);
	w->store[0].silent = true;
	for (unsigned i = 0; i < 200; i++) {
		struct want *q = world_submit(w, CO_WRITE, (uint64_t)i * BLOCK, BLOCK, 2);

		world_step(w);
		delayed += !q->done;
		world_run(w, 3 * MS);
		assert_true(store_is(&w->store[1], i, 2) && store_is(&w->store[2], i, 2));
	}
	assert_in_range(delayed, 0, 1);
	write_for(w, 48);
	assert_int_equal(w->direct, 0);
	assert_false(co_is_path_broken(w->co, 0, 1) || co_is_path_broken(w->co, 1, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, world_teardown)
		T(writes_go_directly_while_the_link_has_room),
		T(the_backlog_is_not_queried_at_depth_1),
		T(a_short_queue_counts_only_for_a_slow_writer),
		T(under_load_each_write_is_sent_once_and_heads_rotate),
		T(relaying_ends_a_second_after_the_queue_is_gone),
		T(a_relay_that_is_faster_starts_at_once_and_stays),
		T(a_relay_that_is_not_faster_is_tried_ever_less_often),
		T(a_faster_relay_ends_with_the_load),
		T(a_busy_host_does_not_start_the_relay),
		T(a_busy_host_with_several_volumes_tries_the_relay),
		T(busy_nodes_do_not_start_the_relay),
		T(the_full_link_of_a_busy_host_starts_the_relay),
		T(a_long_queue_on_a_busy_host_needs_no_trial),
		T(a_remote_bottleneck_starts_the_relay),
		T(a_remote_bottleneck_starts_the_relay_of_a_polling_host),
		T(the_setting_overrides_the_load),
		T(a_replica_on_this_host_is_sent_its_copy_directly),
		T(a_new_address_is_confirmed_before_it_is_used),
		T(nodes_that_reach_nobody_delay_no_write),
		T(a_path_that_breaks_is_avoided_reported_and_tried_again),
		T(trials_without_a_result_do_not_delay_the_report),
		T(a_slow_disk_is_not_reported_as_a_broken_path),
		T(a_dead_head_costs_one_retransmission),
#undef T
	};

	return cmocka_run_group_tests_name("coordinator-relay", tests, NULL, NULL);
}
