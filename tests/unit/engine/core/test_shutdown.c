/* SPDX-License-Identifier: BSD-2-Clause */
/* Hosts that shut down, each with the real state machine, and with nodes that keep notices. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/minmax.h"
#include "engine/core/shutdown.h"

#define HOSTS	6u
#define NODES	2u /* on each host that has disks */
#define STEP	(250 * NS_MS)
#define BOOT	(1000 * NS_S)
#define NEVER	(100000 * NS_S)
#define TIMEOUT (300 * NS_S)
#define AT(s)	(BOOT + (s) * NS_S)

/* A time of 0 means never. */
struct host {
	uint64_t told_at;
	uint64_t stop_ns;   /* for which its clients and other units then run */
	uint64_t dies_at;   /* also: it hangs or is cut off */
	uint64_t reboot_ns; /* from off until its clients run again */
	bool has_clients, has_no_export, has_no_disks, is_old, has_hung_node;
	unsigned unused; /* hosts whose nodes it has not used (bits) */

	uint64_t off_at, notice_at;
	enum host_state state;
	enum shutdown_verdict verdict;
	struct shutdown_wait wait;
	struct {
		enum host_state state;
		uint64_t at;
	} notice[NODES][HOSTS];
};

struct site {
	struct host host[HOSTS];
	unsigned n, loss_percent;
	uint64_t timeout_ns, random, now;
};

static unsigned draw(struct site *s, unsigned below)
{
	s->random = s->random * 6364136223846793005ull + 1442695040888963407ull;
	return (unsigned)(s->random >> 33) % below;
}

static uint64_t released_at(const struct host *h)
{
	return h->told_at + h->stop_ns;
}

static bool uses_nodes(const struct site *s, const struct host *h)
{
	if (h->dies_at && s->now >= h->dies_at + XBD_REST_MAX_MS * NS_MS)
		return false;
	return h->has_clients &&
	       (!h->off_at || (h->reboot_ns && s->now >= h->off_at + h->reboot_ns));
}

static void send_notices(struct site *s, unsigned from)
{
	struct host *h = &s->host[from];

	h->notice_at = s->now + SHUTDOWN_NOTICE_NS;
	for (unsigned i = 0; i < s->n * NODES; i++)
		if (draw(s, 100) >= s->loss_percent) {
			s->host[i / NODES].notice[i % NODES][from].state = h->state;
			s->host[i / NODES].notice[i % NODES][from].at = s->now;
		}
}

static size_t collect_reports(const struct site *s, unsigned self, struct host_report *out)
{
	const struct host *h = &s->host[self];
	size_t n = 0;

	if (h->has_hung_node)
		out[n++] = (struct host_report){.state = HOST_USES_NODE};
	for (unsigned i = 0; !h->has_no_disks && i < s->n * NODES; i++) {
		unsigned other = i / NODES, node = i % NODES;
		struct host_report r = {.state = HOST_USES_NODE};

		if (other == self)
			continue;
		snprintf(r.address, sizeof(r.address), "10.0.0.%u", other);
		if (uses_nodes(s, &s->host[other]) && !(s->host[other].unused >> self & 1))
			out[n++] = r;
		snprintf(r.name, sizeof(r.name), "host%u", other);
		r.state = h->notice[node][other].state;
		r.age_ns = s->now - h->notice[node][other].at;
		if (host_is_notice(r.state))
			out[n++] = r;
	}
	return n;
}

static void step_host(struct site *s, unsigned self)
{
	struct host_report reports[2 * HOSTS * NODES + 1];
	struct host *h = &s->host[self];
	enum host_state state = h->has_no_export ? HOST_STOPPING : HOST_STOPPING_CLIENTS;

	if (!h->told_at || s->now < h->told_at || h->off_at || (h->dies_at && s->now >= h->dies_at))
		return;
	if (!h->wait.began_at)
		h->wait = (struct shutdown_wait){s->now, s->timeout_ns};
	if (s->now >= released_at(h))
		state = HOST_RELEASED;
	if (!h->is_old && (state != h->state || s->now >= h->notice_at)) {
		h->state = state;
		send_notices(s, self);
	}
	if (!h->is_old)
		h->verdict = shutdown_wait_step(&h->wait, s->now, reports,
						collect_reports(s, self, reports));
	if (h->verdict == SHUTDOWN_AWAITS_NOTICE || h->verdict == SHUTDOWN_AWAITS_CLIENTS)
		assert_in_range(h->wait.until, s->now + 1, h->wait.began_at + s->timeout_ns);
	else if (state == HOST_RELEASED)
		h->off_at = s->now;
}

static void run(struct site *s)
{
	for (s->now = BOOT; s->now < AT(400); s->now += STEP)
		for (unsigned i = 0; i < s->n; i++)
			step_host(s, i);
	for (unsigned i = 0; i < s->n; i++)
		shutdown_wait_free(&s->host[i].wait);
}

