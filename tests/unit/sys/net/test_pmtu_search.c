/* SPDX-License-Identifier: BSD-2-Clause */
/* Which size gets through, on links that lose packets by chance, by size, or all of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sys/net/peer/pmtu_search.h"

#define MS	1000000ull
#define FLIGHTS 512u

/* An answer on its way back. */
struct flight {
	uint64_t at, sent; /* at 0 = none */
	uint8_t step;
};

struct link {
	struct pmtu_search p;
	uint64_t now, rtt;
	uint8_t longest;   /* step that gets through */
	unsigned loss;	   /* percent, each way */
	bool cut, hung;	   /* hung: XDP answers, the daemon does not */
	bool no_thirds;	   /* the peer's MTU is too small for them */
	bool drops_thirds; /* a switch on the path does */
	bool data;	   /* clients are at work */
	uint32_t probes, bytes;
	unsigned seed;
	struct flight flight[FLIGHTS];
	unsigned next;
};

static void start(struct link *l, uint8_t longest, unsigned loss, unsigned seed)
{
	*l = (struct link){
		.now = 5000 * MS, .rtt = MS / 5, .longest = longest, .loss = loss, .seed = seed};
	pmtu_search_init(&l->p, l->now, PMTU_4K);
}

static bool lost(struct link *l)
{
	return (unsigned)rand_r(&l->seed) % 100 < l->loss ||
	       (unsigned)rand_r(&l->seed) % 100 < l->loss;
}

static void send_probe(struct link *l, uint8_t step)
{
	l->probes++;
	l->bytes += step ? pmtu_step_bytes(step) : 64;
	assert_false(step == PMTU_THIRD && !l->p.thirds);
	if (step == PMTU_THIRD && (l->no_thirds || l->drops_thirds))
		return;
	if (l->cut || step > l->longest || lost(l) || (step && l->hung))
		return;
	l->flight[l->next++ % FLIGHTS] = (struct flight){l->now + l->rtt, l->now, step};
}

static void step_ms(struct link *l)
{
	uint8_t ask;

	l->now += MS;
	for (unsigned i = 0; i < FLIGHTS; i++) {
		struct flight f = l->flight[i];

		if (!f.at || f.at > l->now)
			continue;
		l->flight[i].at = 0;
		/* the caller tells a hanging daemon from one that runs */
		if (!l->hung)
			assert_true(pmtu_search_take_answer(&l->p, l->now, f.sent, f.step,
							    !l->no_thirds));
	}
	if (l->data)
		pmtu_search_note_data(&l->p, l->now);
	ask = pmtu_search_next_probes(&l->p, l->now);
	for (uint8_t i = PMTU_STEPS; i-- > 0;)
		if (ask >> i & 1)
			send_probe(l, i);
}

static void run(struct link *l, unsigned ms)
{
	while (ms--)
		step_ms(l);
}

/* Milliseconds until this size is used. */
static unsigned until(struct link *l, uint8_t use, unsigned most)
{
	unsigned ms = 0;

	for (; l->p.use != use && ms < most; ms++)
		step_ms(l);
	return ms;
}

static void the_longest_is_found_at_once(void **state)
{
	for (uint8_t longest = PMTU_1K; longest <= PMTU_4K; longest++) {
		struct link l;

		start(&l, longest, 0, 1);
		assert_int_equal(l.p.use, PMTU_1K); /* safe from the start */
		assert_in_range(until(&l, longest, 100), 0, 5);
		run(&l, 20000);
		assert_int_equal(l.p.use, longest);
		assert_int_equal(pmtu_search_loses_longer(&l.p), longest < PMTU_4K);
	}
}

static void a_peer_without_data_is_probed_seldom_until_there_is_some(void **state)
{
	struct link l;

	for (unsigned how = 0; how < 2; how++) {
		start(&l, PMTU_4K, 0, 1);
		run(&l, 1000);
		l.probes = 0;
		run(&l, 8000);
		assert_in_range(l.probes, 7, 9);
		l.cut = how; /* one that is down, too */
		run(&l, 80000);
		l.probes = 0;
		run(&l, 600000);
		assert_in_range(l.probes, 9, 11);
		l.data = true;
		l.probes = 0;
		run(&l, 1000);
		assert_in_range(l.probes, 1, 5);
	}
}

