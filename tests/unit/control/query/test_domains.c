/* SPDX-License-Identifier: BSD-2-Clause */
/* Which nodes share a machine, a rack, a zone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "control/query/domains.h"

static struct meta_node node[6];
static const struct nodes nodes = {node, 6};
static struct place_store store[6];

static int setup(void **state)
{
	for (unsigned i = 0; i < 6; i++) {
		node[i] = (struct meta_node){.blocks = 1000};
		snprintf(node[i].name, sizeof(node[i].name), "n%u", i);
		snprintf(node[i].addr, sizeof(node[i].addr), "10.0.0.%u:7117", i);
	}
	return 0;
}

static enum place_apart distance(unsigned a, unsigned b)
{
	domains_fill(&nodes, NULL, 0, store);
	return place_apart(&store[a], &store[b]);
}

static void nodes_at_one_address_share_a_machine(void **state)
{
	snprintf(node[1].addr, sizeof(node[1].addr), "10.0.0.0:7118");
	snprintf(node[0].host, sizeof(node[0].host), "web1");
	assert_int_equal(distance(0, 1), PLACE_SAME_HOST);
	assert_int_equal(distance(0, 2), PLACE_OTHER_HOST);
}

static void what_nodes_say_of_their_machine_counts(void **state)
{
	node[1].machine = node[4].machine = 77;
	node[2].machine = 78;
	assert_int_equal(distance(1, 4), PLACE_SAME_HOST);
	assert_int_equal(distance(1, 2), PLACE_OTHER_HOST);
	assert_int_equal(distance(0, 3), PLACE_OTHER_HOST); /* nothing is known of either */
}

static void a_name_for_the_host_counts_more_than_what_the_node_says(void **state)
{
	node[1].machine = node[2].machine = 77;
	snprintf(node[1].host, sizeof(node[1].host), "left");
	snprintf(node[2].host, sizeof(node[2].host), "right");
	assert_int_equal(distance(1, 2), PLACE_OTHER_HOST);
	snprintf(node[5].host, sizeof(node[5].host), "left");
	assert_int_equal(distance(1, 5), PLACE_SAME_HOST);
}

static void a_chain_of_shared_machines_is_one(void **state)
{
	snprintf(node[5].addr, sizeof(node[5].addr), "10.0.0.3:7118");
	node[5].machine = node[1].machine = 9;
	assert_int_equal(distance(1, 3), PLACE_SAME_HOST);
}

static void racks_and_zones_are_apart_when_named(void **state)
{
	snprintf(node[1].rack, sizeof(node[1].rack), "r1");
	snprintf(node[2].rack, sizeof(node[2].rack), "r2");
	snprintf(node[3].zone, sizeof(node[3].zone), "east");
	assert_int_equal(distance(1, 2), PLACE_OTHER_RACK);
	assert_int_equal(distance(1, 3), PLACE_OTHER_ZONE);
	assert_int_equal(distance(0, 4), PLACE_OTHER_HOST);
}

static void copies_on_one_machine_are_found(void **state)
{
	struct meta_shard shard = {0};
	struct meta_volume v = {
		.size = 1 << 30, .shard_blocks = 1 << 18, .nshards = 1, .shards = &shard};
	const struct meta_node *a, *b;

	for (unsigned i = 0; i < 3; i++)
		snprintf(shard.member[i].node, sizeof(shard.member[i].node), "n%u", i);
	assert_false(domains_find_pair(&nodes, &v, &a, &b));
	node[0].machine = node[2].machine = 5;
	assert_true(domains_find_pair(&nodes, &v, &a, &b));
	assert_ptr_equal(a, &node[0]);
	assert_ptr_equal(b, &node[2]);
	domains_fill(&nodes, &v, 1, store);
	assert_int_equal(store[2].used, 1 << 18);
	assert_int_equal(store[3].used, 0);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, setup)
	static const struct CMUnitTest tests[] = {
		T(nodes_at_one_address_share_a_machine),
		T(what_nodes_say_of_their_machine_counts),
		T(a_name_for_the_host_counts_more_than_what_the_node_says),
		T(a_chain_of_shared_machines_is_one),
		T(racks_and_zones_are_apart_when_named),
		T(copies_on_one_machine_are_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
