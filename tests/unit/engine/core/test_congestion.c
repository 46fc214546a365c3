/* SPDX-License-Identifier: BSD-2-Clause */
/* Flows that always have data, on one simulated link with a rate, a buffer and a delay. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/core/congestion.h"

#define US	   1000ull
#define MS	   (1000 * US)
#define KIB	   1024u
#define PACKET	   1024u
#define FLOWS	   100u
#define FLYING	   (1u << 20)
#define STEP_NS	   (20 * US)
#define QUEUED_MAX (128u << 20) /* bytes of requests that a volume may have */

enum kind { NONE, XBD, BACKGROUND, RENO };

struct flow {
	enum kind kind;
	uint64_t start_ns;
	struct congestion c;
	double reno_window; /* bytes */
	uint64_t reno_in_flight, reno_cut_at;
	uint64_t delivered;
};

struct packet {
	uint64_t sent_at, known_at;
	struct flow *flow;
	bool lost;
};

struct link {
	uint64_t mbit, buffer, rtt_ns, held_ns, seconds;
	uint64_t detour_ns; /* is added to the round trip after a second */
	uint64_t step_ns;   /* of the model; 0 = STEP_NS */
	unsigned loss;	    /* of 1000 */
	struct flow flow[FLOWS];
	/* In the second half of the run: */
	uint64_t packets, drops, longest_queue_ns;

	uint64_t now, free_at, random;
	struct packet *flying;
	uint32_t first, end;
};

static bool is_measured(const struct link *l)
{
	return l->now >= l->seconds * 500 * MS;
}

static uint64_t wire_ns(const struct link *l, uint64_t bytes)
{
	return bytes * 8000 / l->mbit;
}

static uint32_t draw(struct link *l, uint32_t below)
{
	l->random = l->random * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(l->random >> 33) % below;
}

static uint64_t queue_now_ns(const struct link *l)
{
	return l->free_at > l->now ? l->free_at - l->now : 0;
}

static void send_packet(struct link *l, struct flow *f)
{
	uint64_t queue_ns = queue_now_ns(l);
	bool dropped = queue_ns > wire_ns(l, l->buffer);

	if (!dropped)
		l->free_at = l->now + queue_ns + wire_ns(l, PACKET);
	assert_true(l->end - l->first < FLYING);
	l->flying[l->end++ % FLYING] = (struct packet){
		l->now,
		l->free_at + l->rtt_ns + l->held_ns + (l->now > 1000 * MS ? l->detour_ns : 0), f,
		dropped || draw(l, 1000) < l->loss};
	if (!is_measured(l))
		return;
	l->packets++;
	l->drops += dropped;
	if (queue_ns > l->longest_queue_ns)
		l->longest_queue_ns = queue_ns;
}

static void send_data(struct link *l, struct flow *f)
{
	uint32_t burst;

	if (f->kind == RENO) {
		for (; (double)f->reno_in_flight < f->reno_window; f->reno_in_flight += PACKET)
			send_packet(l, f);
		return;
	}
	if (!f->c.rtt_ns) /* the first lease */
		congestion_sample(&f->c, l->now, queue_now_ns(l) + l->rtt_ns, 0);
	while (burst = congestion_burst(&f->c), congestion_send_at(&f->c, burst, 0) <= l->now) {
		congestion_sent(&f->c, l->now, burst);
		for (; burst; burst -= PACKET)
			send_packet(l, f);
	}
}

static void answer_reno(const struct link *l, struct flow *f, const struct packet *p)
{
	f->reno_in_flight -= PACKET;
	if (!p->lost) {
		f->reno_window += f->reno_cut_at ? 1460.0 * PACKET / f->reno_window : PACKET;
	} else if (p->sent_at >= f->reno_cut_at) {
		f->reno_window = f->reno_window / 2 + PACKET;
		f->reno_cut_at = l->now;
	}
}

