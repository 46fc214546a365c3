/* SPDX-License-Identifier: BSD-2-Clause */
/* An idle coordinator keeps little of the memory that its requests have used. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/pages.h"
#include "stores.h"
#include "world.h"

#define SECOND	 (1000 * MS)
#define REGIONS	 480u
#define IDLE_KIB 250 /* a volume may keep 1 MiB with its ledger and front ends */

static long count_resident_kib(void)
{
	FILE *f = fopen("/proc/self/smaps_rollup", "r");
	char line[128];
	long kib = -1;

	assert_non_null(f);
	while (fgets(line, sizeof(line), f))
		if (!strncmp(line, "Anonymous:", 10))
			kib = strtol(line + 10, NULL, 10);
	fclose(f);
	assert_true(kib > 0);
	return kib;
}

static uint64_t find_offset(unsigned region)
{
	return (uint64_t)region * XBD_REGION_BLOCKS * BLOCK;
}

/* Deep queues, partial writes, and a resync. */
static void make_traffic(struct world *w, uint8_t tag)
{
	w->store[2].silent = true;
	for (unsigned i = 0; i < REGIONS; i++)
		world_submit(w, CO_WRITE, find_offset(i), i % 2 ? BLOCK : 512, tag);
	world_run(w, 2 * SECOND);
	w->store[2].silent = false;
	world_run(w, 10 * SECOND);
	for (unsigned i = 1; i < REGIONS; i += 2)
		assert_true(world_is(world_do(w, CO_READ, find_offset(i), BLOCK, 0), tag));
	assert_int_equal(world_status(w).replica[2].state, CO_REPLICA_SYNCED);
}

static void open_volume(struct world *w, const struct page_ops *pages)
{
	w->cfg.ops_max = 0;
	w->cfg.pages = pages;
	w->cfg.lane = co_lane_new(ALL);
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].room = 1ull << 40 | XBD_ROOM_SAID | XBD_KNOWS_REST;
	world_new_co(w);
	for (uint8_t i = 0; i < ALL; i++)
		co_set_peer(w->co, i, i, i);
	co_open(w->co, w->now);
	world_run(w, SECOND);
}

/* What is gone once the coordinator is. */
static long measure_kib(struct world *w)
{
	long before;

	malloc_trim(0);
	before = count_resident_kib();
	co_free(w->co);
	co_lane_free(w->cfg.lane);
	w->co = NULL;
	malloc_trim(0);
	return before - count_resident_kib();
}

static void an_idle_coordinator_returns_its_memory(void **state)
{
	struct world *w = *state;

	open_volume(w, &system_pages);
	for (uint8_t tag = 1; tag <= 2; tag++) {
		make_traffic(w, tag);
		world_run(w, 15 * SECOND);
	}
	assert_true(co_is_idle(w->co));
	assert_in_range(measure_kib(w), 1, IDLE_KIB);
}

static void without_page_operations_it_keeps_it(void **state)
{
	struct world *w = *state;

	open_volume(w, NULL);
	make_traffic(w, 1);
	world_run(w, 15 * SECOND);
	assert_in_range(measure_kib(w), 2048, 65536);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_idle_coordinator_returns_its_memory, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(without_page_operations_it_keeps_it, world_setup,
						world_teardown),
	};

	return cmocka_run_group_tests_name("coordinator-memory", tests, NULL, NULL);
}