#define RUN(s, ...)                                                                                \
	struct site s = {.host = {__VA_ARGS__},                                                    \
			 .n = sizeof((struct host[]){__VA_ARGS__}) / sizeof(struct host),          \
			 .timeout_ns = TIMEOUT};                                                   \
	run(&s)
#define assert_off(s, i, from_s, to_s) assert_in_range((s).host[i].off_at, AT(from_s), AT(to_s))

/* All clients end before the first node does, and then no host stays for long. */
static void check_joint_shutdown(const struct site *s, uint64_t delay_ns)
{
	uint64_t clients_end = 0, end = AT(5);

	for (const struct host *h = s->host; h < s->host + s->n; h++) {
		if (h->has_clients)
			clients_end = max_u64(clients_end, released_at(h));
		end = max_u64(end, released_at(h));
	}
	for (const struct host *h = s->host; h < s->host + s->n; h++)
		assert_in_range(h->off_at, h->has_no_disks ? BOOT : max_u64(clients_end, BOOT),
				end + delay_ns);
}

static void three_hosts_in_every_order_keep_their_nodes_for_all_clients(void **state)
{
	static const unsigned told_s[] = {0, 1, 3, 5, 9}, stop_s[] = {0, 2, 15, 45};

	for (unsigned k = 0; k < 25 * 25 * 25; k += 13) {
		struct site s = {.n = 3, .timeout_ns = TIMEOUT};

		for (unsigned i = 0, digits = k; i < s.n; i++, digits /= 25) {
			unsigned stop = digits / 5 % 5;

			s.host[i] = (struct host){.told_at = AT(told_s[digits % 5]),
						  .stop_ns = stop < 4 ? stop_s[stop] * NS_S : 0,
						  .has_clients = stop < 4};
		}
		run(&s);
		check_joint_shutdown(&s, STEP);
	}
}

static void any_mix_of_hosts_does_so_although_notices_are_lost(void **state)
{
	for (unsigned seed = 0; seed < 300; seed++) {
		struct site s = {.timeout_ns = TIMEOUT, .random = seed, .loss_percent = 20};

		s.n = 2 + draw(&s, HOSTS - 1);
		for (struct host *h = s.host; h < s.host + s.n; h++) {
			h->told_at = BOOT + draw(&s, 21) * STEP;
			h->stop_ns = draw(&s, 2) ? draw(&s, 240) * STEP : 0;
			h->has_clients = draw(&s, 3);
			h->has_no_export = !draw(&s, 3);
			h->has_no_disks = !draw(&s, 4);
		}
		run(&s);
		check_joint_shutdown(&s, SHUTDOWN_SILENT_NS + STEP);
	}
}

static void a_host_that_reboots_alone_waits_10_s_at_most(void **state)
{
	RUN(used, {AT(0)}, {.has_clients = true});
	RUN(unused, {AT(0)}, {0});
	RUN(slow, {AT(0), 12 * NS_S}, {.has_clients = true});

	assert_off(used, 0, 10, 10);
	assert_off(unused, 0, 0, 0);
	assert_off(slow, 0, 12, 12);
}

static void a_rolling_reboot_is_no_joint_shutdown(void **state)
{
	RUN(s, {AT(0), .has_clients = true, .reboot_ns = 2 * NS_S}, {AT(13)},
	    {.has_clients = true});

	assert_off(s, 0, 10, 10);
	assert_off(s, 1, 23, 23);
}

static void a_host_that_has_just_rebooted_may_shut_down_again(void **state)
{
	RUN(s, {AT(0), .has_clients = true, .reboot_ns = 2 * NS_S}, {AT(5)});

	assert_off(s, 1, 15, 15);
}

static void two_hosts_wait_30_s_for_a_third(void **state)
{
	RUN(late, {AT(0)}, {AT(1)}, {AT(29), 60 * NS_S, .has_clients = true});
	RUN(stays, {AT(0)}, {AT(1)}, {.has_clients = true});

	assert_off(late, 0, 89, 90);
	assert_off(late, 1, 89, 90);
	assert_off(stays, 0, 30, 30);
	assert_off(stays, 1, 31, 31);
}

static void clients_on_an_older_version_get_those_30_s(void **state)
{
	RUN(s, {AT(0)}, {AT(0)}, {AT(0), 20 * NS_S, .has_clients = true, .is_old = true});

	assert_off(s, 0, 20, 21);
	assert_off(s, 1, 20, 21);
}