static void answer(struct link *l, const struct packet *p)
{
	struct flow *f = p->flow;

	if (!p->lost && is_measured(l))
		f->delivered += PACKET;
	if (f->kind == RENO) {
		answer_reno(l, f, p);
	} else if (p->lost) {
		congestion_forget(&f->c, PACKET);
		congestion_lost(&f->c, l->now, PACKET, p->sent_at);
	} else {
		congestion_sample(&f->c, l->now, l->now - p->sent_at, l->held_ns);
		congestion_acked(&f->c, l->now, PACKET);
	}
}

static void run(struct link *l)
{
	unsigned flows = 0;

	l->flying = calloc(FLYING, sizeof(*l->flying));
	assert_non_null(l->flying);
	for (struct flow *f = l->flow; f < l->flow + FLOWS; f++) {
		congestion_init(&f->c, f->kind == BACKGROUND ? CONGESTION_BACKGROUND
							     : CONGESTION_FOREGROUND);
		f->reno_window = 10 * PACKET;
		flows += f->kind != NONE;
	}
	for (l->now = 1; l->now < l->seconds * 1000 * MS; l->now += l->step_ns ?: STEP_NS) {
		unsigned first = draw(l, flows);

		while (l->first != l->end && l->flying[l->first % FLYING].known_at <= l->now)
			answer(l, &l->flying[l->first++ % FLYING]);
		for (unsigned i = 0; i < flows; i++) {
			struct flow *f = &l->flow[(first + i) % flows];

			if (l->now >= f->start_ns)
				send_data(l, f);
		}
	}
	free(l->flying);
}

/* Percent of the link. */
static uint64_t share(const struct link *l, unsigned flow)
{
	return wire_ns(l, l->flow[flow].delivered) * 100 / (l->seconds * 500 * MS);
}

static uint64_t dropped_permille(const struct link *l)
{
	return l->drops * 1000 / l->packets;
}

static void one_flow_fills_any_link(void **state)
{
	const struct link links[] = {
		{.mbit = 1000, .buffer = 512 * KIB, .rtt_ns = 200 * US, .seconds = 2},
		{.mbit = 1000, .buffer = 48 * KIB, .rtt_ns = 200 * US, .seconds = 2},
		{.mbit = 1000, .buffer = 512 * KIB, .rtt_ns = 200 * US, .seconds = 2, .loss = 1},
		{.mbit = 1000, .buffer = 512 * KIB, .rtt_ns = 30 * MS, .seconds = 10},
		{.mbit = 10, .buffer = 32 * KIB, .rtt_ns = 1 * MS, .seconds = 10},
	};

	for (size_t i = 0; i < sizeof(links) / sizeof(*links); i++) {
		struct link l = links[i];

		l.flow[0].kind = XBD;
		run(&l);
		assert_in_range(share(&l, 0), 85, 100);
		assert_in_range(dropped_permille(&l), 0, 20);
	}
}

/* With the buffer of a switch port of that rate. */
static struct link make_link(uint64_t mbit, uint64_t rtt_us, unsigned volumes)
{
	struct link l = {.mbit = mbit, .buffer = 2048 * KIB, .rtt_ns = rtt_us * US, .seconds = 1};

	l.step_ns = rtt_us < 100 && mbit > 1000 ? US : rtt_us > 10000 ? 40 * US : 5 * US;
	if (rtt_us > 10000)
		l.seconds = 8;
	if (mbit <= 1000) {
		l.buffer = mbit == 100 ? 128 * KIB : 512 * KIB;
		l.seconds = mbit == 100 || rtt_us > 10000 ? 20 : 4;
		l.step_ns = mbit == 100 ? STEP_NS : l.step_ns;
	}
	for (unsigned i = 0; i < volumes; i++)
		l.flow[i].kind = XBD;
	return l;
}

