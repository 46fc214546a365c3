/* SPDX-License-Identifier: BSD-2-Clause */
/* Network changes are reported, and bursts are coalesced. Runs in a namespace of its own. */
#include <net/if.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <time.h>

#include <cmocka.h>

#include "sys/net/netlink/netlink_watch.h"
#include "tests/bpf/netns.h"

static struct loop loop;
static struct netlink_watch *watch;
static unsigned reports;

static void changed(void *ctx, bool only_routes)
{
	reports++;
}

/* Turns of the loop for that long. */
static void run_ms(unsigned ms)
{
	uint64_t end = loop_clock() + ms * 1000000ull;
	struct timespec pause = {.tv_nsec = 1000000};

	while (loop_clock() < end) {
		assert_int_equal(loop_turn(&loop, false), 0);
		nanosleep(&pause, NULL);
	}
}

static int start(void **state)
{
	if (loop_init(&loop, 64, 8))
		return -1;
	reports = 0;
	watch = netlink_watch_open(&loop, changed, NULL);
	return !watch;
}

static int stop(void **state)
{
	netlink_watch_close(watch);
	run_ms(2);
	loop_free(&loop);
	return 0;
}

static void expect_report(const char *command)
{
	reports = 0;
	assert_int_equal(sh("%s", command), 0);
	run_ms(60);
	assert_true(reports > 0);
	run_ms(60); /* the end of the burst */
}

static void each_kind_of_change_is_reported(void **state)
{
	run_ms(120); /* the loopback interface has just come up */
	reports = 0;
	run_ms(5);
	assert_int_equal(reports, 0);
	expect_report("ip addr add 10.9.9.1/32 dev lo");
	expect_report("ip link set lo mtu 9000");
	expect_report("ip route add 10.9.8.0/24 dev lo");
	expect_report("ip rule add to 10.9.7.0/24 table 7");
}

static void a_burst_is_coalesced_and_an_overflow_does_not_end_the_watch(void **state)
{
	assert_int_equal(sh("ip addr add 10.9.9.2/32 dev lo"), 0);
	run_ms(2);
	assert_int_equal(reports, 1);
	/* many times the socket's buffer */
	assert_int_equal(sh("for i in $(seq 250); do for k in $(seq 20); do "
			    "echo route add 11.$i.$k.0/24 dev lo; done; done | ip -batch -"),
			 0);
	run_ms(110);
	assert_in_range(reports, 2, 5);
	expect_report("ip addr del 10.9.9.2/32 dev lo");
}

static void guests_do_not_wake_a_limited_watch(void **state)
{
	struct watched set = {0};
	uint64_t completions;

	assert_int_equal(
		sh("ip link add br0 type bridge && ip link add nic type veth peer name far"), 0);
	watched_add(&set, if_nametoindex("nic"), false);
	watched_add(&set, if_nametoindex("br0"), true);
	netlink_watch_limit(watch, &set);
	run_ms(120);
	completions = loop.stats.cqes;
	assert_int_equal(sh("ip link add tap0 up type veth peer name fw0 && ip link set fw0 up && "
			    "sleep 0.2 && ip link set tap0 down && ip link del tap0"),
			 0);
	run_ms(60);
	assert_int_equal(loop.stats.cqes, completions);
	expect_report("ip link set nic mtu 1400");
	expect_report("ip link set far master br0");
	expect_report("ip link set far mtu 1300");
	expect_report("ip addr add 10.9.9.3/32 dev lo");
	expect_report("ip route add 10.9.6.0/24 dev lo");
	netlink_watch_limit(watch, &WATCHED_ALL);
	expect_report("ip link add tap0 type veth peer name fw0");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(each_kind_of_change_is_reported, start, stop),
		cmocka_unit_test_setup_teardown(
			a_burst_is_coalesced_and_an_overflow_does_not_end_the_watch, start, stop),
		cmocka_unit_test_setup_teardown(guests_do_not_wake_a_limited_watch, start, stop),
	};

	netns_enter_new();
	return cmocka_run_group_tests_name("netlink-watch", tests, NULL, NULL);
}
