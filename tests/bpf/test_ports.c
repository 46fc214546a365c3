/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Network ports change while a storage node runs: AF_XDP follows them, and what does not deliver is
 * given up for the UDP socket. Meanwhile the loop makes no call that blocks in the kernel.
 */
#include <bpf/bpf.h>
#include <errno.h>
#include <xdp/xsk.h>

#include "sys/io/netlink.h"
#include "sys/net/af_xdp/xdp_prog.h"
#include "sys/net/af_xdp/xsk.h"
#include "xdp_pair.h"

#define WRAP(type, name, ...)                                                                      \
	type real_##name(__VA_ARGS__) __asm__("__real_" #name);                                    \
	type wrap_##name(__VA_ARGS__) __asm__("__wrap_" #name);                                    \
	type wrap_##name(__VA_ARGS__)

static _Thread_local unsigned blocking_calls;
static _Atomic bool is_rtnl_held;

static void pass_rtnl(void)
{
	blocking_calls++;
	while (is_rtnl_held && gettid() != getpid())
		usleep(1000);
}

WRAP(int, netlink_call_route, const union netlink_request *r, netlink_fn *fn, void *ctx)
{
	pass_rtnl();
	return real_netlink_call_route(r, fn, ctx);
}

WRAP(bool, shared_link_is_attached, int fd)
{
	pass_rtnl();
	return real_shared_link_is_attached(fd);
}

WRAP(void, xskq_close, struct xskq *q)
{
	blocking_calls++;
	real_xskq_close(q);
}

static unsigned changes;

static void level_changed(void *ctx)
{
	changes++;
}

static const struct net_ops store_ops = {.rx = rx, .level_changed = level_changed};

static void open_both(struct pair *p, const char *dev)
{
	struct net_config cfg = {.prefer_xdp = true,
				 .side = XBD_SIDE_STORE,
				 .interface = dev,
				 .listen = v4("10.77.0.2", XBD_PORT)};
	struct net_info info;
	char why[256];

	changes = 0;
	memset(p, 0, sizeof(*p));
	assert_int_equal(loop_init(&p->loop, 256, 8), 0);
	assert_int_equal(net_open(&p->store.net, &p->loop, &cfg, &store_ops, &p->store, why), 0);
	net_get_info(p->store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_XDP_COPY);
	open_client(p, "10.77.0.2");
}

/* A question every 10 ms, as a peer that renews its leases. Returns how many arrived. */
static unsigned ask(struct pair *p, unsigned ms)
{
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};
	struct timespec pause = {.tv_nsec = 10000000};
	unsigned before = p->store.packets;

	blocking_calls = 0;
	for (unsigned i = 0; i < ms / 10; i++) {
		net_send(p->client.net, &p->to_store, 1, &s);
		net_flush(p->client.net);
		nanosleep(&pause, NULL);
		assert_int_equal(loop_turn(&p->loop, false), 0);
		assert_int_equal(loop_turn(&p->loop, false), 0);
	}
	assert_int_equal(blocking_calls, 0);
	return p->store.packets - before;
}

/* Asks until the last question came by AF_XDP; false after that many milliseconds. */
static bool comes_by_xdp(struct pair *p, unsigned ms)
{
	struct net_counters before, c;

	for (unsigned at = 0; at < ms; at += 50) {
		net_get_counters(p->store.net, &before);
		ask(p, 50);
		net_get_counters(p->store.net, &c);
		if (c.rx_xsk > before.rx_xsk && c.rx_udp == before.rx_udp)
			return true;
	}
	return false;
}

static void a_card_that_is_put_back_gets_af_xdp_again(void **state)
{
	struct net_info info;
	struct pair p;

	open_both(&p, NULL);
	assert_true(comes_by_xdp(&p, 3000));
	assert_int_equal(sh("ip link del s0"), 0);
	ask(&p, 1200);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_non_null(strstr(info.why.text, "no interface has the listen address"));
	assert_int_equal(netns_join("s0", "c0", holder, 2), 0);
	assert_int_equal(sh("nsenter --net=/proc/%d/ns/net sh -c "
			    "'ip addr add 10.77.0.1/24 dev c0; ip link set c0 up'",
			    holder),
			 0);
	assert_int_equal(netns_up("s0", 2, 1500), 0);
	assert_true(comes_by_xdp(&p, 5000));
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_XDP_COPY);
	assert_int_equal(changes, 3); /* gone, being set up, in use */
	close_pair(&p);
}

static void new_queues_and_sizes_are_followed(void **state)
{
	static const char *const events[] = {
		"ethtool -L s0 rx 2",
		"ip link set s0 mtu 1400",
		"ip link set s0 mtu 1500",
	};
	struct net_info info;
	struct pair p;

	/* native XDP on veth wants as many queues as the other end sends on; the kernel lets go of
	 * the sockets of an earlier test a little later */
	assert_int_equal(sh("nsenter --net=/proc/%d/ns/net ethtool -L c0 tx 1 && "
			    "for i in $(seq 50); do ethtool -L s0 rx 1 2>/dev/null && exit; "
			    "sleep 0.1; done; exit 1",
			    holder),
			 0);
	open_both(&p, NULL);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(sh("%s", events[i]), 0);
		/* nothing is lost while it is done */
		assert_true(ask(&p, 1500) >= 145);
		assert_int_equal(changes, 2 * (i + 1)); /* to UDP and back */
		assert_true(comes_by_xdp(&p, 3000));
	}
	net_get_info(p.store.net, &info);
	assert_int_equal(info.queues, 2);
	close_pair(&p);
}

