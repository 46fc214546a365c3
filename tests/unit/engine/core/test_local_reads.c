/* SPDX-License-Identifier: BSD-2-Clause */
/* One read at a time from three replicas, of which the last is on this host. */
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
	read_paths_init(&r->paths, RTO_MIN_NS, &r->random);
	r->sources.paths = &r->paths;
	for (unsigned i = 0; i < 3; i++) {
		r->sources.path[i] = &r->paths.node[i];
		r->sources.rtt[i] = &r->rtt[i];
	}
	r->paths.node[LOCAL].is_local = r->paths.has_local = true;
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
		r->now += take_reply(r, slot);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_equal_local_disk_gets_the_reads),
		cmocka_unit_test(a_slow_local_disk_is_left_until_it_recovers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
