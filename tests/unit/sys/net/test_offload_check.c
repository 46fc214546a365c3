/* SPDX-License-Identifier: BSD-2-Clause */
/* The check of offloads, over a path that exists only here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/net/peer/offload_check.h"

#define MS 1000000ull

struct path {
	struct offload_check check;
	uint64_t now;
	unsigned rtt_ms, loss_percent; /* each way */
	unsigned drops[OFFLOAD_WAYS];  /* packets of each train */
	uint8_t unused;		       /* ways that the peer lacks */
	bool idle;
	unsigned rounds, seed;
	uint8_t ever_broken, told; /* told: what the last round has carried to the peer */
};

static bool passes(struct path *p)
{
	return (unsigned)rand_r(&p->seed) % 100 >= p->loss_percent;
}

static void answer_round(struct path *p)
{
	for (uint8_t way = 0; way < OFFLOAD_WAYS; way++)
		for (unsigned i = p->drops[way]; i < OFFLOAD_TRAIN && p->check.sent >> way & 1;
		     i++) {
			bool there = passes(p);

			if (there && passes(p))
				offload_check_take_answer(&p->check, p->now, way,
							  !(p->unused >> way & 1));
		}
}

static void run(struct path *p, unsigned ms)
{
	for (unsigned i = 0; i < ms; i++) {
		p->now += MS;
		if (!p->idle)
			offload_check_want(&p->check, p->now);
		if (offload_check_next(&p->check, p->now)) {
			p->rounds++;
			p->told = p->check.broken;
		}
		if (p->now == p->check.sent_ns + p->rtt_ms * MS)
			answer_round(p);
		p->ever_broken |= p->check.broken;
	}
}

static void a_sound_path_costs_a_round_in_two_seconds_and_none_when_idle(void **state)
{
	struct path p = {.rtt_ms = 1};

	run(&p, 19000);
	assert_int_equal(p.rounds, 10);
	p.idle = true;
	run(&p, 60000);
	assert_int_equal(p.rounds, 10);
	assert_int_equal(p.ever_broken, 0);
}

static void rare_requests_cost_a_round_in_ten_seconds(void **state)
{
	struct path p = {.rtt_ms = 1, .idle = true, .now = MS};

	for (unsigned i = 0; i < 20; i++) {
		offload_check_want(&p.check, p.now);
		run(&p, 2500);
	}
	assert_in_range(p.rounds, 4, 5);
}

static void trains_in_a_queue_are_not_followed_by_more(void **state)
{
	struct path p = {.rtt_ms = 300};

	run(&p, 10000);
	assert_int_equal(p.rounds, 1);
}

static void a_broken_offload_is_found_reported_and_cleared(void **state)
{
	for (uint8_t way = OFFLOAD_SEGMENT_OUT; way < OFFLOAD_WAYS; way++)
		for (unsigned drops = 1; drops <= OFFLOAD_TRAIN; drops++) {
			struct path p = {.rtt_ms = 1};

			p.drops[way] = drops;
			run(&p, 500);
			assert_int_equal(p.told, 1u << way);
			p.idle = true;
			p.drops[way] = 0;
			run(&p, 11000);
			assert_int_equal(p.check.broken, 0);
		}
}

static void all_offloads_may_be_broken_on_a_far_and_lossy_path(void **state)
{
	struct path p = {.rtt_ms = 150, .loss_percent = 2, .drops = {0, 3, 3, 3}};

	run(&p, 10000);
	assert_int_equal(p.told, 0xe);
}

static void random_loss_breaks_nothing(void **state)
{
	for (unsigned loss = 1; loss <= 100; loss += 11) {
		struct path p = {.rtt_ms = 1, .loss_percent = loss, .seed = loss};

		run(&p, 120000);
		assert_int_equal(p.ever_broken, 0);
	}
}

static void a_silent_peer_is_probed_ever_less(void **state)
{
	struct path p = {.loss_percent = 100};

	run(&p, 20000);
	assert_in_range(p.rounds, 10, 16);
	p.idle = true;
	run(&p, 15000);
	assert_int_equal(p.check.at, 0);
}

static void an_offload_that_the_peer_stops_using_is_cleared_but_not_at_once(void **state)
{
	struct path p = {.rtt_ms = 1, .drops[OFFLOAD_AF_XDP_BACK] = 3};

	run(&p, 1000);
	p.drops[OFFLOAD_AF_XDP_BACK] = 2;
	p.unused = 1u << OFFLOAD_AF_XDP_BACK;
	run(&p, 2000);
	assert_int_equal(p.check.broken, p.unused);
	run(&p, 4000);
	assert_int_equal(p.check.broken, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_sound_path_costs_a_round_in_two_seconds_and_none_when_idle),
		cmocka_unit_test(rare_requests_cost_a_round_in_ten_seconds),
		cmocka_unit_test(trains_in_a_queue_are_not_followed_by_more),
		cmocka_unit_test(a_broken_offload_is_found_reported_and_cleared),
		cmocka_unit_test(all_offloads_may_be_broken_on_a_far_and_lossy_path),
		cmocka_unit_test(random_loss_breaks_nothing),
		cmocka_unit_test(a_silent_peer_is_probed_ever_less),
		cmocka_unit_test(an_offload_that_the_peer_stops_using_is_cleared_but_not_at_once),
	};

	return cmocka_run_group_tests_name("offload-check", tests, NULL, NULL);
}
