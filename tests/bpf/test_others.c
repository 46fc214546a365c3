/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Next to programs of others: they stay where they are, whatever they are called, and each side of
 * the transport says what it does without the place they hold.
 */
#include <bpf/bpf.h>
#include <errno.h>
#include <linux/bpf.h>
#include <sys/syscall.h>

#include "xdp_pair.h"

#include "fanout.skel.h"
#include "sys/net/attach/attach.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/peer/peers.h"

static char said[512];

static void say(void *ctx, const char *program, const char *interface)
{
	size_t at = strlen(said);

	snprintf(said + at, sizeof(said) - at, "%s on %s\n", program, interface);
}

static int detach(void)
{
	said[0] = 0;
	return net_detach_programs(say, NULL);
}

/* Somebody else's program, which lets everything pass, by a link: gone when that is closed. */
static int attach_foreign(const char *name, const char *dev)
{
	static const struct bpf_insn pass[] = {
		{.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_0, .imm = XDP_PASS},
		{.code = BPF_JMP | BPF_EXIT},
	};
	int prog = bpf_prog_load(BPF_PROG_TYPE_XDP, name, "GPL", pass, 2, NULL), link;

	assert_true(prog >= 0);
	link = bpf_link_create(prog, (int)if_nametoindex(dev), BPF_XDP, NULL);
	assert_true(link >= 0);
	close(prog);
	return link;
}

static void a_foreign_program_keeps_its_place(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];
	int link = attach_foreign("fan_out", "s0");
	uint32_t id = attached("s0");

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), -EBUSY);
	assert_non_null(strstr(why, "another XDP program (fan_out, id "));
	loop_free(&p.loop);
	assert_int_equal(open_store(&p, NET_AUTO, "10.77.0.2", NULL, why), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_int_equal(info.why.code, FINDING_XDP_OCCUPIED);
	assert_non_null(strstr(info.why.text, "another XDP program (fan_out, id "));
	assert_int_equal(detach(), 0);
	assert_string_equal(said, "");
	close_pair(&p);
	assert_int_equal(attached("s0"), id);
	close(link);
}

static void ours_are_taken_off(void **state)
{
	struct net_info info;
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	assert_int_equal(detach(), 1);
	assert_string_equal(said, "xbd_node on s0\n");
	assert_int_equal(attached("s0"), 0);
	net_get_info(p.store.net, &info);
	assert_int_equal(info.level, NET_LEVEL_UDP);
	assert_int_equal(detach(), 0);
	close_pair(&p);
}

static void without_permission_nobody_says_there_is_nothing(void **state)
{
	struct pair p;
	char why[256];
	int status;
	pid_t pid;

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	pid = fork();
	if (!pid)
		_exit(setresuid(65534, 65534, 65534) ? 1 : detach() == -EPERM ? 0 : 2);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
	assert_int_not_equal(attached("s0"), 0);
	close_pair(&p);
}

static bool takes(const char *address, uint16_t port)
{
	struct sockaddr_storage sa = v4(address, port);
	struct xbd_endpoint at = {.port = htons(port)};

	if (*address) {
		memset(&at.a.b[10], 0xff, 2);
		memcpy(&at.a.b[12], &((struct sockaddr_in *)&sa)->sin_addr, 4);
	}
	return prog_is_orphan(attached("s0"), if_nametoindex("s0"), &at);
}

/* By this a daemon finds what a killed one left of itself among the programs on an interface. */
static void a_program_is_known_by_what_it_takes(void **state)
{
	struct pair p;
	char why[256];

	assert_int_equal(open_store(&p, NET_XDP, "10.77.0.2", NULL, why), 0);
	assert_true(takes("10.77.0.2", XBD_PORT));
	assert_true(takes("", XBD_PORT));
	assert_false(takes("10.77.0.2", XBD_PORT + 1));
	assert_false(takes("10.77.0.3", XBD_PORT));
	close_pair(&p);
}

static void open_host(struct pair *p, enum net_ackagg fold, struct net_info *info)
{
	struct net_config cfg = {
		.side = XBD_SIDE_CLIENT, .ackagg = fold, .listen = v4("10.77.0.2", 0)};
	char why[256];

	memset(p, 0, sizeof(*p));
	assert_int_equal(loop_init(&p->loop, 256, 8), 0);
	assert_int_equal(net_open(&p->client.net, &p->loop, &cfg, &ops, &p->client, why), 0);
	net_get_info(p->client.net, info);
}

