/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Links between two exporting hosts and the nodes are cut for good, each direction by itself. If
 * the host with the client can exchange packets with a majority, the client is served within 2 s.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "steady.h"
#include "tests/by_length.h"

#define BOUND_US 2000000u

enum variant {
	AT_OWNER,	    /* the standby has no clients */
	AT_NAMED_STANDBY,   /* the owner has had clients */
	AT_UNNAMED_STANDBY, /* the owner has never had any */
	AT_STANDBY_OF_IDLE_OWNER,
	VARIANTS
};

static struct client client, other;
static enum variant variant;
static uint32_t cuts; /* 4 bits per node: to and from the owner, to and from the standby */
static uint32_t longest_us;

static void start_hosts(struct sim *s, bool named, bool used)
{
	cohost_start_on(&s->host[HOST_CO0], &(struct co_standby_config){0});
	steady_run(s, NULL, 300);
	cohost_start_on(&s->host[HOST_CO0 + 1], &(struct co_standby_config){.may_ask = named});
	client.host = &s->host[HOST_CO0];
	client.kind = CO_READ;
	client.depth = 1;
	client.think_ns = 50 * MS;
	client.next_at = client.in_flight = 0;
	client.request[0].client = NULL;
	steady_run(s, used ? &client : NULL, 200 + s->seed % 100);
	steady_run(s, NULL, 10);
	if (!co_is_serving(s->host[HOST_CO0].co))
		sim_fail(s, "the first host does not serve");
}

static void expect_service(struct sim *s)
{
	uint32_t instances;

	client.next_at = 0;
	steady_run(s, &client, 2500);
	if (steady_percentile_us(&client, 100) > BOUND_US)
		sim_fail(s, "variant %u, cuts %#x: the client waits for over 2 s", variant, cuts);
	if (steady_percentile_us(&client, 100) > longest_us)
		longest_us = steady_percentile_us(&client, 100);
	instances = s->instances;
	steady_run(s, &client, 1500);
	if (client.done < 20 || s->instances != instances)
		sim_fail(s, "variant %u, cuts %#x: the volume does not stay", variant, cuts);
}

static void cut_links(struct sim *s)
{
	start_hosts(s, variant != AT_UNNAMED_STANDBY, variant != AT_UNNAMED_STANDBY);
	if (variant == AT_STANDBY_OF_IDLE_OWNER)
		steady_run(s, NULL, 4000);
	for (unsigned node = 0; node < s->opt.n; node++)
		for (unsigned k = 0; k < 2; k++) {
			s->blocked[node] |= (uint64_t)(cuts >> (4 * node + 2 * k) & 1)
					    << (HOST_CO0 + k);
			s->blocked[HOST_CO0 + k] |= (uint64_t)(cuts >> (4 * node + 2 * k + 1) & 1)
						    << node;
		}
	client.host = &s->host[HOST_CO0 + (variant != AT_OWNER)];
	client.kind = s->seed % 3 ? CO_READ : CO_WRITE;
	expect_service(s);
}

static void try_all_variants(unsigned n)
{
	for (variant = 0; variant < VARIANTS; variant++) {
		unsigned reached = 0;

		for (unsigned node = 0; node < n; node++)
			reached += !(cuts >> (4 * node + 2 * (variant != AT_OWNER)) & 3);
		if (2 * reached > n)
			steady_cluster(n, 2, cuts, cut_links);
	}
}

static void every_partition_of_three_nodes(void **state)
{
	for (cuts = 0; cuts < 1u << 12; cuts++)
		try_all_variants(3);
	print_message("longest wait: %u ms\n", longest_us / 1000);
}

static void sampled_partitions_of_five_nodes(void **state)
{
	struct prng p = prng_make(1, 1);

	for (unsigned i = 0; i < by_length(200, 1000); i++) {
		cuts = prng_below(&p, 1u << 20);
		cuts &= prng_below(&p, 1u << 20) | (i % 2 ? 0x33333 : 0);
		try_all_variants(5);
	}
	print_message("longest wait: %u ms\n", longest_us / 1000);
}

static void cut_owner_beside_hung_disk(struct sim *s)
{
	start_hosts(s, s->seed, true);
	s->host[0].hangs_until[0] = s->host[0].hangs_until[1] = 100000 * MS;
	s->blocked[1] = 1ull << HOST_CO0;
	client.kind = CO_WRITE;
	steady_run(s, &client, 2000);
	/* its write stays with the first host */
	other = (struct client){
		.host = &s->host[HOST_CO0 + 1], .kind = CO_READ, .depth = 1, .think_ns = 50 * MS};
	steady_run(s, &other, 2000);
	if (!other.done)
		sim_fail(s, "the standby does not get the volume");
}

static void a_hung_disk_is_no_part_of_the_owners_majority(void **state)
{
	for (unsigned named = 0; named < 2; named++)
		steady_cluster(3, 2, named, cut_owner_beside_hung_disk);
}

static void restart_nodes_of_dead_owner(struct sim *s)
{
	start_hosts(s, false, true);
	cohost_kill(&s->host[HOST_CO0], "crash");
	for (unsigned node = 0; node < s->opt.n; node++) {
		node_crash(&s->host[node]);
		node_boot(&s->host[node]);
	}
	client.host = &s->host[HOST_CO0 + 1];
	expect_service(s);
}

static void clients_do_not_wait_for_an_owner_that_restarted_nodes_have_not_heard(void **state)
{
	steady_cluster(3, 2, 0, restart_nodes_of_dead_owner);
}

/* A failed request fails the test. */
static void take_over_without_writing(struct sim *s)
{
	start_hosts(s, false, true);
	client.kind = CO_WRITE;
	steady_run(s, &client, 200);
	steady_run(s, NULL, 10);
	s->host[HOST_CO0].paused_until = s->now + 6000 * MS;
	for (unsigned node = 0; node < s->opt.n; node++) { /* each restart takes an epoch */
		steady_run(s, NULL, 1500);
		node_crash(&s->host[node]);
		node_boot(&s->host[node]);
	}
	steady_run(s, NULL, 1500);
	if (!co_is_serving(s->host[HOST_CO0 + 1].co))
		sim_fail(s, "the standby has not taken over");
	expect_service(s);
}

static void a_writer_continues_if_nobody_else_wrote(void **state)
{
	steady_cluster(3, 2, 0, take_over_without_writing);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_partition_of_three_nodes),
		cmocka_unit_test(sampled_partitions_of_five_nodes),
		cmocka_unit_test(a_hung_disk_is_no_part_of_the_owners_majority),
		cmocka_unit_test(
			clients_do_not_wait_for_an_owner_that_restarted_nodes_have_not_heard),
		cmocka_unit_test(a_writer_continues_if_nobody_else_wrote),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
