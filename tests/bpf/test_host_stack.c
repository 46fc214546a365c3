/* SPDX-License-Identifier: BSD-2-Clause */
/* A node on AF_XDP follows the routes, addresses and firewall of its host. */
#include "xdp_pair.h"

#define CLIENT_MAC "02:00:00:00:77:01"
#define STATEFUL   "priority 0; policy drop; ct state established accept; udp dport 7117 accept;"

static const uint8_t block[XBD_BLOCK_SIZE];
static const uint32_t crc = 1;
/* In copy mode data leaves by the UDP socket. */
static const struct xbd_send data = {
	.type = XBD_T_DATA, .count = 1, .body = block, .body_len = sizeof(block), .crc = &crc};

static void open_both(struct pair *p, const char *address)
{
	char why[256];

	assert_int_equal(open_store(p, NET_XDP, address, "s0", why), 0);
	open_client(p, address);
	expect_af_xdp(p);
}

/* Within a few seconds, ten requests in a row get no answer. */
static void expect_silence(struct pair *p)
{
	for (unsigned tries = 0, silent = 0; silent < 10; tries++) {
		assert_true(tries < 5000);
		silent = exchange(p, NULL, 10) ? 0 : silent + 1;
	}
}

static void follow_routes(const char *store, const char *client, const char *router)
{
	struct pair p;

	open_both(&p, store);
	assert_int_equal(
		sh("ip neigh replace %s lladdr 02:00:00:00:77:09 dev s0 && ip route add %s via %s",
		   router, client, router),
		0);
	expect_silence(&p);
	assert_int_equal(sh("ip neigh replace %s lladdr " CLIENT_MAC " dev s0", router), 0);
	expect_af_xdp(&p);
	assert_int_equal(sh("ip route replace blackhole %s", client), 0);
	expect_silence(&p);
	assert_int_equal(sh("ip route del %s", client), 0);
	expect_af_xdp(&p);
	close_pair(&p);
}

static void answers_follow_the_routes(void **state)
{
	follow_routes("10.77.0.2", "10.77.0.1", "10.77.0.9");
	follow_routes("fd77::2", "fd77::1", "fd77::9");
}

static void answers_leave_by_the_interface_of_their_route(void **state)
{
	struct net_counters before, c;
	struct pair p;

	open_both(&p, "10.77.0.2");
	assert_int_equal(netns_join("s1", "c1", holder, 1), 0);
	assert_int_equal(
		sh("nsenter -t %d -n sh -c 'ip link set c1 up; sysctl -qw "
		   "net.ipv4.conf.all.rp_filter=0 "
		   "net.ipv4.conf.c1.rp_filter=0' && ip link set s1 up && "
		   "sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.s0.rp_filter=0 && "
		   "ip route add 10.77.0.1 dev s1",
		   holder),
		0);
	for (unsigned i = 0; i < 100; i++)
		(void)exchange(&p, NULL, 10);
	net_get_counters(p.store.net, &before);
	for (unsigned i = 0; i < 10; i++)
		assert_true(exchange(&p, NULL, 2000));
	net_get_counters(p.store.net, &c);
	assert_true(c.rx_xsk > before.rx_xsk);
	assert_int_equal(c.tx_xsk, before.tx_xsk);
	assert_int_equal(sh("ip link del s1"), 0);
	expect_af_xdp(&p);
	close_pair(&p);
}

static void answer_from(enum net_transport t, const char *listen, const char *asked)
{
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, t, listen, "s0", why), 0);
	open_client(&p, asked);
	assert_true(exchange(&p, NULL, 3000));
	if (t == NET_XDP)
		expect_af_xdp(&p);
	assert_true(exchange(&p, &data, 3000));
	close_pair(&p);
}

static void answers_leave_from_the_address_that_was_asked(void **state)
{
	assert_int_equal(sh("ip addr add 10.77.0.3/24 dev s0 && "
			    "ip addr add fd77::3/64 dev s0 nodad preferred_lft 0"),
			 0);
	for (enum net_transport t = NET_XDP; t <= NET_UDP; t++) {
		answer_from(t, "0.0.0.0", "10.77.0.3");
		answer_from(t, "::", "10.77.0.3");
		answer_from(t, "::", "fd77::3");
	}
}

static void need_firewall(void)
{
	if (sh("nft --check 'table inet f { chain i { type filter hook input " STATEFUL " }; }'"))
		skip();
}

static void data_passes_a_stateful_firewall(void **state)
{
	unsigned tries = 0;
	struct pair p;

	need_firewall();
	open_both(&p, "10.77.0.2");
	assert_int_equal(sh("nft 'table inet f { chain i { type filter hook input " STATEFUL " }; "
			    "chain o { type filter hook output " STATEFUL " }; }'"),
			 0);
	/* connection tracking has not seen the flow begin */
	while (!exchange(&p, &data, 100))
		assert_true(++tries < 5);
	close_pair(&p);
	open_both(&p, "10.77.0.2");
	assert_true(exchange(&p, &data, 3000));
	close_pair(&p);
	assert_int_equal(sh("nft delete table inet f"), 0);
}

static void a_firewall_stops_a_running_flow(void **state)
{
	static const char *const hooks[] = {"input", "output"};
	struct pair p;

	need_firewall();
	open_both(&p, "10.77.0.2");
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(sh("nft 'table inet f { chain c { type filter hook %s priority 0; "
				    "policy drop; }; }'",
				    hooks[i]),
				 0);
		expect_silence(&p);
		assert_int_equal(sh("nft delete table inet f"), 0);
		assert_true(exchange(&p, NULL, 3000));
		if (!i)
			expect_af_xdp(&p);
	}
	close_pair(&p);
}

static void serve_only(enum net_transport t, const char *allowed, bool served)
{
	struct nets allow;
	struct net_config cfg = {.transport = t,
				 .side = XBD_SIDE_STORE,
				 .listen = store_address("10.77.0.2"),
				 .allow = &allow};
	struct net_counters c;
	struct pair p = {0};
	char why[256];

	assert_int_equal(nets_parse(allowed, &allow, NULL, 0), 0);
	assert_int_equal(loop_init(&p.loop, 256, 8), 0);
	assert_int_equal(net_open(&p.store.net, &p.loop, &cfg, &ops, &p.store, why), 0);
	open_client(&p, "10.77.0.2");
	assert_int_equal(exchange(&p, NULL, served ? 3000 : 100), served);
	net_get_counters(p.store.net, &c);
	assert_int_equal(c.verdict[XBD_V_SOURCE], !served);
	assert_int_equal(c.verdict_xdp[XBD_V_SOURCE], !served && t == NET_XDP);
	close_pair(&p);
}

static void only_allowed_sources_are_served(void **state)
{
	for (enum net_transport t = NET_XDP; t <= NET_UDP; t++) {
		serve_only(t, "10.77.0.0/31", true);
		serve_only(t, "10.77.0.2/31, ::/0", false);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(answers_follow_the_routes),
		cmocka_unit_test(answers_leave_by_the_interface_of_their_route),
		cmocka_unit_test(answers_leave_from_the_address_that_was_asked),
		cmocka_unit_test(data_passes_a_stateful_firewall),
		cmocka_unit_test(a_firewall_stops_a_running_flow),
		cmocka_unit_test(only_allowed_sources_are_served),
	};
	int failed;

	netns_enter_new();
	failed = !set_up() || sh("nsenter -t %d -n ip link set c0 address " CLIENT_MAC, holder) ||
		 cmocka_run_group_tests_name("host-stack", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
