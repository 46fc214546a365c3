/* SPDX-License-Identifier: BSD-2-Clause */
/* One member is slower than the others for good, by as much as the manual allows, or by more. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/coordinator/history.h"
#include "mstore.h"
#include "steady.h"
#include "tests/by_length.h"
#include "tests/guard_switch.h"

#define DISK_NS (1000 * US)

static const struct layout {
	const char *name;
	unsigned n, witness, insync, slow_host;
} layouts[] = {
	{"pair", 2, 1, 0, 1},
	{"pair with a slow witness", 2, 1, 0, HOST_WITNESS},
	{"three replicas", 3, 0, 0, 0},
	{"three replicas in sync", 3, 0, 1, 2},
};

static const struct layout *layout;
static unsigned link_ms, disk_ms, depth;
static struct client client;

static uint64_t count_epochs(void)
{
	struct co_counters n;

	co_counters(client.host->co, &n);
	return n.opens;
}

static bool is_redundant(void)
{
	struct co_shard_status st;

	if (!co_is_serving(client.host->co) || !co_shard_status(client.host->co, 0, &st))
		return false;
	/* under load, a slow replica of three may always lack some recent writes */
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		if (st.replica[i].state != CO_REPLICA_NONE &&
		    st.replica[i].state != CO_REPLICA_SYNCED &&
		    (st.replica[i].state != CO_REPLICA_LAGGING || !client.depth))
			return false;
	return true;
}

static void expect_redundancy(struct sim *s, const char *after, uint64_t since, unsigned epochs)
{
	const uint64_t start = s->now;

	steady_run(s, &client, 3000);
	while (!is_redundant() && s->now < start + 60000 * MS)
		steady_run(s, &client, 100);
	steady_run(s, &client, 2000);
	if (!is_redundant() || count_epochs() - since > epochs)
		sim_fail(s, "%s, link %u ms, disk %u ms, depth %u, after %s: %s in %lu epochs",
			 layout->name, link_ms, disk_ms, depth, after,
			 is_redundant() ? "redundant" : "not redundant",
			 (unsigned long)(count_epochs() - since));
}

static void start_export(struct sim *s)
{
	client = (struct client){.host = cohost_start(s), .kind = CO_WRITE, .depth = depth};
}

static struct host *slow_down(struct sim *s)
{
	struct host *slow = &s->host[layout->slow_host];

	s->liveness = true; /* no host lies about its daemon */
	for (unsigned i = 0; i < NODES_MAX; i++)
		s->host[i].disk_least_ns = DISK_NS;
	slow->far_ns = link_ms * MS / 2;
	slow->disk_least_ns += disk_ms * MS;
	return slow;
}

static void restart_and_replace(struct sim *s)
{
	struct host *slow = slow_down(s);
	uint64_t since;

	start_export(s);
	expect_redundancy(s, "the first start", 0, 1);
	cohost_kill(client.host, "restart");
	start_export(s);
	expect_redundancy(s, "a restart of the export", 0, 2);

	since = count_epochs();
	node_crash(slow);
	steady_run(s, &client, 1500);
	node_boot(slow);
	expect_redundancy(s, "an outage of the node", since, 2);

	since = count_epochs();
	node_crash(slow);
	slow->disk = mdisk_new(s, slow->id);
	node_boot(slow);
	expect_redundancy(s, "a replacement of its disk", since, 4);
}

static void run(void (*test)(struct sim *s))
{
	struct options o = steady_options(layout->n, 1);

	o.witness = layout->witness;
	o.insync = layout->insync;
	steady_cluster_with(&o, link_ms + disk_ms, test);
}

static void a_slow_member_counts_after_a_few_epochs(void **state)
{
	static const unsigned delays[][2] = {{40, 0}, {200, 200}, {200, 0}, {0, 200},
					     {0, 40}, {5, 5},	  {100, 10}};

	for (layout = layouts; layout < layouts + sizeof(layouts) / sizeof(*layouts); layout++)
		for (unsigned i = 0; i < by_length(4, 14); i++) {
			link_ms = delays[i / 2][0];
			disk_ms = delays[i / 2][1];
			depth = i % 2 * 2;
			run(restart_and_replace);
		}
}

static uint64_t epochs_opened;

/* The disk keeps up with a resync, but hangs as soon as writes depend on it. */
static void hang_whenever_counted(struct sim *s)
{
	struct host *slow = slow_down(s);

	start_export(s);
	client.think_ns = 50 * MS;
	for (unsigned i = 0; i < 1200; i++) {
		if (is_redundant() && s->now > slow->hangs_until[1])
			slow->hangs_until[1] = s->now + 2000 * MS;
		steady_run(s, &client, 100);
	}
	epochs_opened = count_epochs();
	expect_redundancy(s, "the disk has recovered", epochs_opened, 2);
}

static void a_member_beyond_the_limits_causes_ever_fewer_epochs(void **state)
{
	layout = layouts;
	link_ms = disk_ms = 0;
	depth = 1;
	run(hang_whenever_counted);
	assert_in_range(epochs_opened, 8, 18);
	guard_switch_off("W4_BACKOFF");
	run(hang_whenever_counted);
	guard_switch_on("W4_BACKOFF");
	assert_in_range(epochs_opened, 60, 200);
}

static unsigned unconfirmed;

/* The last owner's write to the first shard makes that one open a round trip later. */
static void reopen_without_requests(struct sim *s)
{
	s->host[0].far_ns = link_ms * MS / 2;
	depth = 1;
	start_export(s);
	while (!client.done)
		steady_run(s, &client, 10);
	cohost_kill(client.host, "restart");
	start_export(s);
	steady_run(s, NULL, 8000);
	if (!co_is_resting(client.host->co))
		sim_fail(s, "the volume is not idle");
	unconfirmed += co_find_book(client.host->co) == -EAGAIN;
}

static unsigned count_unconfirmed(void)
{
	struct options o = steady_options(1, 2);

	o.idle_ms = 20; /* an opening may also outlast the default */
	unconfirmed = 0;
	for (link_ms = 110; link_ms <= 200; link_ms += 10)
		steady_cluster_with(&o, link_ms, reopen_without_requests);
	return unconfirmed;
}

static void a_slow_opening_is_confirmed_before_the_volume_is_idle(void **state)
{
	assert_int_equal(count_unconfirmed(), 0);
	guard_switch_off("A21_AWAKE");
	assert_int_not_equal(count_unconfirmed(), 0);
	guard_switch_on("A21_AWAKE");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_member_counts_after_a_few_epochs),
		cmocka_unit_test(a_member_beyond_the_limits_causes_ever_fewer_epochs),
		cmocka_unit_test(a_slow_opening_is_confirmed_before_the_volume_is_idle),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
