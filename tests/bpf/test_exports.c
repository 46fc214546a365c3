/* SPDX-License-Identifier: BSD-2-Clause */
/* Several exports of one host share a program on their interface, and none depends on another. */
#include <bpf/bpf.h>
#include <linux/securebits.h>
#include <signal.h>
#include <sys/syscall.h>

#include "fanout_tap.h"

#include "ackagg.skel.h"
#include "sys/net/attach/attach.h"
#include "sys/net/attach/fd_offer.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/offload/fanout.h"
#include "sys/net/peer/peers.h"

/* An export that writes from its own port to the nodes' ports 7001..7003. */
struct exporter {
	struct offload_config cfg;
	struct fanout *fan;
	uint16_t port;
	int fd;
};

static struct peers nodes;
static struct net_place place = {.shard = SHARD};

static void make_place(void)
{
	peers_free(&nodes);
	assert_int_equal(peers_init(&nodes, AF_INET, PEERS_MAX), 0);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		struct sockaddr_storage sa = address(false, 2, (uint16_t)(7001 + i));
		struct peer_key key;

		peer_key_of(&key, (struct sockaddr *)&sa);
		place.peer[i] = i < 3 ? peers_get(&nodes, &key, true) : PEER_NONE;
	}
}

static void bind_exporter(struct exporter *e, uint16_t port)
{
	socklen_t len = sizeof(e->cfg.socket);

	*e = (struct exporter){.port = port, .cfg.listen = address(false, 1, port)};
	e->fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(e->fd, (void *)&e->cfg.listen, sizeof(struct sockaddr_in)), 0);
	assert_int_equal(getsockopt(e->fd, SOL_SOCKET, SO_COOKIE, &e->cfg.socket, &len), 0);
	assert_true(ifaces_add(&e->cfg.ifaces, if_nametoindex("c0")));
}

static void open_exporter(struct exporter *e, uint16_t port)
{
	struct reason why;

	bind_exporter(e, port);
	assert_int_equal(fanout_open(&e->fan, &e->cfg, &why), 0);
	assert_int_equal(fanout_set_places(e->fan, &nodes, &place, 1), 0);
}

static void close_exporter(struct exporter *e)
{
	fanout_close(e->fan);
	close(e->fd);
}

static void send_one(const struct exporter *e, uint16_t port, uint32_t slots)
{
	struct xbd_hdr h = {
		.magic = XBD_MAGIC, .type = XBD_T_WRITE, .shard = SHARD, .ver = 1, .ver2 = slots};
	struct sockaddr_storage to = address(false, 2, port);

	assert_int_equal(sendto(e->fd, &h, sizeof(h), 0, (void *)&to, sizeof(struct sockaddr_in)),
			 sizeof(h));
}

/* Nodes that a write reaches which leaves the export once, a bit each. */
static unsigned nodes_reached(const struct exporter *e)
{
	struct timespec pause = {.tv_nsec = 50000000};
	struct xbd_frame f;
	unsigned reached = 0;

	for (uint16_t i = 0; i < 3; i++) /* the program learns the ways */
		send_one(e, (uint16_t)(7001 + i), 0);
	nanosleep(&pause, NULL);
	while (next_frame(&caught[0]))
		;
	send_one(e, 7001, 7);
	nanosleep(&pause, NULL);
	while (next_frame(&caught[0]))
		if (packet_in(&caught[0], &f) && XBD_NTOHS(f.src_port) == e->port)
			reached |= 1u << (XBD_NTOHS(f.dst_port) - 7001);
	return reached;
}

static unsigned programs(enum tcx_side side)
{
	uint32_t ids[16], n = 16;

	if (bpf_prog_query((int)if_nametoindex("c0"), (enum bpf_attach_type)side, 0, NULL, ids, &n))
		skip(); /* Linux before 6.6 */
	return n;
}

static uint32_t the_program(void)
{
	uint32_t ids[16], n = 16;

	assert_int_equal(bpf_prog_query((int)if_nametoindex("c0"), (enum bpf_attach_type)TCX_EGRESS,
					0, NULL, ids, &n),
			 0);
	assert_int_equal(n, 1);
	return ids[0];
}