/* `in_turn`: the volumes start one by one, so that most never see the link without a queue. */
static void expect_full_link(uint64_t mbit, uint64_t rtt_us, unsigned volumes, bool in_turn)
{
	struct link l = make_link(mbit, rtt_us, volumes);

	for (unsigned i = 0; in_turn && i < volumes; i++)
		l.flow[i].start_ns = l.seconds * 250 * MS * i / volumes;
	run(&l);
	for (unsigned i = 1; i < volumes; i++)
		l.flow[0].delivered += l.flow[i].delivered;
	if (share(&l, 0) < 85 || dropped_permille(&l) > 50)
		fail_msg("%lu Mbit/s, %lu us, %u volumes: %lu %% used, %lu of 1000 dropped", mbit,
			 rtt_us, volumes, share(&l, 0), dropped_permille(&l));
}

static void a_hundred_volumes_fill_a_link_and_lose_little(void **state)
{
	expect_full_link(1000, 200, 100, false);
	expect_full_link(1000, 200, 100, true);
	expect_full_link(25000, 200, 100, true);
}

static void volumes_fill_links_of_every_rate_and_length(void **state)
{
	static const uint64_t mbit[] = {100, 1000, 10000, 25000, 100000};
	static const uint64_t rtt_us[] = {10, 200, 2000, 30000};
	static const unsigned volumes[] = {1, 8, 100};

	for (unsigned i = 0; i < 5 * 4 * 3; i++)
		if (mbit[i / 12] * rtt_us[i / 3 % 4] / 8 / volumes[i % 3] < QUEUED_MAX)
			expect_full_link(mbit[i / 12], rtt_us[i / 3 % 4], volumes[i % 3], false);
}

static void tcp_keeps_its_share_of_a_fast_link(void **state)
{
	for (enum kind kind = XBD; kind <= BACKGROUND; kind++) {
		struct link l = make_link(25000, 10, 0);

		l.flow[0].kind = RENO;
		l.flow[1].kind = kind;
		run(&l);
		assert_in_range(share(&l, 0), kind == XBD ? 30 : 50, 99);
	}
}

/* TCP alone takes 15 % here: it would need many minutes without a loss to fill the link. */
static void tcp_is_not_starved_on_a_long_fast_link(void **state)
{
	for (unsigned i = 0; i < 4; i++) {
		struct link l = make_link(10000, 30000, 0);

		l.seconds = 30;
		l.flow[0].kind = RENO;
		for (unsigned f = 1; f <= (i % 2 ? 8 : 1); f++)
			l.flow[f].kind = i < 2 ? XBD : BACKGROUND;
		run(&l);
		assert_in_range(share(&l, 0), 2, 100);
	}
}

static void a_slow_disk_is_not_a_full_link(void **state)
{
	struct link l = {.mbit = 1000,
			 .buffer = 512 * KIB,
			 .rtt_ns = 200 * US,
			 .held_ns = 80 * MS,
			 .seconds = 10,
			 .flow = {{XBD}}};

	run(&l);
	assert_in_range(share(&l, 0), 75, 100);
}

static void a_faulty_link_is_not_a_full_one(void **state)
{
	struct link l = {.mbit = 1000,
			 .buffer = 512 * KIB,
			 .rtt_ns = 1 * MS,
			 .loss = 150,
			 .seconds = 4,
			 .flow = {{XBD}}};

	run(&l);
	assert_in_range(share(&l, 0), 40, 100);
}

/* Replies are 100 us late, and most of them later by up to `spread_ns`. */
static bool is_cut_by_one_loss(uint64_t spread_ns)
{
	struct congestion c;
	uint64_t now = MS, window;

	congestion_init(&c, CONGESTION_FOREGROUND);
	congestion_sample(&c, now, 100 * US, 0);
	congestion_sent(&c, now, 128 * KIB);
	for (unsigned i = 0; i < 256; i++) {
		congestion_sample(&c, now += 40 * US, 200 * US + spread_ns * (i % 8) / 7, 0);
		congestion_acked(&c, now, 4 * KIB);
		congestion_sent(&c, now, 4 * KIB);
	}
	window = c.window;
	congestion_lost(&c, now, PACKET, now - MS);
	return c.window < window;
}

static void busy_cpus_are_not_a_full_buffer(void **state)
{
	assert_true(is_cut_by_one_loss(20 * US));
	assert_false(is_cut_by_one_loss(MS));
}

