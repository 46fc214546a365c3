/* SPDX-License-Identifier: BSD-2-Clause */
/* A cluster of 1,000 stores: where 60,000 shards lie, and what moves when machines come and go. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "engine/placement/moves.h"

#define RACKS	    10u
#define HOSTS	    100u
#define DISKS	    10u /* of a host */
#define STORES	    (HOSTS * DISKS)
#define VOLUMES	    200u
#define SHARDS	    60000u
#define COPIES	    3u
#define SHARD	    100u /* blocks */
#define PERCENT_OFF 5u

struct cluster {
	struct place_store store[STORES + DISKS]; /* room for one host more */
	struct place_shard shard[SHARDS];
	struct place_move move[PLACE_MOVES_MAX(SHARDS)];
	struct xbd_uuid volume[VOLUMES];
	uint32_t nstores;
};

static void add_host(struct cluster *c, uint32_t host)
{
	for (uint32_t k = 0; k < DISKS; k++) /* every third host has disks twice as large */
		c->store[c->nstores++] = (struct place_store){
			.weight = host % 3 ? 30000 : 60000,
			.host = host,
			.rack = host % RACKS,
		};
}

static void fill(struct cluster *c)
{
	for (uint32_t v = 0; v < VOLUMES; v++) {
		bool allowed[STORES + DISKS] = {false};

		c->volume[v].b[0] = (uint8_t)(v + 1);
		assert_int_equal(place_volume_stores(c->store, c->nstores, &c->volume[v], allowed,
						     PLACE_VOLUME_STORES_MAX),
				 PLACE_VOLUME_STORES_MAX);
		for (uint32_t i = 0; i < SHARDS / VOLUMES; i++) {
			struct place_demand d = {&c->volume[v], i, SHARD, allowed};
			struct place_shard *s = &c->shard[v * (SHARDS / VOLUMES) + i];

			*s = (struct place_shard){&c->volume[v], v, i, SHARD, COPIES, {0}};
			assert_int_equal(
				place_shard_copies(c->store, c->nstores, &d, COPIES, s->store), 0);
		}
	}
}

static void check_apart(const struct cluster *c, enum place_apart least)
{
	for (uint32_t i = 0; i < SHARDS; i++)
		assert_true(place_distance(c->store, c->shard[i].store, COPIES) >= least);
}

/* Each store holds its share by weight, within 5 %. */
static void check_shares(const struct cluster *c)
{
	uint64_t used = 0, weight = 0;

	for (uint32_t i = 0; i < c->nstores; i++) {
		used += c->store[i].used;
		weight += c->store[i].closed ? 0 : c->store[i].weight;
	}
	assert_int_equal(used, (uint64_t)SHARDS * COPIES * SHARD);
	for (uint32_t i = 0; i < c->nstores; i++) {
		uint64_t share = used * c->store[i].weight / weight;

		if (c->store[i].closed) {
			assert_int_equal(c->store[i].used, 0);
			continue;
		}
		assert_in_range(c->store[i].used, share * (100 - PERCENT_OFF) / 100,
				share * (100 + PERCENT_OFF) / 100);
	}
}

static uint32_t plan(struct cluster *c)
{
	struct place_task t = {c->store, c->shard, c->nstores, SHARDS, PLACE_APART | PLACE_LEVEL,
			       80};
	uint32_t all = 0;

	for (int n; (n = place_plan_moves(&t, c->move)); all += (uint32_t)n) {
		assert_true(n > 0);
		assert_int_equal(t.stuck, 0);
		for (int i = 0; i < n; i++)
			c->shard[c->move[i].shard].store[c->move[i].copy] = c->move[i].to;
	}
	return all;
}

/* Filling takes seconds, so each test gets a copy of one cluster. */
static int setup(void **state)
{
	static struct cluster filled;
	struct cluster *c = malloc(sizeof(*c));

	if (!filled.nstores) {
		for (uint32_t h = 0; h < HOSTS; h++)
			add_host(&filled, h);
		fill(&filled);
		plan(&filled);
	}
	*c = filled;
	*state = c;
	return 0;
}

static int teardown(void **state)
{
	free(*state);
	return 0;
}

static void test_copies_are_apart_and_shares_kept(void **state)
{
	struct cluster *c = *state;

	assert_int_equal(plan(c), 0);
	check_apart(c, PLACE_OTHER_RACK);
	check_shares(c);
}