static void folding_says_where_it_is_done_and_why_not_better(void **state)
{
	struct net_info info;
	struct pair p;
	int link;

	open_host(&p, NET_ACKAGG_XDP, &info);
	assert_true(info.ackagg && info.ackagg_xdp);
	assert_string_equal(info.ackagg_xdp_why.text, "");
	assert_int_equal(detach(), 1);
	assert_string_equal(said, "xbd_fold_xdp on s0\n");
	net_get_info(p.client.net, &info);
	assert_false(info.ackagg || info.ackagg_xdp);
	assert_int_equal(info.ackagg_xdp_why.code, FINDING_BPF_DETACHED);
	close_pair(&p);

	link = attach_foreign("xdp_node", "s0");
	open_host(&p, NET_ACKAGG_XDP, &info);
	if (!info.ackagg)
		fail_msg("no ACK aggregation: %s", info.ackagg_why.text);
	assert_false(info.ackagg_xdp);
	assert_non_null(strstr(info.ackagg_xdp_why.text, "another XDP program (xdp_node, id "));
	assert_string_equal(info.ackagg_why.text, "");
	close_pair(&p);
	close(link);

	open_host(&p, NET_ACKAGG_AUTO, &info);
	assert_true(info.ackagg && !info.ackagg_xdp);
	assert_int_equal(info.ackagg_xdp_why.code, FINDING_MODE_CONFIGURED);
	close_pair(&p);
}

/* ---- filters, which Linux before 6.6 has instead of links ---- */

static bool there_is_a_qdisc(void)
{
	return !sh("tc qdisc show dev s0 | grep -q clsact");
}

static struct xbd_endpoint endpoint(uint16_t port)
{
	struct sockaddr_storage sa = v4("10.77.0.2", port);
	struct peer_key key;

	assert_int_equal(peer_key_of(&key, (void *)&sa), 0);
	return peer_endpoint(&key);
}

/* A program of an export that listens on that port, as a filter. */
static struct fanout_bpf *attach_ours(struct clsact_filter *f, uint16_t port)
{
	struct xbd_endpoint at = endpoint(port);
	struct fanout_bpf *skel = fanout_bpf__open_and_load();

	assert_non_null(skel);
	assert_int_equal(clsact_attach(f, bpf_program__fd(skel->progs.xbd_fan_out),
				       if_nametoindex("s0"), TCX_EGRESS, &at),
			 0);
	return skel;
}

static int leave(uint16_t my_port)
{
	struct xbd_endpoint mine = endpoint(my_port);

	return detach_filters(if_nametoindex("s0"), TCX_EGRESS, &mine, NULL, NULL);
}

static int listen_on(uint16_t port)
{
	struct sockaddr_storage sa = v4("10.77.0.2", port);
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	assert_int_equal(bind(fd, (void *)&sa, sizeof(struct sockaddr_in)), 0);
	return fd;
}

static void filters_of_the_dead_go_and_those_of_the_living_stay(void **state)
{
	int fd = listen_on(5001);
	struct clsact_filter living, dead, mine;
	struct fanout_bpf *a = attach_ours(&living, 5001), *b = attach_ours(&dead, 5002),
			  *c = attach_ours(&mine, 5003);
	int mine_fd = listen_on(5003); /* the port of somebody who died is given out again */

	assert_int_equal(leave(5003), 2);
	assert_true(clsact_attached(&living));
	assert_false(clsact_attached(&dead));
	assert_false(clsact_attached(&mine));
	assert_int_equal(leave(5003), 0);
	assert_true(there_is_a_qdisc());
	close(fd);
	assert_int_equal(leave(5003), 1);
	assert_false(there_is_a_qdisc());
	close(mine_fd);
	fanout_bpf__destroy(a);
	fanout_bpf__destroy(b);
	fanout_bpf__destroy(c);
}

/* TC_ACT_UNSPEC: the next one is asked. */
static int load_foreign_filter(void)
{
	static const struct bpf_insn next[] = {
		{.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_0, .imm = -1},
		{.code = BPF_JMP | BPF_EXIT},
	};
	int prog = bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "fan_out", "GPL", next, 2, NULL);

	assert_true(prog >= 0);
	return prog;
}