static void a_longer_route_is_not_a_queue(void **state)
{
	struct link l = {.mbit = 10,
			 .buffer = 256 * KIB,
			 .rtt_ns = 1 * MS,
			 .detour_ns = 210 * MS,
			 .seconds = 120,
			 .flow = {{XBD}}};

	run(&l);
	assert_in_range(share(&l, 0), 50, 100);
}

static void a_deep_buffer_is_not_filled(void **state)
{
	struct link l = {.mbit = 10,
			 .buffer = 1500 * KIB,
			 .rtt_ns = 1 * MS,
			 .seconds = 20,
			 .flow = {{XBD}, {XBD, 1000 * MS}, {XBD, 2000 * MS}}};

	run(&l);
	assert_in_range(l.longest_queue_ns, 0, 250 * MS);
}

static void eight_flows_share_a_link(void **state)
{
	for (uint64_t buffer = 128 * KIB; buffer <= 2048 * KIB; buffer *= 4) {
		struct link l = {.mbit = 1000, .buffer = buffer, .rtt_ns = 200 * US, .seconds = 8};
		uint64_t sum = 0;

		for (unsigned i = 0; i < 8; i++)
			l.flow[i] = (struct flow){.kind = XBD, .start_ns = 100 * MS * i};
		run(&l);
		for (unsigned i = 0; i < 8; i++) {
			assert_in_range(share(&l, i), 7, 25);
			sum += share(&l, i);
		}
		assert_in_range(sum, 90, 100);
	}
}

static void tcp_and_xbd_leave_each_other_room(void **state)
{
	/* The second buffer holds more than the delay target. */
	for (uint64_t buffer = 256 * KIB; buffer <= 1024 * KIB; buffer *= 4)
		for (unsigned late = 0; late < 2; late++) {
			struct link l = {.mbit = 100,
					 .buffer = buffer,
					 .rtt_ns = 200 * US,
					 .seconds = 60,
					 .flow = {{XBD}, {RENO}}};

			l.flow[late].start_ns = 2000 * MS;
			run(&l);
			assert_in_range(share(&l, 0), 10, 75);
			assert_in_range(share(&l, 1), 25, 90);
			assert_in_range(dropped_permille(&l), 0, 20);
		}
}

static void background_takes_what_is_left(void **state)
{
	struct link alone = {.mbit = 1000,
			     .buffer = 1024 * KIB,
			     .rtt_ns = 30 * MS,
			     .seconds = 10,
			     .flow = {{BACKGROUND}}};
	struct link shared = {.mbit = 1000,
			      .buffer = 1024 * KIB,
			      .rtt_ns = 200 * US,
			      .seconds = 4,
			      .flow = {{BACKGROUND}, {XBD, 500 * MS}}};

	run(&alone);
	assert_in_range(share(&alone, 0), 75, 100);
	run(&shared);
	assert_in_range(share(&shared, 0), 0, 10);
	assert_true(shared.flow[0].delivered > 0);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_flow_fills_any_link),
		cmocka_unit_test(a_hundred_volumes_fill_a_link_and_lose_little),
		cmocka_unit_test(tcp_keeps_its_share_of_a_fast_link),
		cmocka_unit_test(tcp_is_not_starved_on_a_long_fast_link),
		cmocka_unit_test(a_slow_disk_is_not_a_full_link),
		cmocka_unit_test(a_faulty_link_is_not_a_full_one),
		cmocka_unit_test(busy_cpus_are_not_a_full_buffer),
		cmocka_unit_test(a_longer_route_is_not_a_queue),
		cmocka_unit_test(a_deep_buffer_is_not_filled),
		cmocka_unit_test(eight_flows_share_a_link),
		cmocka_unit_test(tcp_and_xbd_leave_each_other_room),
		cmocka_unit_test(background_takes_what_is_left),
	};
	const struct CMUnitTest all_links[] = {
		cmocka_unit_test(volumes_fill_links_of_every_rate_and_length)};

	if (argc > 1)
		return cmocka_run_group_tests(all_links, NULL, NULL);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