static void test_a_new_host_gets_its_share_and_no_more_moves(void **state)
{
	struct cluster *c = *state;
	uint64_t weight = 0, least;
	uint32_t n;

	add_host(c, HOSTS);
	for (uint32_t i = 0; i < c->nstores; i++)
		weight += c->store[i].weight;
	least = (uint64_t)SHARDS * COPIES * c->store[STORES].weight * DISKS / weight;
	n = plan(c);
	assert_in_range(n, least * 95 / 100, least * 105 / 100);
	check_apart(c, PLACE_OTHER_RACK);
	check_shares(c);
	assert_int_equal(plan(c), 0);
}

static void test_a_host_that_leaves_is_emptied_and_no_more_moves(void **state)
{
	struct cluster *c = *state;
	uint64_t least = 0;
	uint32_t n;

	for (uint32_t i = 0; i < DISKS; i++) {
		least += c->store[7 * DISKS + i].used / SHARD;
		c->store[7 * DISKS + i].closed = true;
	}
	n = plan(c);
	assert_in_range(n, least, least * 105 / 100);
	check_apart(c, PLACE_OTHER_RACK);
	check_shares(c);
}

static struct place_store small[6];
static const struct xbd_uuid volume = {{7}};

/* New shards go to stores that it lies on already, as many as there may be. */
static void test_a_volume_that_grows_lies_on_no_more_stores(void **state)
{
	static struct place_store store[100];
	const struct xbd_uuid uuid = {{7}};
	bool allowed[100] = {false};
	unsigned n = 0;

	for (uint32_t i = 0; i < 100; i++)
		store[i] = (struct place_store){.weight = 1000, .host = i};
	for (uint32_t i = 10; i < 70; i++) /* moves have brought more than the limit */
		allowed[i] = true;
	assert_int_equal(place_volume_stores(store, 100, &uuid, allowed, PLACE_VOLUME_STORES_MAX),
			 PLACE_VOLUME_STORES_MAX);
	for (uint32_t i = 0; i < 100; i++)
		n += allowed[i];
	assert_int_equal(n, 60);
	memset(allowed, 0, sizeof(allowed));
	allowed[5] = true;
	assert_int_equal(place_volume_stores(store, 100, &uuid, allowed, 3), 3);
	assert_true(allowed[5]);
}

static void test_four_copies_in_two_zones_are_two_and_two(void **state)
{
	struct place_demand d = {&volume, 0, SHARD, NULL};
	uint32_t chosen[4], in_first = 0;

	for (uint32_t i = 0; i < 6; i++)
		small[i] = (struct place_store){.weight = 1000, .host = i, .zone = i > 3};
	assert_int_equal(place_shard_copies(small, 6, &d, 4, chosen), 0);
	for (uint32_t i = 0; i < 4; i++)
		in_first += small[chosen[i]].zone == 0;
	assert_int_equal(in_first, 2);
}

static void test_a_machine_has_two_copies_only_if_there_is_no_other(void **state)
{
	struct place_demand d = {&volume, 0, SHARD, NULL};
	uint32_t chosen[XBD_REPLICAS_MAX];

	for (uint32_t i = 0; i < 6; i++)
		small[i] = (struct place_store){.weight = 1000, .host = i / 2};
	small[4].used = small[5].used = 1000; /* full, but better than a second copy elsewhere */
	for (d.index = 0; d.index < 100; d.index++) {
		assert_int_equal(place_shard_copies(small, 6, &d, 3, chosen), 0);
		assert_int_equal(place_distance(small, chosen, 3), PLACE_OTHER_HOST);
	}
	assert_int_equal(place_possible_distance(small, 6, 3), PLACE_OTHER_HOST);
	assert_int_equal(place_possible_distance(small, 6, 4), PLACE_SAME_HOST);
	assert_int_equal(place_shard_copies(small, 6, &d, 4, chosen), 0);
	small[0].closed = small[1].closed = true;
	small[2].weight = 0;
	assert_int_equal(place_shard_copies(small, 6, &d, 4, chosen), -ENOSPC);
}

static void test_replicas_are_in_store_order_if_there_is_no_choice(void **state)
{
	struct place_store four[4];
	const bool allowed[4] = {true, false, true, true};
	const uint32_t expected[COPIES] = {0, 2, 3};
	uint32_t chosen[COPIES];

	(void)state;
	for (uint32_t i = 0; i < 4; i++)
		four[i] = (struct place_store){.weight = 1000000, .host = i};
	for (uint32_t i = 0; i < 1000; i++) {
		struct place_demand d = {&volume, i, SHARD, allowed};

		assert_int_equal(place_shard_copies(four, 4, &d, COPIES, chosen), 0);
		assert_memory_equal(chosen, expected, sizeof(expected));
	}
}