static void a_client_that_never_ends_is_awaited_until_the_timeout(void **state)
{
	for (uint64_t timeout_s = 0; timeout_s <= 300; timeout_s += 5) {
		struct site s = {.host = {{AT(0), NEVER, .has_clients = true}, {AT(2)}},
				 .n = 2,
				 .timeout_ns = timeout_s * NS_S};

		run(&s);
		assert_off(s, 1, 2 + timeout_s, 2 + timeout_s);
		assert_int_equal(s.host[1].verdict, SHUTDOWN_EXPIRED);
	}
}

static void a_short_timeout_also_shortens_the_wait_for_a_notice(void **state)
{
	struct site s = {.host = {{AT(0)}, {.has_clients = true}}, .n = 2, .timeout_ns = 3 * NS_S};

	run(&s);
	assert_off(s, 0, 3, 3);
}

static void a_host_that_dies_or_is_cut_off_is_awaited_for_15_s(void **state)
{
	RUN(during, {AT(0), NEVER, AT(5), .has_clients = true}, {AT(1)});
	RUN(before, {.dies_at = AT(0), .has_clients = true}, {AT(1)}, {AT(1)});
	RUN(earlier, {AT(0), NEVER, AT(5), .has_clients = true}, {AT(21)});

	assert_off(during, 1, 19, 20);
	assert_off(before, 1, 30, 30);
	assert_off(earlier, 1, 31, 31);
}

static void a_host_that_comes_back_is_not_awaited_again(void **state)
{
	RUN(s, {AT(0), .has_clients = true, .has_no_disks = true, .reboot_ns = 3 * NS_S},
	    {AT(0), 12 * NS_S, .has_clients = true}, {AT(0)});

	assert_off(s, 1, 12, 13);
	assert_off(s, 2, 12, 13);
}

static void a_host_without_exports_is_awaited_only_by_nodes_that_it_uses(void **state)
{
	RUN(s, {AT(0), 90 * NS_S, .has_clients = true, .has_no_export = true, .unused = 1u << 2},
	    {AT(1)}, {AT(1)});

	assert_off(s, 1, 90, 91);
	assert_off(s, 2, 1, 1);
}

static void an_export_is_awaited_by_nodes_that_it_has_not_used_yet(void **state)
{
	RUN(s, {AT(0), 90 * NS_S, .has_clients = true, .unused = 1u << 1}, {AT(1)});

	assert_off(s, 1, 90, 91);
}

static void a_node_that_does_not_reply_counts_as_used(void **state)
{
	RUN(s, {AT(0), .has_hung_node = true});

	assert_off(s, 0, 10, 10);
}

static void the_newest_notice_counts_whichever_node_has_it(void **state)
{
	const struct host_report done = {"10.0.0.1", "a", HOST_RELEASED, 0};
	const struct host_report busy = {"10.0.0.1", "a", HOST_STOPPING_CLIENTS, NS_S};
	const struct host_report behind_nat = {"10.0.0.1", "b", HOST_STOPPING_CLIENTS, NS_S};
	struct shutdown_wait w = {BOOT, TIMEOUT};

	assert_int_equal(shutdown_wait_step(&w, BOOT, (struct host_report[]){done, busy}, 2),
			 SHUTDOWN_FREE);
	assert_int_equal(shutdown_wait_step(&w, BOOT, (struct host_report[]){behind_nat, done}, 2),
			 SHUTDOWN_AWAITS_CLIENTS);
	/* The nodes miss a poll. */
	assert_int_equal(shutdown_wait_step(&w, AT(5), NULL, 0), SHUTDOWN_AWAITS_CLIENTS);
	shutdown_wait_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(three_hosts_in_every_order_keep_their_nodes_for_all_clients),
		cmocka_unit_test(any_mix_of_hosts_does_so_although_notices_are_lost),
		cmocka_unit_test(a_host_that_reboots_alone_waits_10_s_at_most),
		cmocka_unit_test(a_rolling_reboot_is_no_joint_shutdown),
		cmocka_unit_test(a_host_that_has_just_rebooted_may_shut_down_again),
		cmocka_unit_test(two_hosts_wait_30_s_for_a_third),
		cmocka_unit_test(clients_on_an_older_version_get_those_30_s),
		cmocka_unit_test(a_client_that_never_ends_is_awaited_until_the_timeout),
		cmocka_unit_test(a_short_timeout_also_shortens_the_wait_for_a_notice),
		cmocka_unit_test(a_host_that_dies_or_is_cut_off_is_awaited_for_15_s),
		cmocka_unit_test(a_host_that_comes_back_is_not_awaited_again),
		cmocka_unit_test(a_host_without_exports_is_awaited_only_by_nodes_that_it_uses),
		cmocka_unit_test(an_export_is_awaited_by_nodes_that_it_has_not_used_yet),
		cmocka_unit_test(a_node_that_does_not_reply_counts_as_used),
		cmocka_unit_test(the_newest_notice_counts_whichever_node_has_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