static void all_exports_share_one_program(void **state)
{
	struct exporter a, b, c;

	assert_int_equal(programs(TCX_EGRESS), 0);
	open_exporter(&a, 4001);
	open_exporter(&b, 4002);
	open_exporter(&c, 4003);
	assert_int_equal(programs(TCX_EGRESS), 1);
	assert_int_equal(nodes_reached(&a), 7);
	assert_int_equal(nodes_reached(&b), 7);
	close_exporter(&a); /* which came first */
	assert_int_equal(programs(TCX_EGRESS), 1);
	assert_true(fanout_attached(b.fan) && fanout_attached(c.fan));
	assert_int_equal(nodes_reached(&b), 7);
	assert_int_equal(nodes_reached(&c), 7);
	close_exporter(&b);
	close_exporter(&c);
	assert_int_equal(programs(TCX_EGRESS), 0);
}

/* An export in a process of its own. It stops once it has begun. */
static pid_t start_stopped(uint16_t port)
{
	struct exporter e;
	pid_t pid = fork();
	int status;

	if (!pid) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		open_exporter(&e, port);
		raise(SIGSTOP);
		pause();
		_exit(0);
	}
	assert_int_equal(waitpid(pid, &status, WUNTRACED), pid);
	assert_true(WIFSTOPPED(status));
	return pid;
}

static void kill_export(pid_t pid)
{
	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void live_and_die(uint16_t port)
{
	kill_export(start_stopped(port));
}

static bool has_entry(uint32_t port)
{
	int map = shared_find_map(the_program(), "exports_1");
	struct xbd_address at;
	bool found = map >= 0 && !bpf_map_lookup_elem(map, &port, &at);

	close(map);
	return found;
}

static void a_killed_export_harms_nobody_and_the_next_one_cleans_up(void **state)
{
	struct exporter a, b, heir;

	live_and_die(4001);
	assert_int_equal(programs(TCX_EGRESS), 0); /* it was alone: nothing is left */
	open_exporter(&a, 4002);
	live_and_die(4001);
	assert_true(has_entry(4001) && has_entry(4002));
	assert_int_equal(nodes_reached(&a), 7);
	open_exporter(&b, 4003);
	assert_false(has_entry(4001));
	assert_true(has_entry(4002) && has_entry(4003));
	live_and_die(4001);
	open_exporter(&heir, 4001); /* the port is given out again */
	assert_int_equal(nodes_reached(&heir), 7);
	assert_int_equal(programs(TCX_EGRESS), 1);
	close_exporter(&heir);
	close_exporter(&b);
	assert_int_equal(nodes_reached(&a), 7);
	close_exporter(&a);
	assert_int_equal(programs(TCX_EGRESS), 0);
}

static void a_newer_program_takes_the_place_of_an_older_one(void **state)
{
	const struct xbd_address older = {{0}};
	const uint32_t nobody = 0;
	struct exporter a, b;
	uint32_t id;
	int map;

	open_exporter(&a, 4001);
	id = the_program();
	map = shared_find_map(id, "exports_1");
	assert_int_equal(bpf_map_update_elem(map, &nobody, &older, BPF_ANY), 0);
	close(map);
	open_exporter(&b, 4002);
	assert_int_not_equal(the_program(), id);
	id = the_program();
	assert_true(fanout_attached(a.fan) && fanout_attached(b.fan));
	assert_int_equal(nodes_reached(&a), 7);
	assert_int_equal(nodes_reached(&b), 7);
	close_exporter(&b);
	open_exporter(&b, 4002);
	assert_int_equal(the_program(), id); /* it is new enough */
	close_exporter(&a);
	close_exporter(&b);
}

static void set_effective(uint64_t caps, bool on)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct set[2];

	assert_int_equal(syscall(SYS_capget, &head, set), 0);
	set[0].effective =
		on ? set[0].effective | (uint32_t)caps : set[0].effective & ~(uint32_t)caps;
	assert_int_equal(syscall(SYS_capset, &head, set), 0);
}

static int drop_sys_admin(void **state)
{
	set_effective(RIGHT(CAP_SYS_ADMIN), false);
	return 0;
}

static int restore_rights(void **state)
{
	set_effective(RIGHT(CAP_SYS_ADMIN) | RIGHT(CAP_NET_ADMIN), true);
	return 0;
}

static void exports_share_without_sys_admin_when_the_first_stops_or_dies(void **state)
{
	pid_t first = start_stopped(4001);
	struct exporter e[3];

	kill(first, SIGCONT);
	open_exporter(&e[0], 4002);
	kill(first, SIGSTOP);
	open_exporter(&e[1], 4003);
	kill_export(first);
	open_exporter(&e[2], 4004);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(programs(TCX_EGRESS), 1);
		assert_int_equal(nodes_reached(&e[i]), 7);
		close_exporter(&e[i]);
	}
	assert_int_equal(programs(TCX_EGRESS), 0);
}

