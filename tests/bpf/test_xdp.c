/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The AF_XDP side of the transport: which rung it reaches and why not a better one, what it leaves
 * behind, fencing. The store's side lives in this network namespace, the client in another.
 */
#include "sys/io/clofork.h"
#include "xdp_pair.h"

static void native_mode_carries_messages_and_stays_attached(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];
	uint32_t id;

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	net_get_info(p.store.net, &info);
	assert_true(info.level == NET_LEVEL_XDP_COPY || info.level == NET_LEVEL_XDP_ZEROCOPY);
	assert_string_equal(info.interface, "s0");
	assert_int_equal(info.queues, 2);
	assert_true(info.fenced);
	assert_int_not_equal(attached("s0"), 0);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	id = attached("s0");
	stop_pair(&p);
	assert_int_equal(attached("s0"), id);
	assert_int_equal(net_detach_node_program(if_nametoindex("s0")), 1);
	assert_int_equal(attached("s0"), 0);
}

static void a_wildcard_takes_all_addresses_of_the_interface(void **state)
{
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_XDP, "0.0.0.0", "s0", why), 0);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	close_pair(&p);
}

static void addresses_of_others_are_not_taken(void **state)
{
	struct pair p;
	char why[256];

	sh("ip addr add 10.77.0.3/24 dev s0");
	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", "s0", why), 0);
	open_client(&p, "10.77.0.3");
	net_send(p.client.net, &p.to_store, 1,
		 &(struct xbd_send){.type = XBD_T_INFO, .sender = XBD_SLOT_NONE});
	for (int i = 0; i < 20; i++)
		loop_turn(&p.loop, false);
	assert_int_equal(p.store.packets, 0);
	close_pair(&p);
	sh("ip addr del 10.77.0.3/24 dev s0");
}

/* The address moves from s0 to a bridge above it. */
static void build_bridge(void)
{
	assert_int_equal(sh("ip link set s0 address 02:00:00:00:77:02 && "
			    "ip link add b0 type bridge forward_delay 0 && "
			    "ip link set s0 master b0 && ip addr del 10.77.0.2/24 dev s0 && "
			    "ip addr add 10.77.0.2/24 dev b0 && "
			    "ip link set b0 address 02:00:00:00:77:02 up"),
			 0);
	sh("nsenter --net=/proc/%d/ns/net ip neigh flush all", holder);
}

static void remove_bridge(void)
{
	sh("ip link del b0 && ip addr add 10.77.0.2/24 dev s0");
}

static void an_address_on_a_bridge_is_served_at_its_port(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];

	build_bridge();
	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_XDP_COPY);
	assert_string_equal(info.interface, "b0");
	assert_int_not_equal(attached("s0"), 0);
	assert_int_equal(attached("b0"), 0);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	close_pair(&p);
	remove_bridge();
}

/* Which of several ports leads to a peer only the bridge knows. */
static void devices_without_native_xdp_get_the_generic_rung(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];

	build_bridge();
	sh("ip link add g0 type veth peer name g1 && ip link set g0 master b0");
	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_XDP_GENERIC);
	assert_non_null(strstr(info.why.text, "b0 has no or several links to other machines"));
	assert_int_not_equal(attached("b0"), 0);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	close_pair(&p);
	assert_int_equal(attached("b0"), 0);
	sh("ip link del g0");
	remove_bridge();
}

static void queues_in_use_are_not_taken_away(void **state)
{
	struct net_config cfg = {.side = XBD_SIDE_STORE, .listen = v4("10.77.0.2", 7118)};
	struct net_info info;
	struct pair p;
	struct net *second;
	char why[256];
	uint32_t id;

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	id = attached("s0");
	cfg.transport = NET_XDP;
	/* a daemon that hangs gives up none of its queues */
	assert_int_equal(net_open(&second, &p.loop, &cfg, &ops, NULL, why), -EBUSY);
	assert_non_null(strstr(why, "still belong to other stores"));
	cfg.transport = NET_AUTO;
	cfg.prefer_xdp = true;
	assert_int_equal(net_open(&second, &p.loop, &cfg, &ops, NULL, why), 0);
	net_get_info(second, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_non_null(strstr(info.why.text, "still belong to other stores"));
	net_close(second);
	assert_int_equal(attached("s0"), id);
	close_pair(&p);
}

static void a_killed_process_leaves_the_program_to_the_next(void **state)
{
	struct timespec pause = {.tv_nsec = 10000000};
	struct pair p;
	char why[256], c;
	int ready[2];
	uint32_t id;
	pid_t pid;

	assert_int_equal(pipe(ready), 0);
	pid = fork();
	if (!pid) {
		if (!open_store(&p, NET_XDP, "10.77.0.2", NULL, why) &&
		    write(ready[1], "+", 1) == 1)
			pause.tv_sec = 30;
		nanosleep(&pause, NULL);
		_exit(1);
	}
	assert_int_equal(read(ready[0], &c, 1), 1);
	id = attached("s0");
	assert_int_not_equal(id, 0);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	/* the kernel takes the ring of the process down later, and with it the UDP socket */
	for (int i = 0; i < 300 && open_store(&p, NET_XDP, "10.77.0.2", NULL, why); i++) {
		loop_free(&p.loop);
		nanosleep(&pause, NULL);
	}
	assert_string_equal(why, "");
	assert_int_equal(attached("s0"), id);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	close_pair(&p);
}

static void the_loopback_interface_uses_udp(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_AUTO, "127.0.0.1", NULL, why), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_non_null(strstr(info.why.text, "loopback"));
	close_pair(&p);
	assert_true(open_store(&p, NET_XDP, "127.0.0.1", NULL, why) < 0);
	loop_free(&p.loop);
}

