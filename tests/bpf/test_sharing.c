/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Two stores of a machine on one interface: they share the XDP program and its receive queues, and
 * neither notices when the other comes, dies or brings another version of the program. All packets
 * from the client come on queue 0. Argument `dispatcher`: fail unless the kernel allows one.
 */
#include <bpf/bpf.h>
#include <errno.h>

#include "xdp_pair.h"

#include "sys/net/af_xdp/xsk.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/shared.h"

static struct end second;
static bool dispatched; /* the program has to be in a dispatcher */

static int open_second(struct pair *p, uint64_t queues)
{
	struct net_config cfg = {.prefer_xdp = true,
				 .side = XBD_SIDE_STORE,
				 .queues = queues,
				 .listen = v4("10.77.0.2", XBD_PORT + 1)};
	char why[256];

	memset(&second, 0, sizeof(second));
	return net_open(&second.net, &p->loop, &cfg, &ops, &second, why);
}

static struct net_info info_of(const struct end *e)
{
	struct net_info info;

	net_get_info(e->net, &info);
	return info;
}

static struct net_counters counters_of(const struct end *e)
{
	struct net_counters c;

	net_get_counters(e->net, &c);
	return c;
}

/* Packets that came by AF_XDP, but for the few that the firewall is to see. */
static void expect_steered(const struct end *e, uint64_t least)
{
	struct net_counters c = counters_of(e);

	assert_true(c.rx_xsk + c.verdict_xdp[XBD_V_FIREWALL] >= least);
	assert_true(c.rx_xsk > c.verdict_xdp[XBD_V_FIREWALL]);
}

/* A question every 10 ms, as a peer that renews its leases. Returns how many did not arrive. */
static unsigned ask(struct pair *p, struct end *e, uint16_t port, unsigned ms)
{
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};
	struct sockaddr_storage sa = v4("10.77.0.2", port);
	uint32_t to = net_peer_add(p->client.net, (void *)&sa, sizeof(sa));
	struct timespec pause = {.tv_nsec = 10000000};
	unsigned before = e->packets;

	for (unsigned i = 0; i < ms / 10; i++) {
		net_send(p->client.net, &to, 1, &s);
		net_flush(p->client.net);
		nanosleep(&pause, NULL);
		assert_int_equal(loop_turn(&p->loop, false), 0);
		assert_int_equal(loop_turn(&p->loop, false), 0);
	}
	run_until(p, e, before + ms / 10);
	return ms / 10 - (e->packets - before);
}

/* Goes on asking the first store until each of them has that many queues. */
static void await_queues(struct pair *p, unsigned first, unsigned other)
{
	struct net_info a, b;

	for (unsigned i = 0; i < 50; i++) {
		assert_int_equal(ask(p, &p->store, XBD_PORT, 100), 0);
		a = info_of(&p->store);
		b = info_of(&second);
		if (a.level == NET_LEVEL_XDP_COPY && a.queues == first &&
		    b.level == NET_LEVEL_XDP_COPY && b.queues == other)
			return;
	}
	fail_msg("%s, %u queues; %s, %u queues: %s", a.level_text, a.queues, b.level_text, b.queues,
		 b.why.text);
}

static void open_first(struct pair *p)
{
	char why[256];

	assert_int_equal(open_store(p, NET_XDP, "10.77.0.2", NULL, why), 0);
	assert_int_equal(info_of(&p->store).queues, 2);
	assert_true(info_of(&p->store).dispatcher || !dispatched);
	open_client(p, "10.77.0.2");
}

static void close_both(struct pair *p)
{
	net_close(second.net);
	close_pair(p);
	assert_int_equal(attached("s0"), 0);
}

static void the_first_store_gives_up_queues_without_losing_a_packet(void **state)
{
	struct net_counters c;
	struct pair p;
	uint32_t id;

	open_first(&p);
	id = attached("s0");
	assert_int_equal(open_second(&p, 0), 0);
	await_queues(&p, 1, 1);
	assert_int_equal(attached("s0"), id);

	/* queue 0 belongs to the lower port; the other store gets its packets all the same */
	assert_int_equal(ask(&p, &second, XBD_PORT + 1, 200), 0);
	c = counters_of(&second);
	assert_int_equal(c.rx_xsk, 0);
	assert_int_equal(c.verdict_xdp[XBD_V_OTHER_QUEUE] + c.verdict_xdp[XBD_V_FIREWALL], 20);
	assert_true(counters_of(&p.store).rx_xsk > 0);
	assert_int_equal(counters_of(&p.store).verdict_xdp[XBD_V_OTHER_QUEUE], 0);
	close_both(&p);
}

static void a_store_takes_the_queues_that_it_is_told_to(void **state)
{
	struct pair p;

	open_first(&p);
	assert_int_equal(open_second(&p, 1), 0);
	await_queues(&p, 1, 1);
	assert_int_equal(ask(&p, &second, XBD_PORT + 1, 200), 0);
	expect_steered(&second, 20);
	close_both(&p);
}

/* If set, the second store starts while the next AF_XDP socket is being opened. */
static struct pair *interrupted;

int real_xskq_open(struct xskq **out, const struct xskq_config *cfg) __asm__("__real_xskq_open");
int wrap_xskq_open(struct xskq **out, const struct xskq_config *cfg) __asm__("__wrap_xskq_open");

int wrap_xskq_open(struct xskq **out, const struct xskq_config *cfg)
{
	struct pair *p = interrupted;

	if (!p)
		return real_xskq_open(out, cfg);
	interrupted = NULL;
	assert_int_equal(open_second(p, 3), 0);
	return -EOPNOTSUPP; /* as veth does for zero-copy */
}

