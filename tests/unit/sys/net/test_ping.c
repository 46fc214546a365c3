/* SPDX-License-Identifier: BSD-2-Clause */
/* Does a daemon run? Over loopback, where daemons answer themselves. XDP's answer: tests/bpf. */
#include "pair.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define STORE_PORT  27119
#define CLIENT_PORT 27120

struct fixture {
	struct loop loop;
	struct end store, client;
	uint32_t to_store;
};

static int start(void **state)
{
	static struct fixture f;
	char why[256];

	memset(&f, 0, sizeof(f));
	assert_int_equal(loop_init(&f.loop, 256, 8), 0);
	assert_int_equal(end_open(&f.store, &f.loop, XBD_SIDE_STORE, AF_INET, STORE_PORT, 0, why),
			 0);
	assert_int_equal(
		end_open(&f.client, &f.loop, XBD_SIDE_CLIENT, AF_INET, CLIENT_PORT, 0, why), 0);
	f.to_store = net_peer_add(f.client.net, (void *)&f.store.addr, sizeof(f.store.addr));
	*state = &f;
	return 0;
}

static int stop(void **state)
{
	struct fixture *f = *state;

	net_close(f->client.net);
	net_close(f->store.net);
	for (int i = 0; i < 4; i++)
		loop_turn(&f->loop, false);
	loop_free(&f->loop);
	return 0;
}

/* Turns until the client was told something, at most a second. */
static void run(struct fixture *f, unsigned told)
{
	struct timespec pause = {.tv_nsec = 1000000};

	for (int i = 0; i < 1000 && f->client.told < told; i++) {
		assert_int_equal(loop_turn(&f->loop, false), 0);
		nanosleep(&pause, NULL);
	}
}

static void a_daemon_that_reads_a_ping_runs(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 1; i <= 3; i++) {
		net_ping(f->client.net, f->to_store);
		run(f, i);
		assert_int_equal(f->client.told, i);
		assert_int_equal(f->client.idle_ns, 0);
	}
	assert_int_equal(f->store.packets + f->client.packets, 0); /* nobody else hears of it */
}

/* Else no volume hears of a far node while the volumes of a worker ask in turn. */
static void a_later_ping_does_not_void_an_earlier_one(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < 3; i++) {
		loop_update_clock(&f->loop);
		net_ping(f->client.net, f->to_store);
	}
	run(f, 3);
	assert_int_equal(f->client.told, 3);
}

static uint64_t unexpected(const struct fixture *f)
{
	struct net_counters c;

	net_get_counters(f->client.net, &c);
	return c.verdict[XBD_V_UNEXPECTED];
}

static void an_answer_that_nobody_asked_for_is_dropped(void **state)
{
	struct fixture *f = *state;
	struct xbd_send s = {.type = XBD_T_PONG, .sender = XBD_SLOT_NONE, .ver2 = 1u << 31};
	uint32_t to_client =
		net_peer_add(f->store.net, (void *)&f->client.addr, sizeof(f->client.addr));

	net_send(f->store.net, &to_client, 1, &s);
	for (int i = 0; i < 1000 && !unexpected(f); i++)
		assert_int_equal(loop_turn(&f->loop, false), 0);
	assert_int_equal(unexpected(f), 1);
	assert_int_equal(f->client.told, 0);
}

static void a_host_says_that_no_daemon_runs(void **state)
{
	struct fixture *f = *state;
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};
	int raw = socket(AF_INET, SOCK_RAW, IPPROTO_ICMP);

	if (raw < 0 && errno == EPERM)
		skip(); /* nor may the client hear ICMP */
	close(raw);
	net_close(f->store.net);
	f->store.net = NULL;
	net_send(f->client.net, &f->to_store, 1, &s); /* any message will do */
	run(f, 1);
	assert_int_equal(f->client.told, 1);
	assert_true(f->client.idle_ns == NET_NO_DAEMON);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_daemon_that_reads_a_ping_runs, start, stop),
		cmocka_unit_test_setup_teardown(a_later_ping_does_not_void_an_earlier_one, start,
						stop),
		cmocka_unit_test_setup_teardown(an_answer_that_nobody_asked_for_is_dropped, start,
						stop),
		cmocka_unit_test_setup_teardown(a_host_says_that_no_daemon_runs, start, stop),
	};

	return cmocka_run_group_tests_name("net-ping", tests, NULL, NULL);
}
