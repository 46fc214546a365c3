/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "engine/health/limit.h"

#define NODES 3u

static struct limit_node nodes[NODES + 1]; /* the last one is skipped */
static struct limit_evidence e;

/* Writes of 1 ms on a lightly loaded cluster. */
static int set_up(void **state)
{
	for (unsigned i = 0; i < NODES; i++)
		nodes[i] = (struct limit_node){.has_load = true,
					       .cpu.run = 0.3,
					       .disk_busy = 0.2,
					       .disk_ns = 30 * NS_US,
					       .has_path = true,
					       .queue_ns = 20 * NS_US};
	e = (struct limit_evidence){.writes = true,
				    .latency_ns = NS_MS,
				    .cpu.run = 0.3,
				    .host_busy = 0.1,
				    .nodes = nodes,
				    .nnodes = NODES + 1};
	return 0;
}

static void set_disk(unsigned node, uint64_t ns)
{
	nodes[node].disk_busy = 1;
	nodes[node].disk_ns = ns;
}

static void set_queues(uint64_t ns)
{
	for (unsigned i = 0; i < NODES; i++)
		nodes[i].queue_ns = ns;
}

static void expect(enum limit_kind kind, size_t node)
{
	struct limit l = limit_find(&e);

	assert_int_equal(l.kind, kind);
	assert_int_equal(l.node, node);
}

static void nothing_is_named_without_saturation(void **state)
{
	expect(LIMIT_NONE, 0);
}

static void slow_disk_outranks_the_cpu_that_outruns_it(void **state)
{
	set_disk(1, 20 * NS_MS);
	e.cpu.run = 1;
	expect(LIMIT_DISK, 1);
	assert_true(limit_find(&e).is_straggler);
}

static void slowest_of_equal_disks_is_named(void **state)
{
	for (unsigned i = 0; i < NODES; i++)
		set_disk(i, (400 + i) * NS_US);
	expect(LIMIT_DISK, 2);
	assert_false(limit_find(&e).is_straggler);
}

static void busy_but_fast_disk_is_not_named(void **state)
{
	set_disk(0, 50 * NS_US);
	expect(LIMIT_NONE, 0);
}

static void slower_disk_that_keeps_up_is_not_named(void **state)
{
	set_disk(0, 500 * NS_US);
	e.cpu.run = 0.95;
	expect(LIMIT_HOST_CPU, 0);
}

static void resync_is_not_the_limit_of_reads(void **state)
{
	set_disk(1, 20 * NS_MS);
	nodes[1].lags = true;
	e.writes = false;
	expect(LIMIT_NONE, 0);
}

static void queue_on_one_path_names_its_link(void **state)
{
	nodes[2].queue_ns = 30 * NS_MS;
	e.cpu.run = 1;
	expect(LIMIT_LINK, 2);
}

static void loss_in_a_shallow_buffer_names_the_link(void **state)
{
	nodes[1].congested = 0.9;
	expect(LIMIT_LINK, 1);
}

static void queues_on_all_paths_name_the_host_link(void **state)
{
	set_queues(800 * NS_US);
	expect(LIMIT_HOST_LINK, 0);
}

static void queues_between_starved_threads_name_the_cpu(void **state)
{
	set_queues(800 * NS_US);
	e.host_busy = 1;
	e.cpu.wait = 0.45;
	expect(LIMIT_HOST_CPU, 0);
}

static void saturated_core_explains_its_disk_time_and_queue(void **state)
{
	set_disk(1, 5 * NS_MS);
	nodes[1].queue_ns = 5 * NS_MS;
	nodes[1].cpu.run = 0.97;
	expect(LIMIT_NODE_CPU, 1);
	nodes[1].cpu = (struct limit_cpu){.run = 0.3, .wait = 0.65};
	expect(LIMIT_NODE_CPU, 1);
}

static void busier_of_two_saturated_cores_is_named(void **state)
{
	nodes[1].cpu.run = 0.9;
	e.cpu.run = 0.99;
	expect(LIMIT_HOST_CPU, 0);
	e.cpu.run = 0.86;
	expect(LIMIT_NODE_CPU, 1);
}

static void starved_node_that_lags_outranks_the_host(void **state)
{
	nodes[2].cpu.wait = 0.65;
	nodes[2].lags = true;
	e.cpu.run = 1;
	expect(LIMIT_NODE_CPU, 2);
}

static void busy_polling_is_not_saturation(void **state)
{
	e.cpu = nodes[0].cpu = (struct limit_cpu){.run = 1, .polls = true};
	expect(LIMIT_NONE, 0);
}

static void other_processes_alone_do_not_name_the_host(void **state)
{
	e.host_busy = 1;
	expect(LIMIT_NONE, 0);
}

static void node_of_unknown_load_is_never_named(void **state)
{
	nodes[1] = (struct limit_node){.has_path = true, .queue_ns = NS_S, .lags = true};
	expect(LIMIT_NONE, 0);
}

static void straggler_outvotes_other_limits(void **state)
{
	const struct limit l[] = {{LIMIT_HOST_CPU},
				  {LIMIT_DISK, 1, true},
				  {LIMIT_HOST_CPU},
				  {LIMIT_DISK, 2},
				  {LIMIT_HOST_CPU}};

	assert_int_equal(limit_choose(l, 5), 1);
}

static void workloads_without_a_limit_do_not_vote(void **state)
{
	const struct limit l[] = {{LIMIT_NONE}, {LIMIT_HOST_LINK}, {LIMIT_NONE}};

	assert_int_equal(limit_choose(l, 3), 1);
	assert_int_equal(limit_choose(l, 1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(nothing_is_named_without_saturation, set_up),
		cmocka_unit_test_setup(slow_disk_outranks_the_cpu_that_outruns_it, set_up),
		cmocka_unit_test_setup(slowest_of_equal_disks_is_named, set_up),
		cmocka_unit_test_setup(busy_but_fast_disk_is_not_named, set_up),
		cmocka_unit_test_setup(slower_disk_that_keeps_up_is_not_named, set_up),
		cmocka_unit_test_setup(resync_is_not_the_limit_of_reads, set_up),
		cmocka_unit_test_setup(queue_on_one_path_names_its_link, set_up),
		cmocka_unit_test_setup(loss_in_a_shallow_buffer_names_the_link, set_up),
		cmocka_unit_test_setup(queues_on_all_paths_name_the_host_link, set_up),
		cmocka_unit_test_setup(queues_between_starved_threads_name_the_cpu, set_up),
		cmocka_unit_test_setup(saturated_core_explains_its_disk_time_and_queue, set_up),
		cmocka_unit_test_setup(busier_of_two_saturated_cores_is_named, set_up),
		cmocka_unit_test_setup(starved_node_that_lags_outranks_the_host, set_up),
		cmocka_unit_test_setup(busy_polling_is_not_saturation, set_up),
		cmocka_unit_test_setup(other_processes_alone_do_not_name_the_host, set_up),
		cmocka_unit_test_setup(node_of_unknown_load_is_never_named, set_up),
		cmocka_unit_test_setup(straggler_outvotes_other_limits, set_up),
		cmocka_unit_test_setup(workloads_without_a_limit_do_not_vote, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