static void auto_takes_udp_on_a_veth_and_says_why(void **state)
{
	struct net_config cfg = {.side = XBD_SIDE_STORE, .listen = v4("10.77.0.2", XBD_PORT)};
	struct pair p = {0};
	struct net_info info;
	char why[256];

	assert_int_equal(loop_init(&p.loop, 256, 8), 0);
	assert_int_equal(net_open(&p.store.net, &p.loop, &cfg, &ops, &p.store, why), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_non_null(strstr(info.why.text, "costs more CPU time than UDP on s0"));
	assert_int_equal(attached("s0"), 0);
	open_client(&p, "10.77.0.2");
	assert_true(exchange(&p, NULL, 1000));
	close_pair(&p);
}

static bool has_descriptor(pid_t pid, const char *kind)
{
	return !sh("ls -l /proc/%d/fd | grep -q %s", pid, kind);
}

static void the_epoll_set_is_created_on_demand_and_covers_af_xdp(void **state)
{
	struct net_config cfg = {.side = XBD_SIDE_CLIENT,
				 .reads_by_xdp = true,
				 .prefer_xdp = true,
				 .listen = v4("10.77.0.2", 0)};
	struct pair p = {0};
	struct net_info info;
	char why[256];

	assert_int_equal(loop_init(&p.loop, 256, 8), 0);
	assert_int_equal(net_open(&p.client.net, &p.loop, &cfg, &ops, &p.client, why), 0);
	net_get_info(p.client.net, &info);
	assert_int_equal(info.queues, 2);
	assert_false(has_descriptor(getpid(), "eventpoll"));
	/* the UDP socket and one for each queue */
	assert_int_equal(
		sh("[ $(grep -c ^tfd /proc/%d/fdinfo/%d) = 3 ]", getpid(), net_fd(p.client.net)),
		0);
	close_pair(&p);
}

static void a_forked_child_keeps_no_queue(void **state)
{
	struct pair p;
	char why[256];
	int started[2], err;
	bool inherited;
	pid_t child;

	assert_int_equal(clofork_enable(), 0);
	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	assert_true(net_fd(p.store.net) >= 0);
	assert_int_equal(pipe(started), 0);
	child = fork();
	close(started[1]);
	if (!child)
		_exit((int)sleep(60));
	assert_int_equal(read(started[0], why, 1), 0);
	close(started[0]);
	inherited = has_descriptor(child, "eventpoll");
	close_pair(&p);
	err = open_store(&p, NET_XDP, "10.77.0.2", NULL, why);
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	assert_int_equal(err, 0);
	close_pair(&p);
	assert_false(inherited);
}

static void a_small_mtu_is_refused(void **state)
{
	struct pair p;
	char why[256];

	sh("ip link set s0 mtu 1279");
	assert_true(open_store(&p, NET_AUTO, "10.77.0.2", NULL, why) < 0);
	assert_non_null(strstr(why, "1280"));
	loop_free(&p.loop);
	sh("ip link set s0 mtu 1500");
}

static void without_capabilities_udp_works_and_says_why(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];
	int status;
	pid_t pid = fork();

	if (!pid) {
		if (setresuid(65534, 65534, 65534) ||
		    open_store(&p, NET_AUTO, "10.77.0.2", NULL, why))
			_exit(1);
		net_get_info(p.store.net, &info);
		_exit(info.level == NET_LEVEL_UDP && strstr(info.why.text, "CAP_BPF") ? 0 : 2);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
}

static void stale_packets_are_dropped_in_xdp_but_a_few(void **state)
{
	struct xbd_send lease = {
		.type = XBD_T_LEASE, .sender = XBD_SLOT_NONE, .shard = 5, .ver = XBD_VER(4, 1)};
	struct net_counters c;
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	open_client(&p, "10.77.0.2");
	expect_af_xdp(&p);
	p.store.packets = 0;
	net_raise_fence(p.store.net, 5, 4);
	net_send(p.client.net, &p.to_store, 1, &lease);
	run_until(&p, &p.store, 1);
	assert_int_equal(p.store.packets, 1);
	net_raise_fence(p.store.net, 5, 5);
	net_raise_fence(p.store.net, 5, 3); /* never lowers */
	for (int i = 0; i < 100; i++)
		net_send(p.client.net, &p.to_store, 1, &lease);
	for (int i = 0; i < 1000; i++) {
		struct timespec pause = {.tv_nsec = 1000000};

		loop_turn(&p.loop, false);
		nanosleep(&pause, NULL);
		net_get_counters(p.store.net, &c);
		if (c.verdict_xdp[XBD_V_STALE_NOTIFY] + c.verdict_xdp[XBD_V_STALE] == 100)
			break;
	}
	for (int i = 0; i < 20; i++)
		loop_turn(&p.loop, false);
	assert_true(p.store.packets >= 2 && p.store.packets < 60);
	assert_int_equal(c.verdict_xdp[XBD_V_STALE_NOTIFY], p.store.packets - 1);
	assert_int_equal(c.verdict_xdp[XBD_V_STALE], 101 - p.store.packets);
	close_pair(&p);
}

static void a_changed_keyring_reaches_xdp(void **state)
{
	struct xbd_keyring kr = {.live = 1 << 2, .use = 2, .key[2] = {{8, 9}}};
	struct net_counters c;
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	open_client(&p, "10.77.0.2");
	net_set_keyring(p.store.net, &kr);
	net_send(p.client.net, &p.to_store, 1,
		 &(struct xbd_send){.type = XBD_T_INFO, .sender = XBD_SLOT_NONE});
	net_flush(p.client.net);
	net_set_keyring(p.client.net, &kr);
	expect_af_xdp(&p);
	net_get_counters(p.store.net, &c);
	assert_int_equal(c.verdict_xdp[XBD_V_KEY], 1);
	close_pair(&p);
}

static void open_pinned(struct pair *p, const char *dir, struct net_info *info)
{
	struct net_config cfg = {.transport = NET_XDP,
				 .side = XBD_SIDE_STORE,
				 .listen = v4("10.77.0.2", XBD_PORT),
				 .pin_dir = dir};
	char why[256];

	memset(p, 0, sizeof(*p));
	assert_int_equal(loop_init(&p->loop, 256, 8), 0);
	assert_int_equal(net_open(&p->store.net, &p->loop, &cfg, &ops, &p->store, why), 0);
	net_get_info(p->store.net, info);
}

static void pins_come_and_go(void **state)
{
	char dir[] = "/tmp/xbd-pins-XXXXXX", path[64];
	struct net_info info;
	struct pair p;

	assert_non_null(mkdtemp(dir));
	if (unshare(CLONE_NEWNS) || sh("mount --make-rprivate / && mount -t bpf bpf %s", dir)) {
		rmdir(dir);
		skip();
	}
	snprintf(path, sizeof(path), "%s/node", dir);
	open_pinned(&p, path, &info);
	assert_string_equal(info.pin_why, "");
	assert_int_equal(sh("test -e %s/v%u_stats", path, XBD_MAPS_LAYOUT), 0);
	close_pair(&p);
	assert_int_not_equal(sh("test -e %s", path), 0);
	sh("umount %s", dir);
	rmdir(dir);
}

static void a_directory_that_takes_no_pins_is_named(void **state)
{
	char dir[] = "/tmp/xbd-pins-XXXXXX", path[64];
	struct net_info info;
	struct pair p;

	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/node", dir);
	open_pinned(&p, path, &info);
	assert_non_null(strstr(info.pin_why, path));
	assert_non_null(strstr(info.pin_why, "BPF file system"));
	close_pair(&p);
	assert_int_equal(rmdir(dir), 0); /* nothing was left in it */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(native_mode_carries_messages_and_stays_attached),
		cmocka_unit_test(a_wildcard_takes_all_addresses_of_the_interface),
		cmocka_unit_test(addresses_of_others_are_not_taken),
		cmocka_unit_test(an_address_on_a_bridge_is_served_at_its_port),
		cmocka_unit_test(devices_without_native_xdp_get_the_generic_rung),
		cmocka_unit_test(queues_in_use_are_not_taken_away),
		cmocka_unit_test(a_killed_process_leaves_the_program_to_the_next),
		cmocka_unit_test(the_loopback_interface_uses_udp),
		cmocka_unit_test(auto_takes_udp_on_a_veth_and_says_why),
		cmocka_unit_test(the_epoll_set_is_created_on_demand_and_covers_af_xdp),
		cmocka_unit_test(a_forked_child_keeps_no_queue),
		cmocka_unit_test(a_small_mtu_is_refused),
		cmocka_unit_test(without_capabilities_udp_works_and_says_why),
		cmocka_unit_test(stale_packets_are_dropped_in_xdp_but_a_few),
		cmocka_unit_test(a_changed_keyring_reaches_xdp),
		cmocka_unit_test(pins_come_and_go),
		cmocka_unit_test(a_directory_that_takes_no_pins_is_named),
	};
	int failed;

	netns_enter_new();
	if (!set_up())
		failed = 1;
	else
		failed = cmocka_run_group_tests_name("xdp", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
