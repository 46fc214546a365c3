/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads from three replicas, of which the last is on this host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/core/reads.h"

#define LOCAL	  2u
#define READS	  20000u
#define REMOTE_US 100u /* its disk, and the network */

struct reader {
	struct read_paths paths;
	struct window windows[4];
	struct read_sources sources;
	struct rtt rtt[3];
	uint64_t now, random;
	uint64_t disk_us;    /* of the local replica */
	unsigned late_every; /* so many local reads, one waits 3 ms for a CPU */
	unsigned local_reads;
};

static void start(struct reader *r, uint64_t disk_us)
{
	*r = (struct reader){.now = NS_S, .random = 1, .disk_us = disk_us};
	read_paths_init(&r->paths, RTO_MIN_NS, &r->random, NULL, NULL);
	window_bind(&r->paths.share, &r->windows[3]);
	r->sources.paths = &r->paths;
	for (unsigned i = 0; i < 3; i++) {
		read_paths_bind(&r->paths, i, &r->windows[i]);
		r->sources.path[i] = &r->paths.node[i];
		r->sources.rtt[i] = &r->rtt[i];
	}
	read_paths_set_local(&r->paths, LOCAL, true);
}

static uint64_t take_reply(struct reader *r, uint8_t slot)
{
	struct xbd_hdr h = {.type = XBD_T_DATA, .nfrag = 1};
	uint64_t rtt;

	h.commit = (slot == LOCAL ? r->disk_us : REMOTE_US - 30) * NS_US;
	rtt = h.commit + (slot == LOCAL ? 50 : 30) * NS_US;
	if (slot == LOCAL && ++r->local_reads % (r->late_every ?: UINT32_MAX) == 0)
		rtt += 3 * NS_MS;
	(void)read_measure(&r->paths, &r->paths.node[slot], &r->rtt[slot], r->now, rtt, &h, false,
			   0);
	return rtt;
}

/* Returns the percentage of local reads. */
static unsigned run_reads(struct reader *r)
{
	unsigned local = 0;

	for (unsigned i = 0; i < READS; i++) {
		uint8_t slot = read_choose_first(&r->sources, r->now, 7, 1);
		uint8_t probe = read_choose_probe(&r->sources, r->now, 7 & ~(1u << slot));

		local += slot == LOCAL;
		if (probe != XBD_SLOT_NONE)
			(void)take_reply(r, probe);
		r->paths.node[slot].nreads++;
		r->now += take_reply(r, slot);
		r->paths.node[slot].nreads--;
	}
	return 100 * local / READS;
}

static void an_equal_local_disk_gets_the_reads(void **state)
{
	static struct reader r;

	start(&r, REMOTE_US - 30);
	r.late_every = 100;
	assert_in_range(run_reads(&r), 95, 100);
}

static void a_slow_local_disk_is_left_until_it_recovers(void **state)
{
	static struct reader r;

	for (uint64_t slow_us = 2ull * REMOTE_US; slow_us < 100000; slow_us *= 10) {
		uint64_t began;

		start(&r, REMOTE_US - 30);
		(void)run_reads(&r);
		r.disk_us = slow_us;
		began = r.now;
		assert_in_range(run_reads(&r), 0, 1);
		assert_in_range(r.now - began, 0, NS_US * READS * REMOTE_US * 10 / 9);
		r.disk_us = REMOTE_US - 30;
		assert_in_range(run_reads(&r), 85, 100);
	}
}

/* How many of `depth` reads that arrive together stay on this host? */
static unsigned count_local(struct reader *r, unsigned depth, uint32_t blocks)
{
	unsigned local;

	while (depth--)
		r->paths.node[read_choose_first(&r->sources, r->now, 7, blocks)].nreads++;
	local = r->paths.node[LOCAL].nreads;
	for (unsigned i = 0; i < 3; i++)
		r->paths.node[i].nreads = 0;
	return local;
}

static void deep_and_large_reads_spill_only_when_the_disk_queues(void **state)
{
	static struct reader r;

	start(&r, REMOTE_US - 30);
	(void)run_reads(&r);
	assert_int_equal(count_local(&r, 32, 1), 32);
	r.paths.node[LOCAL].disk_ns = r.paths.node[LOCAL].read_ns = 500 * NS_US;
	assert_int_equal(count_local(&r, 8, XBD_OP_BLOCKS), 8);
	assert_in_range(count_local(&r, 32, 1), 0, 16);
	r.paths.node[LOCAL].disk_ns = r.paths.node[LOCAL].read_ns = 3 * NS_MS;
	assert_int_equal(count_local(&r, 8, XBD_OP_BLOCKS), 0);
}

static void slow_disks_work_in_parallel(void **state)
{
	static struct reader r;

	start(&r, 5000);
	for (unsigned i = 0; i < 3; i++)
		r.paths.node[i].disk_ns = r.paths.node[i].read_ns = 5 * NS_MS;
	assert_in_range(count_local(&r, 30, 1), 9, 11);
}

static void a_local_stall_cuts_no_window_and_is_soon_forgotten(void **state)
{
	const struct xbd_hdr h = {.type = XBD_T_DATA, .nfrag = 1, .commit = 70 * NS_US};
	static struct reader r;
	struct read_path *p = &r.paths.node[LOCAL];

	start(&r, REMOTE_US - 30);
	(void)run_reads(&r);
	window_sent(&p->share, r.now, XBD_BLOCK_SIZE);
	window_sent(&r.paths.share, r.now, XBD_BLOCK_SIZE);
	p->nreads++;
	r.now += 80 * NS_MS;
	(void)read_measure(&r.paths, p, &r.rtt[LOCAL], r.now, 80 * NS_MS, &h, false, 0);
	p->nreads--;
	assert_int_equal(r.windows[LOCAL].congestion.cut_at | r.windows[3].congestion.cut_at, 0);
	p->read_ns = 10 * NS_MS; /* probes then follow each other closely enough to be smoothed */
	assert_in_range(run_reads(&r), 97, 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_equal_local_disk_gets_the_reads),
		cmocka_unit_test(a_slow_local_disk_is_left_until_it_recovers),
		cmocka_unit_test(deep_and_large_reads_spill_only_when_the_disk_queues),
		cmocka_unit_test(slow_disks_work_in_parallel),
		cmocka_unit_test(a_local_stall_cuts_no_window_and_is_soon_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