static int map_named(uint32_t prog_id, const char *name)
{
	uint32_t ids[16], len = sizeof(struct bpf_prog_info);
	struct bpf_prog_info prog = {.nr_map_ids = 16, .map_ids = (uintptr_t)ids};
	int fd = bpf_prog_get_fd_by_id(prog_id);

	assert_int_equal(bpf_obj_get_info_by_fd(fd, &prog, &len), 0);
	close(fd);
	for (uint32_t i = 0; i < prog.nr_map_ids; i++) {
		struct bpf_map_info map = {0};

		len = sizeof(map);
		fd = bpf_map_get_fd_by_id(ids[i]);
		assert_int_equal(bpf_obj_get_info_by_fd(fd, &map, &len), 0);
		if (!strcmp(map.name, name))
			return fd;
		close(fd);
	}
	return -1;
}

static void say(void *ctx, const char *program, const char *interface)
{
}

/* As "xbd host pause" and "xbd host resume" do. */
static void attach_again(void)
{
	struct xdp_wish wish = {.native = true};
	struct link_change change = {0};
	struct xdp_prog *prog;
	struct reason why;

	assert_int_equal(net_detach_programs(say, NULL), 1);
	assert_int_equal(iface_find(&wish.iface, "s0", NULL), 0);
	assert_int_equal(xdp_prog_attach(&prog, &wish, NULL, &change, &why), 0);
	xdp_prog_close(prog);
}

/* The kernel drops what XDP redirects to a socket of another queue: drivers cause that, too. */
static void a_socket_that_gets_nothing_is_given_up_until_xdp_is_attached_again(void **state)
{
	struct net_info info;
	struct pair p;
	int map, fds[2] = {-1, -1};
	uint32_t id;

	open_both(&p, NULL);
	id = attached("s0");
	assert_true(comes_by_xdp(&p, 3000));
	map = map_named(attached("s0"), "xsks");
	assert_true(map >= 0);
	/* sockets cannot be read from the map: those of this process are found by trying */
	for (int fd = 3; fd < 256 && fds[1] < 0; fd++) {
		struct xdp_options o;
		socklen_t len = sizeof(o);

		if (!getsockopt(fd, SOL_XDP, XDP_OPTIONS, &o, &len))
			fds[fds[0] < 0 ? 0 : 1] = fd;
	}
	assert_true(fds[1] >= 0);
	for (uint32_t q = 0; q < 2; q++)
		assert_int_equal(bpf_map_update_elem(map, &q, &fds[!q], BPF_ANY), 0);
	close(map);
	assert_int_equal(ask(&p, 100), 0);
	ask(&p, 900);
	assert_int_equal(changes, 1);
	assert_true(ask(&p, 200) >= 19);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_int_equal(attached("s0"), id);
	assert_non_null(strstr(info.why.text, "s0: packets that XDP gives to AF_XDP sockets"));
	assert_non_null(strstr(info.why.text, "retrying after"));
	assert_int_equal(info.why.code, FINDING_XDP_STALLED);
	attach_again();
	assert_true(comes_by_xdp(&p, 3000)); /* not only after the pause of 10 s */
	close_pair(&p);
}

static void what_people_take_off_stays_off(void **state)
{
	struct net_info info;
	struct pair p;

	open_both(&p, NULL);
	assert_int_equal(net_detach_programs(say, NULL), 1);
	assert_true(ask(&p, 1500) >= 149);
	assert_int_equal(attached("s0"), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_non_null(strstr(info.why.text, "was detached"));
	close_pair(&p);
}

static void a_lost_address_changes_nothing(void **state)
{
	struct pair p;
	uint32_t id;

	open_both(&p, NULL);
	id = attached("s0");
	assert_int_equal(sh("ip addr del 10.77.0.2/24 dev s0"), 0);
	ask(&p, 600);
	assert_int_equal(sh("ip addr add 10.77.0.2/24 dev s0"), 0);
	ask(&p, 600);
	assert_true(comes_by_xdp(&p, 3000));
	assert_int_equal(attached("s0"), id);
	assert_int_equal(changes, 0);
	close_pair(&p);
}

static void requests_are_answered_while_the_rtnl_lock_is_held(void **state)
{
	struct net_info info;
	struct pair p;

	open_both(&p, NULL);
	expect_af_xdp(&p);
	is_rtnl_held = true;
	assert_int_equal(sh("ip addr add 10.78.0.2/32 dev lo && nsenter -t %d -n ip addr add "
			    "10.78.0.1/32 dev lo",
			    holder),
			 0);
	ask(&p, 500);
	net_peer_check_neighbor(p.client.net, p.to_store);
	net_get_info(p.store.net, &info);
	assert_true(exchange(&p, NULL, 3000));
	assert_int_equal(blocking_calls, 0);
	is_rtnl_held = false;
	expect_af_xdp(&p);
	assert_int_equal(changes, 0);
	close_pair(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_card_that_is_put_back_gets_af_xdp_again),
		cmocka_unit_test(new_queues_and_sizes_are_followed),
		cmocka_unit_test(
			a_socket_that_gets_nothing_is_given_up_until_xdp_is_attached_again),
		cmocka_unit_test(what_people_take_off_stays_off),
		cmocka_unit_test(a_lost_address_changes_nothing),
		cmocka_unit_test(requests_are_answered_while_the_rtnl_lock_is_held),
	};
	int failed;

	netns_enter_new();
	failed = !set_up() || cmocka_run_group_tests_name("ports", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