static void a_store_that_loses_all_queues_while_it_starts_uses_udp(void **state)
{
	struct pair p;
	char why[256];

	interrupted = &p;
	assert_int_equal(open_store(&p, NET_AUTO, "10.77.0.2", NULL, why), 0);
	assert_int_equal(info_of(&p.store).level, NET_LEVEL_UDP);
	assert_non_null(strstr(info_of(&p.store).why.text, "belong to other stores"));
	open_client(&p, "10.77.0.2");
	assert_int_equal(ask(&p, &p.store, XBD_PORT, 300), 0);
	assert_int_equal(ask(&p, &second, XBD_PORT + 1, 100), 0);
	expect_steered(&second, 10);
	close_both(&p);
}

/* The other store in a process of its own; returns when it has a queue. */
static pid_t start_neighbour(struct pair *p)
{
	pid_t pid = fork();

	if (!pid) {
		struct pair own;

		memset(&own, 0, sizeof(own));
		if (loop_init(&own.loop, 256, 8) || open_second(&own, 0))
			_exit(1);
		for (;;)
			(void)loop_turn(&own.loop, true);
	}
	for (unsigned i = 0; i < 50 && info_of(&p->store).queues != 1; i++)
		assert_int_equal(ask(p, &p->store, XBD_PORT, 100), 0);
	assert_int_equal(info_of(&p->store).queues, 1);
	return pid;
}

static void a_killed_store_takes_nobody_along(void **state)
{
	struct pair p;
	uint32_t id;
	pid_t pid;

	open_first(&p);
	id = attached("s0");
	pid = start_neighbour(&p);
	kill(pid, SIGKILL);
	assert_int_equal(ask(&p, &p.store, XBD_PORT, 500), 0);
	waitpid(pid, NULL, 0);
	assert_int_equal(attached("s0"), id);
	assert_int_equal(info_of(&p.store).level, NET_LEVEL_XDP_COPY);

	/* its successor finds its place, and the queues are as they were */
	assert_int_equal(open_second(&p, 0), 0);
	await_queues(&p, 1, 1);
	net_close(second.net);

	/* one that does not come back leaves its queues to the others, after ENTRY_KEPT_NS */
	for (unsigned i = 0; i < 20 && info_of(&p.store).queues != 2; i++)
		assert_int_equal(ask(&p, &p.store, XBD_PORT, 1000), 0);
	assert_int_equal(info_of(&p.store).queues, 2);
	close_pair(&p);
}

static void the_program_goes_on_without_the_store_that_attached_it(void **state)
{
	struct pair p;
	uint32_t id;

	open_first(&p);
	assert_int_equal(open_second(&p, 1), 0);
	await_queues(&p, 1, 1);
	id = attached("s0");
	net_close(p.store.net);
	p.store.net = NULL;
	assert_int_equal(attached("s0"), id);
	assert_int_equal(ask(&p, &second, XBD_PORT + 1, 500), 0);
	expect_steered(&second, 50);
	close_both(&p);
}

/* Changes what the program says of itself. */
static void relabel(uint32_t layout, uint64_t program)
{
	struct xbd_about about;
	uint32_t member = find_dispatched(if_nametoindex("s0"));
	int fd = shared_find_map(member ? member : attached("s0"), "about");
	uint32_t zero = 0;

	assert_true(fd >= 0);
	assert_int_equal(bpf_map_lookup_elem(fd, &zero, &about), 0);
	about = (struct xbd_about){layout, about.flows, program};
	assert_int_equal(bpf_map_update_elem(fd, &zero, &about, BPF_ANY), 0);
	close(fd);
}

static void another_version_is_put_in_place_under_load(void **state)
{
	struct pair p;
	uint32_t id;

	open_first(&p);
	id = attached("s0");
	relabel(XBD_MAPS_LAYOUT, 1);
	assert_int_equal(open_second(&p, 0), 0);
	assert_int_not_equal(attached("s0"), id);
	await_queues(&p, 1, 1);
	assert_int_equal(ask(&p, &p.store, XBD_PORT, 300), 0);
	expect_steered(&p.store, 30);
	close_both(&p);
}

static void a_version_with_other_maps_uses_udp_and_says_why(void **state)
{
	struct pair p;
	uint32_t id;

	open_first(&p);
	id = attached("s0");
	relabel(XBD_MAPS_LAYOUT + 1, 1);
	assert_int_equal(open_second(&p, 0), 0);
	assert_int_equal(info_of(&second).level, NET_LEVEL_UDP);
	assert_non_null(strstr(info_of(&second).why.text, "restart the other daemons"));
	assert_int_equal(ask(&p, &second, XBD_PORT + 1, 200), 0);
	assert_int_equal(ask(&p, &p.store, XBD_PORT, 200), 0);
	assert_int_equal(attached("s0"), id);
	assert_int_equal(info_of(&p.store).level, NET_LEVEL_XDP_COPY);
	close_both(&p);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_store_gives_up_queues_without_losing_a_packet),
		cmocka_unit_test(a_store_takes_the_queues_that_it_is_told_to),
		cmocka_unit_test(a_store_that_loses_all_queues_while_it_starts_uses_udp),
		cmocka_unit_test(a_killed_store_takes_nobody_along),
		cmocka_unit_test(the_program_goes_on_without_the_store_that_attached_it),
		cmocka_unit_test(another_version_is_put_in_place_under_load),
		cmocka_unit_test(a_version_with_other_maps_uses_udp_and_says_why),
	};
	int failed;

	dispatched = argc > 1 && !strcmp(argv[1], "dispatcher");
	netns_enter_new();
	failed = !set_up() || sh("nsenter --net=/proc/%d/ns/net ethtool -L c0 tx 1", holder) ||
		 cmocka_run_group_tests_name("sharing", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