/* The only other store of the class is on the host of the first copy. */
/* Two of four copies on one host would be no majority. */
static void test_a_move_to_the_class_keeps_the_hosts_apart(void **state)
{
	static const uint32_t host[] = {0, 0, 1, 2, 3, 3};
	struct place_shard shard = {&volume, 0, 0, SHARD, 4, {0, 2, 3, 4}, .class = 1};
	struct place_task t = {small, &shard, 6, 1, PLACE_APART, 80};
	struct place_move move[PLACE_MOVES_MAX(1)];

	for (uint32_t i = 0; i < 6; i++)
		small[i] = (struct place_store){
			.weight = 1000, .used = SHARD, .host = host[i], .class = i < 4 ? 1 : 2};
	assert_int_equal(place_plan_moves(&t, move), 0);
	assert_int_equal(t.homeless, 1);
	small[5].class = 1;
	assert_int_equal(place_plan_moves(&t, move), 1);
	assert_int_equal(move[0].why, PLACE_REASON_CLASS);
	assert_int_equal(move[0].to, 5);
}

static void test_copies_that_are_too_close_are_parted(void **state)
{
	struct place_shard shard = {&volume, 0, 0, SHARD, 3, {0, 1, 2}};
	struct place_task t = {small, &shard, 6, 1, PLACE_APART, 80};
	struct place_move move[PLACE_MOVES_MAX(1)];

	for (uint32_t i = 0; i < 6; i++)
		small[i] = (struct place_store){.weight = 1000, .used = SHARD, .host = i / 2};
	assert_int_equal(place_plan_moves(&t, move), 1);
	assert_int_equal(move[0].why, PLACE_REASON_APART);
	assert_in_range(move[0].from, 0, 1);
	assert_in_range(move[0].to, 4, 5);
	shard.store[move[0].copy] = move[0].to;
	assert_int_equal(place_plan_moves(&t, move), 0);
}

/* One host with three disks, of which the first two are divided. */
static void no_shard_has_two_copies_on_one_disk(void **state)
{
	static const uint32_t disk[] = {1, 1, 1, 4, 4, 0};
	struct place_store store[6];
	uint32_t chosen[4];

	for (unsigned i = 0; i < 6; i++)
		store[i] = (struct place_store){
			.weight = 100000, .is_only_machine = true, .disk = disk[i]};
	for (uint32_t i = 0; i < 100; i++) {
		struct place_demand d = {&volume, i, SHARD, NULL};

		assert_int_equal(place_shard_copies(store, 6, &d, 4, chosen), -ENOSPC);
		assert_int_equal(place_shard_copies(store, 6, &d, 3, chosen), 0);
		assert_int_equal(disk[chosen[0]] + disk[chosen[1]] + disk[chosen[2]], 1 + 4 + 0);
	}
	for (unsigned i = 0; i < 3; i++)
		assert_in_range(store[i].used, 25 * SHARD, 42 * SHARD);
}

static void copies_on_one_disk_are_parted(void **state)
{
	struct place_shard shard = {&volume, 0, 0, SHARD, 2, {0, 1}};
	struct place_task t = {small, &shard, 4, 1, PLACE_APART, 80};
	struct place_move move[PLACE_MOVES_MAX(1)];

	for (uint32_t i = 0; i < 4; i++)
		small[i] = (struct place_store){.weight = 1000, .used = SHARD, .disk = i < 3};
	assert_int_equal(place_plan_moves(&t, move), 1);
	assert_int_equal(move[0].to, 3);
	shard.store[move[0].copy] = move[0].to;
	assert_int_equal(place_plan_moves(&t, move), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_shard_has_two_copies_on_one_disk),
		cmocka_unit_test(copies_on_one_disk_are_parted),
		cmocka_unit_test_setup_teardown(test_copies_are_apart_and_shares_kept, setup,
						teardown),
		cmocka_unit_test_setup_teardown(test_a_new_host_gets_its_share_and_no_more_moves,
						setup, teardown),
		cmocka_unit_test_setup_teardown(
			test_a_host_that_leaves_is_emptied_and_no_more_moves, setup, teardown),
		cmocka_unit_test(test_a_volume_that_grows_lies_on_no_more_stores),
		cmocka_unit_test(test_four_copies_in_two_zones_are_two_and_two),
		cmocka_unit_test(test_a_machine_has_two_copies_only_if_there_is_no_other),
		cmocka_unit_test(test_replicas_are_in_store_order_if_there_is_no_choice),
		cmocka_unit_test(test_a_move_to_the_class_keeps_the_hosts_apart),
		cmocka_unit_test(test_copies_that_are_too_close_are_parted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
