/* SPDX-License-Identifier: BSD-2-Clause */
/* One of three replicas is slow, hung or far away for good: clients get the speed of the others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "steady.h"
#include "tests/by_length.h"

#define DISK_NS (1000 * US)
#define FOREVER (100000 * MS)

enum fault { SLOW, HUNG, READS_HANG, WRITES_HANG, FAR };

static struct client client;
static enum fault fault;
static unsigned culprit;

static void strike(struct host *h, enum fault f)
{
	h->disk_least_ns = f == SLOW ? 50 * MS : DISK_NS;
	h->far_ns = f == FAR ? 15 * MS : 0;
	h->hangs_until[0] = f == HUNG || f == READS_HANG ? FOREVER : 0;
	h->hangs_until[1] = f == HUNG || f == WRITES_HANG ? FOREVER : 0;
}

/* Unwritten blocks are read without the disk. */
static void open_and_fill(struct sim *s)
{
	enum co_kind kind = client.kind;
	unsigned depth = client.depth;

	for (unsigned i = 0; i < 3; i++)
		s->host[i].disk_least_ns = DISK_NS;
	client = (struct client){.host = cohost_start(s), .kind = CO_WRITE, .depth = STEADY_DEPTH};
	while (client.next_block < STEADY_BLOCKS)
		steady_run(s, &client, 10);
	client.kind = kind;
	client.depth = depth;
	steady_run(s, &client, 200);
}

/* A finding with this code names the node, and no finding names another node. */
static void expect_finding(struct sim *s, enum finding_code code, unsigned node)
{
	struct findings l = steady_diagnose(client.host);
	bool found = !code;

	FOR_EACH (f, l) {
		found |= f->code == code;
		if (*f->node && (unsigned)(*f->node - '0') != node)
			sim_fail(s, "the wrong node is blamed: %s", f->cause);
	}
	if (!found)
		sim_fail(s, "no %s, but: %s", finding_table[code].code,
			 l.n ? l.at->cause : "healthy");
	findings_free(&l);
}

static enum finding_code expected_code(void)
{
	if (fault == (client.kind == CO_READ ? WRITES_HANG : READS_HANG))
		return FINDING_NONE; /* no request shows it */
	return fault == SLOW  ? FINDING_NODE_DISK_SLOW
	       : fault == FAR ? FINDING_NODE_LINK_SLOW
			      : FINDING_NODE_DISK_HUNG;
}

static void compare_rates(struct sim *s)
{
	unsigned done, p99_us;

	open_and_fill(s);
	steady_run(s, &client, 300);
	done = client.done;
	p99_us = steady_percentile_us(&client, 99);
	strike(&s->host[culprit], fault);
	steady_run(s, &client, 2000);
	steady_run(s, &client, 300);
	print_message("fault %u, %s at depth %u: %.2f of the rate, p99 %.2f times\n", fault,
		      client.kind == CO_READ ? "reads" : "writes", client.depth,
		      (double)client.done / done,
		      (double)steady_percentile_us(&client, 99) / p99_us);
	if (client.done * 10 < done * 9 || steady_percentile_us(&client, 99) > 2 * p99_us)
		sim_fail(s, "clients are slowed down");
	client.think_ns = 2 * MS;
	client.depth = 1;
	steady_run(s, &client, 4000);
	expect_finding(s, expected_code(), culprit);
}

static void run_all_loads(enum fault f)
{
	fault = f;
	for (unsigned i = 0; i < 4; i++) {
		client.kind = i & 2 ? CO_WRITE : CO_READ;
		client.depth = i & 1 ? STEADY_DEPTH : 1;
		culprit = i % 3;
		steady_cluster(3, 1, i, compare_rates);
	}
}

static void a_slow_disk_is_avoided_and_named(void **state)
{
	run_all_loads(SLOW);
}

static void a_hung_disk_is_avoided_and_named(void **state)
{
	run_all_loads(HUNG);
	run_all_loads(READS_HANG);
	run_all_loads(WRITES_HANG);
}