static void rare_data_costs_one_probe_each(void **state)
{
	struct link l;

	start(&l, PMTU_4K, 0, 1);
	run(&l, 1500);
	l.probes = 0;
	for (unsigned i = 0; i < 10; i++) {
		pmtu_search_note_data(&l.p, l.now);
		run(&l, 2000);
	}
	assert_int_equal(l.probes, 10);
}

/* The path shrinks under load: clients may wait for less than two seconds in all. */
static void a_smaller_path_is_noticed_soon(void **state)
{
	static const unsigned losses[] = {0, 10, 30}, most[] = {500, 700, 1600};

	for (unsigned k = 0; k < 3; k++)
		for (unsigned seed = 1; seed <= 300; seed++) {
			struct link l;

			start(&l, PMTU_4K, losses[k], seed);
			l.data = true;
			run(&l, 3000 + seed);
			l.longest = seed % 2 ? PMTU_1K : PMTU_2K;
			for (unsigned ms = 0; l.p.use > l.longest; ms++) {
				assert_in_range(ms, 0, most[k]);
				step_ms(&l);
			}
			assert_int_not_equal(l.p.use, PMTU_NONE);
		}
}

static void a_larger_path_is_noticed_within_seconds(void **state)
{
	struct link l;

	start(&l, PMTU_1K, 0, 1);
	l.data = true;
	run(&l, 10000);
	l.longest = PMTU_4K;
	assert_in_range(until(&l, PMTU_4K, 10000), 0, 3100);
}

/* Half of all probes are lost, and the size does not matter. */
static void loss_is_no_small_path(void **state)
{
	static const unsigned losses[] = {10, 30}, most[] = {1, 8}; /* percent of the time */

	for (unsigned k = 0; k < 2; k++) {
		unsigned small = 0;

		for (unsigned seed = 1; seed <= 20; seed++) {
			struct link l;

			start(&l, PMTU_4K, losses[k], seed);
			l.data = true;
			run(&l, 5000);
			for (unsigned ms = 0; ms < 60000; ms++) {
				step_ms(&l);
				assert_int_not_equal(l.p.use, PMTU_NONE);
				small += l.p.use != PMTU_4K;
			}
		}
		print_message(
			"%u %% loss each way: smaller than possible %u permille of the time\n",
			losses[k], small / 1200);
		assert_in_range(small / 12000, 0, most[k]);
	}
}

static void that_no_data_gets_through_is_said_and_taken_back(void **state)
{
	struct link l;

	start(&l, PMTU_4K, 0, 1);
	l.data = true;
	run(&l, 2000);
	l.longest = PMTU_NONE;
	assert_in_range(until(&l, PMTU_NONE, 10000), 500, 1500);
	run(&l, 10000);
	assert_int_equal(l.p.use, PMTU_NONE);
	l.longest = PMTU_4K;
	assert_in_range(until(&l, PMTU_4K, 10000), 0, 400);
}

static void who_is_silent_has_no_small_path(void **state)
{
	struct link l;

	for (unsigned how = 0; how < 2; how++) {
		start(&l, PMTU_4K, 0, 1);
		l.data = true;
		run(&l, 2000);
		l.cut = how;
		l.hung = !how;
		run(&l, 30000);
		assert_int_equal(l.p.use, PMTU_4K);
		l.probes = l.bytes = 0;
		run(&l, 10000);
		assert_in_range(l.probes, 5, 11);
		assert_in_range(l.bytes, 0, 1000);
		l.cut = l.hung = false;
		l.longest = PMTU_2K; /* back by another way */
		assert_in_range(until(&l, PMTU_2K, 10000), 0, 1500);
	}
}

static void thirds_are_used_only_while_the_peer_and_the_path_take_them(void **state)
{
	for (unsigned how = 0; how < 4; how++) {
		struct link l;
		bool *refuses = how % 2 ? &l.drops_thirds : &l.no_thirds;

		start(&l, PMTU_THIRD, 0, 1);
		if (how < 2) /* else a switch is the limit, not the route */
			pmtu_search_set_max(&l.p, l.now, PMTU_THIRD);
		l.data = *refuses = true;
		assert_int_equal(until(&l, PMTU_THIRD, 10000), 10000);
		assert_int_equal(l.p.use, PMTU_1K);
		*refuses = false;
		assert_in_range(until(&l, PMTU_THIRD, 10000), 0, 5100);
		*refuses = true;
		assert_in_range(until(&l, PMTU_1K, 10000), 0, 600);
	}
}