static void filters_of_others_keep_their_qdisc(void **state)
{
	unsigned s0 = if_nametoindex("s0");
	struct clsact_filter ours, *foreign;
	int prog = load_foreign_filter();
	struct fanout_bpf *skel = attach_ours(&ours, 5001);
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = (int)s0, .attach_point = BPF_TC_INGRESS);
	LIBBPF_OPTS(bpf_tc_opts, opts, .prog_fd = prog);

	/* it came second, and uses the qdisc that came with ours */
	assert_int_equal(bpf_tc_attach(&hook, &opts), 0);
	assert_int_equal(detach(), 1);
	assert_string_equal(said, "xbd_fan_out on s0\n");
	assert_int_equal(clsact_list(s0, TCX_INGRESS, &foreign), 1);
	assert_int_equal(foreign->prog_id, opts.prog_id);
	free(foreign);
	fanout_bpf__destroy(skel);

	/* it came first; its qdisc stays even when it has no filter for a while */
	skel = attach_ours(&ours, 5001);
	opts.prog_fd = 0;
	opts.prog_id = opts.flags = 0;
	assert_int_equal(bpf_tc_detach(&hook, &opts), 0);
	assert_int_equal(clsact_detach(&ours), 0);
	assert_true(there_is_a_qdisc());
	assert_int_equal(clsact_detach(&ours), -ENOENT);
	hook.attach_point = BPF_TC_INGRESS | BPF_TC_EGRESS;
	assert_int_equal(bpf_tc_hook_destroy(&hook), 0);
	fanout_bpf__destroy(skel);
	close(prog);
}

/* ---- what is missing is named ---- */

static void drop(uint64_t caps)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct set[2];

	if (syscall(SYS_capget, &head, set))
		_exit(3);
	set[0].effective &= ~(uint32_t)caps;
	set[1].effective &= ~(uint32_t)(caps >> 32);
	if (syscall(SYS_capset, &head, set))
		_exit(4);
}

static void the_missing_capability_is_named(void **state)
{
	struct pair p;
	char why[256];
	int status;
	pid_t pid = fork();

	if (!pid) {
		drop(RIGHT(CAP_SYS_ADMIN) | RIGHT(CAP_PERFMON));
		if (!open_store(&p, NET_XDP, "10.77.0.2", NULL, why))
			_exit(1);
		puts(why);
		_exit(strstr(why, "lacks CAP_PERFMON") && !strstr(why, "CAP_BPF") ? 0 : 2);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

static void many_dead_filters_are_removed_without_sys_admin(void **state)
{
	struct clsact_filter first, f;
	struct fanout_bpf *skel = attach_ours(&first, 5000);
	int status;
	pid_t pid;

	for (uint16_t port = 5001; port < 5070; port++) {
		struct xbd_endpoint at = endpoint(port);

		assert_int_equal(clsact_attach(&f, bpf_program__fd(skel->progs.xbd_fan_out),
					       first.ifindex, TCX_EGRESS, &at),
				 0);
	}
	assert_true(clsact_attached(&first) && clsact_attached(&f));
	pid = fork();
	if (!pid) {
		drop(RIGHT(CAP_SYS_ADMIN));
		_exit(leave(6000));
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(WEXITSTATUS(status), 70);
	assert_false(there_is_a_qdisc());
	fanout_bpf__destroy(skel);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_foreign_program_keeps_its_place),
		cmocka_unit_test(ours_are_taken_off),
		cmocka_unit_test(without_permission_nobody_says_there_is_nothing),
		cmocka_unit_test(a_program_is_known_by_what_it_takes),
		cmocka_unit_test(filters_of_the_dead_go_and_those_of_the_living_stay),
		cmocka_unit_test(filters_of_others_keep_their_qdisc),
		cmocka_unit_test(many_dead_filters_are_removed_without_sys_admin),
		cmocka_unit_test(the_missing_capability_is_named),
		cmocka_unit_test(folding_says_where_it_is_done_and_why_not_better),
	};
	int failed;

	netns_enter_new();
	if (!set_up())
		failed = 1;
	else
		failed = cmocka_run_group_tests_name("others", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