/* A stopped export offers nothing, like one of an older release. */
static void an_export_with_a_program_of_its_own_does_no_harm(void **state)
{
	pid_t first = start_stopped(4001);
	struct exporter a, alone;

	drop_sys_admin(state);
	open_exporter(&alone, 4002);
	restore_rights(state);
	open_exporter(&a, 4003);
	kill_export(first);
	assert_int_equal(programs(TCX_EGRESS), 2);
	assert_int_equal(nodes_reached(&a), 7);
	assert_int_equal(nodes_reached(&alone), 7);
	close_exporter(&alone);
	assert_int_equal(nodes_reached(&a), 7);
	close_exporter(&a);
	assert_int_equal(programs(TCX_EGRESS), 0);
}

static void a_detached_program_is_not_joined(void **state)
{
	struct exporter a, b;
	int link;

	open_exporter(&a, 4001);
	link = shared_find_link(the_program(), a.cfg.ifaces.at->index);
	assert_int_equal(bpf_link_detach(link), 0);
	close(link);
	open_exporter(&b, 4002);
	assert_int_equal(nodes_reached(&b), 7);
	close_exporter(&a);
	close_exporter(&b);
}

static bool take_any(void *ctx, const int fds[OFFER_FDS])
{
	return true;
}

static bool child_gets_offer(uid_t uid, bool is_capable, int namespaces)
{
	pid_t pid = fork();
	int status;

	if (!pid) {
		if (prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) || seteuid(uid))
			abort();
		set_effective(RIGHT(CAP_NET_ADMIN), is_capable);
		(void)unshare(namespaces);
		_exit(fd_offer_find("test", take_any, NULL));
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void offers_need_one_user_and_capabilities_on_both_sides(void **state)
{
	struct fd_offer *offer = fd_offer_open("test", (int[]){client_ns, client_ns, client_ns});

	assert_true(child_gets_offer(0, true, 0));
	assert_false(child_gets_offer(0, false, 0));
	assert_false(child_gets_offer(0, false, CLONE_NEWUSER));
	assert_false(child_gets_offer(65534, true, 0));
	set_effective(RIGHT(CAP_NET_ADMIN), false);
	assert_false(child_gets_offer(0, true, 0));
	fd_offer_close(offer);
}

/* XDP has room for one program: only by sharing it all exports can have theirs there. */
static void exports_share_xdp_too(void **state)
{
	struct attachment hook[2] = {ATTACHMENT_NONE, ATTACHMENT_NONE};
	struct ackagg_bpf *skel = ackagg_bpf__open_and_load();
	struct exporter e[2];
	struct reason why = {0};
	uint32_t id;

	assert_non_null(skel);
	for (uint16_t i = 0; i < 2; i++) {
		bind_exporter(&e[i], (uint16_t)(4001 + i));
		if (attach_export_xdp(&hook[i], bpf_program__fd(skel->progs.xbd_fold_xdp),
				      e[i].cfg.ifaces.at, &e[i].cfg.listen, &why))
			fail_msg("%s", why.text);
	}
	assert_true(attachment_is_active(&hook[0]) && attachment_is_active(&hook[1]));
	id = attached("c0");
	attachment_close(&hook[0]);
	assert_int_equal(attached("c0"), id);
	assert_true(attachment_is_active(&hook[1]));
	attachment_close(&hook[1]);
	assert_int_equal(attached("c0"), 0);
	close(e[0].fd);
	close(e[1].fd);
	ackagg_bpf__destroy(skel);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_exports_share_one_program),
		cmocka_unit_test(a_killed_export_harms_nobody_and_the_next_one_cleans_up),
		cmocka_unit_test(a_newer_program_takes_the_place_of_an_older_one),
		cmocka_unit_test(an_export_with_a_program_of_its_own_does_no_harm),
		cmocka_unit_test_setup_teardown(
			exports_share_without_sys_admin_when_the_first_stops_or_dies,
			drop_sys_admin, restore_rights),
		cmocka_unit_test(a_detached_program_is_not_joined),
		cmocka_unit_test_teardown(offers_need_one_user_and_capabilities_on_both_sides,
					  restore_rights),
		cmocka_unit_test(exports_share_xdp_too),
	};
	int failed;

	if (!fan_set_up())
		return 1;
	make_place();
	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	failed = cmocka_run_group_tests_name("exports", tests, NULL, NULL);
	(void)setns(store_ns, CLONE_NEWNET);
	tear_down();
	return failed ? 1 : 0;
}
