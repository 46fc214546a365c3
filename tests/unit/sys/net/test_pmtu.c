/* SPDX-License-Identifier: BSD-2-Clause */
/* Probes between two ends over loopback, whose MTU takes all sizes. */
#include "pair.h"

#include "sys/net/peer/frag_len.h"

#define STORE_PORT  27121
#define CLIENT_PORT 27122

struct fixture {
	struct loop loop;
	struct end store, client;
	uint32_t to_store;
	uint32_t frag_len;
	unsigned changes;
};

static struct fixture f;

static void pmtu_changed(void *ctx, uint32_t peer, uint32_t frag_len)
{
	assert_int_equal(peer, f.to_store);
	f.frag_len = frag_len;
	f.changes++;
}

static int start(void **state)
{
	static const struct net_ops ops = {.rx = end_rx, .pmtu_changed = pmtu_changed};
	struct net_config cfg = {.transport = NET_UDP, .side = XBD_SIDE_CLIENT};
	char why[256];

	memset(&f, 0, sizeof(f));
	assert_int_equal(loop_init(&f.loop, 256, 8), 0);
	assert_int_equal(end_open(&f.store, &f.loop, XBD_SIDE_STORE, AF_INET, STORE_PORT, 0, why),
			 0);
	cfg.listen = f.client.addr = loopback(AF_INET, CLIENT_PORT);
	assert_int_equal(net_open(&f.client.net, &f.loop, &cfg, &ops, &f.client, why), 0);
	f.to_store = net_peer_add(f.client.net, (void *)&f.store.addr, sizeof(f.store.addr));
	return 0;
}

static int stop(void **state)
{
	net_close(f.client.net);
	net_close(f.store.net);
	for (int i = 0; i < 4; i++)
		loop_turn(&f.loop, false);
	loop_free(&f.loop);
	return 0;
}

static struct net_pmtu path(void)
{
	struct net_pmtu p;

	net_get_pmtu(f.client.net, f.to_store, &p);
	return p;
}

static void turn_until(uint32_t frag_len)
{
	struct timespec pause = {.tv_nsec = 1000000};

	for (int i = 0; i < 2000 && f.frag_len != frag_len; i++) {
		assert_int_equal(loop_turn(&f.loop, false), 0);
		nanosleep(&pause, NULL);
	}
	assert_int_equal(f.frag_len, frag_len);
}

static void the_longest_fragments_are_found(void **state)
{
	assert_int_equal(path().frag_len, 1024);
	assert_int_equal(path().limit, NET_LIMIT_UNHEARD);
	turn_until(4096);
	assert_int_equal(path().frag_len, 4096);
	assert_int_equal(path().limit, NET_LIMIT_NONE);
	assert_string_equal(path().why, "");
	assert_int_equal(f.store.packets + f.client.packets, 0); /* nobody else hears of it */
}

static void a_node_without_an_address_has_not_replied(void **state)
{
	struct net_pmtu p;

	net_get_pmtu(f.client.net, UINT32_MAX, &p);
	assert_int_equal(p.limit, NET_LIMIT_UNHEARD);
}

/* A node cannot try the way: it is told with each question. */
static void a_read_says_what_its_answer_may_be_like(void **state)
{
	static const uint8_t data[XBD_BLOCK_SIZE];
	static const uint32_t crc = 1, lens[] = {1024, 1368, 2048, 4096};
	struct xbd_send read = {
		.type = XBD_T_READ, .sender = 1, .count = 1, .shard = 7, .ver = XBD_VER(3, 1)};
	struct xbd_send answer = {.type = XBD_T_DATA,
				  .sender = 1,
				  .count = 1,
				  .shard = 7,
				  .ver = XBD_VER(3, 1),
				  .body = data,
				  .body_len = sizeof(data),
				  .crc = &crc};

	turn_until(4096);
	net_send(f.client.net, &f.to_store, 1, &read);
	run_until(&f.loop, &f.store, 1);
	assert_int_equal(f.store.last.h.commit, 4096);
	for (unsigned i = 0; i < 4; i++) {
		/* as if it had found that size */
		struct net_config cfg = {.transport = NET_UDP, .side = XBD_SIDE_CLIENT};
		struct end other = {0};
		char why[256];
		uint32_t to;

		cfg.listen = other.addr = loopback(AF_INET, (uint16_t)(CLIENT_PORT + 1 + i));
		assert_int_equal(net_open(&other.net, &f.loop, &cfg, &end_ops, &other, why), 0);
		to = net_peer_add(other.net, (void *)&f.store.addr, sizeof(f.store.addr));
		read.commit = lens[i];
		net_send(other.net, &to, 1, &read);
		run_until(&f.loop, &f.store, 2 + i);
		net_send(f.store.net, &f.store.last.from, 1, &answer);
		run_until(&f.loop, &other, xbd_frags_per_block(lens[i]));
		assert_int_equal(other.last.h.len, lens[i]);
		net_close(other.net);
	}
}

static void a_packet_for_several_nodes_has_a_length_that_each_takes(void **state)
{
	static const uint32_t cases[][3] = {
		{1368, 1368, 1368}, {1368, 1024, 1024}, {4096, 1368, 1368},
		{1368, 0, 1024},    {4096, 2048, 2048},
	};
	struct frag_rule rule;

	frag_rule_init(&rule, 0, 1500);
	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct peer a = {.frag_len = cases[i][0]}, b = {.frag_len = cases[i][1]};

		assert_int_equal(frag_len_for(&rule, (const struct peer *[]){&a, &b}, 2),
				 cases[i][2]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_longest_fragments_are_found, start, stop),
		cmocka_unit_test_setup_teardown(a_read_says_what_its_answer_may_be_like, start,
						stop),
		cmocka_unit_test_setup_teardown(a_node_without_an_address_has_not_replied, start,
						stop),
		cmocka_unit_test(a_packet_for_several_nodes_has_a_length_that_each_takes),
	};

	return cmocka_run_group_tests_name("net-path", tests, NULL, NULL);
}
