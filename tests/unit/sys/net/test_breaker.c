/* SPDX-License-Identifier: BSD-2-Clause */
/* When is a way of sending given up that only saves work, and when is it tried again? */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/net/offload/breaker.h"

#define MS 1000000ull

static uint64_t now;
static struct breaker b;

static int start(void **state)
{
	now = 1000 * MS;
	b = (struct breaker){0};
	return 0;
}

/* A packet is sent that way if it may be, and was lost; the ordinary way brings it `after` later.
 * True = the way was given up for that. */
static bool lose(uint64_t after)
{
	uint64_t sent = now;

	assert_true(breaker_allows(&b, now));
	breaker_sent(&b, now);
	now += after;
	return breaker_lost(&b, now, sent);
}

static bool arrive(uint64_t after)
{
	assert_true(breaker_allows(&b, now));
	breaker_sent(&b, now);
	now += after;
	return breaker_arrived(&b, now);
}

static void give_up(void)
{
	for (unsigned i = 0; !lose(40 * MS); i++)
		assert_true(i < 20);
	assert_false(breaker_allows(&b, now));
}

/* One write at a time, and the wait for an answer doubles with each loss. */
static void a_way_that_lets_nothing_through_is_given_up_within_a_second(void **state)
{
	uint64_t begin = now, wait = 2 * MS;

	while (!lose(wait))
		wait = wait < 125 * MS ? 2 * wait : 250 * MS;
	assert_true(now - begin < 1000 * MS);
	assert_false(breaker_allows(&b, now));
}

/* 19 % of the packets, or their answers, are lost. */
static void ordinary_loss_does_not_end_it(void **state)
{
	static const uint64_t every[] = {MS / 10, 3 * MS, 20 * MS, 100 * MS};

	srandom(1);
	for (unsigned k = 0; k < 4; k++)
		for (unsigned i = 0; i < 20000; i++)
			if (random() % 100 < 19)
				assert_false(lose(every[k]));
			else
				arrive(every[k]);
}

/* All that was under way is lost, and comes again by the ordinary way in one burst. */
static void an_outage_does_not_end_it(void **state)
{
	for (unsigned i = 0; i < 64; i++) {
		breaker_sent(&b, now);
		now += MS / 100;
	}
	now += 300 * MS;
	for (unsigned i = 0; i < 64; i++)
		assert_false(breaker_lost(&b, now + i * MS / 10, now - 300 * MS - i * MS / 100));
	assert_true(breaker_allows(&b, now + 300 * MS));
}

/* It was away for seconds; what it answers then is about those. */
static void a_peer_that_hung_does_not_end_it(void **state)
{
	for (unsigned i = 0; i < 100; i++) {
		breaker_sent(&b, now);
		now += 20 * MS;
		assert_false(breaker_lost(&b, now, now - 2000 * MS));
	}
	assert_true(breaker_allows(&b, now));
}

/* Nobody answers at all: that is no reason to send otherwise. */
static void a_dead_peer_does_not_end_it(void **state)
{
	for (unsigned i = 0; i < 1000; i++, now += 10 * MS) {
		assert_true(breaker_allows(&b, now));
		breaker_sent(&b, now);
	}
}

/* Packets that went the ordinary way from the start say nothing. */
static void what_was_not_sent_that_way_does_not_end_it(void **state)
{
	for (unsigned i = 0; i < 100; i++, now += 20 * MS)
		assert_false(breaker_lost(&b, now, now - MS));
}

static void a_few_packets_try_it_again_after_longer_and_longer_pauses(void **state)
{
	uint64_t begin = now, last = 0;
	unsigned sent = 0, trials = 0;

	give_up();
	for (; now - begin < 3600 * 1000 * MS; now += MS) {
		if (!breaker_allows(&b, now))
			continue;
		if (sent++ % BREAKER_TRIAL == 0) {
			assert_true(now - last >= BREAKER_PAUSE_NS || !last);
			last = now;
			trials++;
		}
		breaker_sent(&b, now);
		assert_false(breaker_lost(&b, now + MS / 2, now));
	}
	assert_int_equal(sent, trials * BREAKER_TRIAL);
	assert_true(trials > 8 && trials < 14);
}

static void a_packet_that_arrives_in_a_trial_brings_it_back(void **state)
{
	give_up();
	assert_false(breaker_arrived(&b, now)); /* it was sent before */
	assert_false(breaker_allows(&b, now));
	now += BREAKER_PAUSE_NS;
	assert_true(arrive(MS));
	for (unsigned i = 0; i < 100; i++)
		assert_false(arrive(MS));
	/* soon lost again: the next pause is longer */
	give_up();
	assert_false(breaker_allows(&b, now + BREAKER_PAUSE_NS));
	now += 2 * BREAKER_PAUSE_NS;
	assert_true(arrive(MS));
	now += 3600 * 1000 * MS;
	give_up();
	assert_true(breaker_allows(&b, now + BREAKER_PAUSE_NS));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_way_that_lets_nothing_through_is_given_up_within_a_second,
				       start),
		cmocka_unit_test_setup(ordinary_loss_does_not_end_it, start),
		cmocka_unit_test_setup(an_outage_does_not_end_it, start),
		cmocka_unit_test_setup(a_peer_that_hung_does_not_end_it, start),
		cmocka_unit_test_setup(a_dead_peer_does_not_end_it, start),
		cmocka_unit_test_setup(what_was_not_sent_that_way_does_not_end_it, start),
		cmocka_unit_test_setup(a_few_packets_try_it_again_after_longer_and_longer_pauses,
				       start),
		cmocka_unit_test_setup(a_packet_that_arrives_in_a_trial_brings_it_back, start),
	};

	return cmocka_run_group_tests_name("breaker", tests, NULL, NULL);
}