static void a_far_replica_is_avoided_and_named(void **state)
{
	run_all_loads(FAR);
}

static void count_extra_reads(struct sim *s)
{
	struct co_counters n;

	open_and_fill(s);
	s->opt.store_us = 2000; /* with a long tail */
	steady_run(s, &client, 5000);
	co_counters(client.host->co, &n);
	if ((n.hedged_reads + n.read_probes) * 100 > 3 * n.reads)
		sim_fail(s, "%lu hedges and %lu probes for %lu reads",
			 (unsigned long)n.hedged_reads, (unsigned long)n.read_probes,
			 (unsigned long)n.reads);
	expect_finding(s, FINDING_NONE, NODES_MAX);
}

static void healthy_disks_get_at_most_3_percent_extra_reads(void **state)
{
	for (unsigned depth = 1; depth <= STEADY_DEPTH; depth *= STEADY_DEPTH) {
		client.kind = CO_READ;
		client.depth = depth;
		steady_cluster(3, 1, depth, count_extra_reads);
	}
}

static void expect_service(struct sim *s, uint64_t within_ms)
{
	steady_run(s, &client, within_ms);
	steady_run(s, &client, 100);
	if (client.done < 10)
		sim_fail(s, "fault %u of node %u: clients wait for %u ms", fault, culprit,
			 (unsigned)within_ms);
}

static void hang_during_resync(struct sim *s)
{
	struct host *behind = &s->host[(culprit + 1) % 3];

	open_and_fill(s);
	node_crash(behind);
	steady_run(s, &client, 1000);
	node_boot(behind);
	steady_run(s, &client, s->seed * 3);
	strike(&s->host[culprit], fault);
	expect_service(s, 5000);
}

static void reopen_beside_hung_disk(struct sim *s)
{
	open_and_fill(s);
	strike(&s->host[culprit], fault);
	steady_run(s, &client, 200);
	cohost_kill(client.host, "restart");
	client = (struct client){.host = cohost_start(s), .kind = CO_WRITE, .depth = 1};
	expect_service(s, 3000);
	for (unsigned i = 0; i < 30; i++) { /* steadily, also while the volume is idle */
		steady_run(s, NULL, 470);
		expect_finding(s, FINDING_NODE_DISK_HUNG, culprit);
	}
}

static void resync_and_opening_do_not_wait_for_a_hung_disk(void **state)
{
	for (unsigned i = 0; i < by_length(9, 18); i++) {
		fault = HUNG + i % 3;
		culprit = i / 3 % 3;
		client.kind = CO_WRITE;
		client.depth = 4;
		steady_cluster(3, 1, i, hang_during_resync);
		client.depth = 4;
		steady_cluster(3, 1, i, reopen_beside_hung_disk);
	}
}

static void hang_majority(struct sim *s)
{
	struct findings l;
	bool named = false;

	open_and_fill(s);
	strike(&s->host[0], HUNG);
	strike(&s->host[1], HUNG);
	steady_run(s, &client, 5000);
	l = steady_diagnose(client.host);
	FOR_EACH (f, l)
		named |= f->code == FINDING_REQUESTS_BLOCKED &&
			 strstr(f->cause, "write has waited 4 s for node 0 or node 1");
	if (!named || findings_health(&l) != HEALTH_DOWN)
		sim_fail(s, "the blocked write is not reported");
	findings_free(&l);
}

static void a_blocked_write_is_reported_with_its_nodes(void **state)
{
	client.kind = CO_WRITE;
	client.depth = 1;
	steady_cluster(3, 1, 0, hang_majority);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_disk_is_avoided_and_named),
		cmocka_unit_test(a_hung_disk_is_avoided_and_named),
		cmocka_unit_test(a_far_replica_is_avoided_and_named),
		cmocka_unit_test(healthy_disks_get_at_most_3_percent_extra_reads),
		cmocka_unit_test(resync_and_opening_do_not_wait_for_a_hung_disk),
		cmocka_unit_test(a_blocked_write_is_reported_with_its_nodes),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