static void a_shrinking_path_skips_thirds_for_a_peer_without_them(void **state)
{
	struct link l;

	start(&l, PMTU_4K, 0, 1);
	l.data = l.no_thirds = true;
	run(&l, 2000);
	l.longest = PMTU_THIRD;
	for (unsigned ms = 0; l.p.use != PMTU_1K; ms++) {
		assert_in_range(ms, 0, 500);
		assert_int_not_equal(l.p.use, PMTU_THIRD);
		step_ms(&l);
	}
}

static void probes_do_not_fill_a_slow_link(void **state)
{
	struct link l;

	start(&l, PMTU_4K, 0, 1);
	pmtu_search_set_max(&l.p, l.now, PMTU_THIRD);
	run(&l, 100);
	l.rtt = 150 * MS;
	l.data = true;
	l.bytes = 0;
	run(&l, 1000);
	assert_in_range(l.bytes, 1, 10000); /* while the queue is new */
	l.bytes = 0;
	run(&l, 10000);
	assert_int_equal(l.p.use, PMTU_THIRD);
	assert_in_range(l.bytes / 10, 1, 2000);
}

static void only_lost_probes_show_a_small_path(void **state)
{
	for (unsigned rtt_ms = 1; rtt_ms < 300; rtt_ms *= 4) {
		struct link l;

		start(&l, PMTU_4K, 0, 1);
		l.rtt = rtt_ms * MS;
		l.data = true;
		for (unsigned ms = 0; ms < 5000; ms++) {
			step_ms(&l);
			assert_false(pmtu_search_loses_longer(&l.p));
		}
		l.longest = PMTU_THIRD;
		assert_in_range(until(&l, PMTU_THIRD, 10000), 1, 9999);
		assert_true(pmtu_search_loses_longer(&l.p));
		pmtu_search_set_max(&l.p, l.now, PMTU_THIRD);
		assert_false(pmtu_search_loses_longer(&l.p));
	}
}

static void the_route_bounds_it(void **state)
{
	struct link l;

	start(&l, PMTU_4K, 0, 1);
	run(&l, 2000);
	pmtu_search_set_max(&l.p, l.now, PMTU_1K);
	assert_int_equal(l.p.use, PMTU_1K);
	run(&l, 10000);
	assert_int_equal(l.p.use, PMTU_1K);
	pmtu_search_set_max(&l.p, l.now, PMTU_4K);
	assert_in_range(until(&l, PMTU_4K, 100), 0, 5);
}

static void an_answer_counts_once_and_for_its_question(void **state)
{
	struct pmtu_search p;
	uint64_t now = MS;

	pmtu_search_init(&p, now, PMTU_4K);
	assert_int_equal(pmtu_search_next_probes(&p, now), 1);
	assert_false(pmtu_search_take_answer(&p, now, 0, PMTU_NONE, true));
	assert_false(pmtu_search_take_answer(&p, now, now - 1, PMTU_NONE, true));
	assert_false(pmtu_search_take_answer(&p, now, now, PMTU_4K, true));
	assert_true(pmtu_search_take_answer(&p, now, now, PMTU_NONE, true));
	assert_false(pmtu_search_take_answer(&p, now, now, PMTU_NONE, true));
	assert_int_equal(p.use, PMTU_1K);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_longest_is_found_at_once),
		cmocka_unit_test(a_peer_without_data_is_probed_seldom_until_there_is_some),
		cmocka_unit_test(rare_data_costs_one_probe_each),
		cmocka_unit_test(a_smaller_path_is_noticed_soon),
		cmocka_unit_test(a_larger_path_is_noticed_within_seconds),
		cmocka_unit_test(loss_is_no_small_path),
		cmocka_unit_test(that_no_data_gets_through_is_said_and_taken_back),
		cmocka_unit_test(who_is_silent_has_no_small_path),
		cmocka_unit_test(thirds_are_used_only_while_the_peer_and_the_path_take_them),
		cmocka_unit_test(a_shrinking_path_skips_thirds_for_a_peer_without_them),
		cmocka_unit_test(probes_do_not_fill_a_slow_link),
		cmocka_unit_test(only_lost_probes_show_a_small_path),
		cmocka_unit_test(the_route_bounds_it),
		cmocka_unit_test(an_answer_counts_once_and_for_its_question),
	};

	return cmocka_run_group_tests_name("net-path-size", tests, NULL, NULL);
}
