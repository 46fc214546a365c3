/* SPDX-License-Identifier: BSD-2-Clause */
/* Two volumes on a modelled disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/minmax.h"
#include "engine/replica/fair.h"

#define OPS	512u
#define STEP_NS (50 * NS_US)
#define SECONDS 20u

struct disk_model {
	uint64_t service_ns; /* one operation at a time */
	uint64_t latency_ns; /* in parallel, after that */
	uint64_t slice_ns;  /* throttled as by cgroups: a slice's operations all end at its start */
	bool hangs;	    /* for the first volume */
	uint64_t commit_ns; /* after all that, writes are committed in groups, one at a time */
	bool writes[2];	    /* by volume */
	uint64_t writes_end_at; /* then all volumes read; 0 = never */
	uint64_t noise_ns;	/* more latency, from the 3rd to the 4th second */
	uint64_t pause_ns;	/* between two operations of the second volume */
};

static struct op {
	struct fair_op fair;
	uint64_t done_at;   /* 0 = not at the disk */
	uint64_t submit_at; /* 0 = it is submitted */
	unsigned volume;
} ops[OPS];
static struct fair fair;
static struct disk_model disk;
static uint64_t now, free_at, next_done, group_at;
static unsigned rate[2], started;

static void start(void *ctx, struct fair_op *fair_op)
{
	struct op *op = container_of(fair_op, struct op, fair);

	free_at =
		max_u64(free_at, disk.slice_ns ? now - now % disk.slice_ns : now) + disk.service_ns;
	op->done_at = max_u64(now, disk.slice_ns ? free_at - free_at % disk.slice_ns : free_at) +
		      disk.latency_ns;
	if (now / NS_S == 3)
		op->done_at += disk.noise_ns;
	if (disk.commit_ns && disk.writes[op->volume]) {
		if (op->done_at > group_at)
			group_at = max_u64(op->done_at, group_at + disk.commit_ns);
		op->done_at = group_at + disk.commit_ns;
	}
	if (disk.hangs && !op->volume && now > 2 * NS_S)
		op->done_at = UINT64_MAX;
	next_done = min_u64(next_done, op->done_at);
	started++;
}

static void submit(struct op *op)
{
	static uint8_t hint[2];
	struct xbd_uuid volume = {0};

	memset(&volume, (int)op->volume + 1, sizeof(volume));
	op->done_at = op->submit_at = 0;
	fair_submit(&fair, now, &op->fair, &volume,
		    disk.writes[op->volume] ? FAIR_WRITE : FAIR_READ, 1, &hint[op->volume]);
}

/* Sets `rate`: operations per second of each volume. */
static void run(struct disk_model model, unsigned depth0, unsigned depth1)
{
	disk = model;
	now = NS_S;
	free_at = group_at = rate[0] = rate[1] = started = 0;
	fair_init(&fair, start, NULL);
	for (unsigned i = 0; i < depth0 + depth1; i++) {
		ops[i].volume = i >= depth0;
		submit(&ops[i]);
	}
	for (; now < (SECONDS + 1) * NS_S; now += STEP_NS) {
		if (now < next_done && now < fair_deadline(&fair))
			continue;
		next_done = UINT64_MAX;
		if (disk.writes_end_at && now >= disk.writes_end_at)
			disk.writes[0] = disk.writes[1] = false;
		for (struct op *op = ops; op < ops + depth0 + depth1; op++) {
			if (op->done_at && op->done_at <= now) {
				rate[op->volume]++;
				fair_complete(&fair, now, &op->fair);
				op->done_at = 0;
				op->submit_at = now + (op->volume ? disk.pause_ns : 0);
			}
			if (op->submit_at && op->submit_at <= now)
				submit(op);
			next_done = min_u64(next_done, op->done_at ?: op->submit_at ?: UINT64_MAX);
		}
		fair_run(&fair, now);
	}
	rate[0] /= SECONDS;
	rate[1] /= SECONDS;
}

static bool has_probed(void)
{
	return fair.base_expires_at[FAIR_READ] || fair.base_expires_at[FAIR_WRITE];
}

static void a_deep_queue_does_not_starve_a_shallow_one(void **state)
{
	run((struct disk_model){.service_ns = NS_MS}, 256, 1);
	assert_in_range(rate[1], 150, 500);
	assert_in_range(rate[0] + rate[1], 990, 1000);
}

static void a_disk_throttled_in_slices_is_shared(void **state)
{
	run((struct disk_model){.service_ns = NS_MS,
				.slice_ns = 100 * NS_MS,
				.latency_ns = 100 * NS_US},
	    256, 1);
	assert_in_range(rate[1], 150, 500);
	assert_in_range(rate[0] + rate[1], 990, 1010);
}

static void deep_queues_get_equal_shares(void **state)
{
	run((struct disk_model){.service_ns = NS_MS}, 256, 16);
	assert_in_range(rate[1], 450, 510);
}

static void a_distant_parallel_disk_keeps_its_rate(void **state)
{
	run((struct disk_model){.latency_ns = 20 * NS_MS}, 256, 1);
	assert_in_range(rate[0], 256 * 50 * 95 / 100, 256 * 50);
}

static void a_reader_that_is_not_delayed_limits_no_writer(void **state)
{
	run((struct disk_model){.commit_ns = 20 * NS_MS,
				.writes = {true, false},
				.pause_ns = 20 * NS_MS},
	    32, 1);
	assert_in_range(rate[0], 32 * 25, 32 * 50);
	assert_false(has_probed());
}

/* Writes take one commit at depth 1, and two at any other depth. */
static void a_cut_that_lowers_no_latency_is_undone(void **state)
{
	struct disk_model model = {
		.service_ns = 10 * NS_US, .commit_ns = 20 * NS_MS, .writes = {true, true}};
	static const unsigned pause_ms[] = {0, 20, 70, 150, 500};

	for (unsigned i = 0; i < sizeof(pause_ms) / sizeof(*pause_ms); i++) {
		model.pause_ns = pause_ms[i] * NS_MS;
		run(model, 32, 1);
		assert_in_range(rate[0], 32 * 25 * 95 / 100, 32 * 50);
	}
}

static void slow_commits_of_a_light_writer_limit_no_reader(void **state)
{
	struct disk_model model = {
		.latency_ns = NS_MS, .commit_ns = 20 * NS_MS, .writes = {false, true}};

	for (; model.pause_ns < NS_S; model.pause_ns += 300 * NS_MS) {
		run(model, 32, 1);
		assert_in_range(rate[0], 32 * 1000 * 90 / 100, 32 * 1000);
	}
}

static void reads_and_writes_do_not_starve_each_other(void **state)
{
	for (unsigned i = 0; i < 2; i++) {
		run((struct disk_model){.service_ns = NS_MS, .writes = {i, !i}}, 256, 1);
		assert_in_range(rate[1], 150, 500);
		assert_in_range(rate[0] + rate[1], 990, 1000);
	}
}

static void each_kind_has_its_own_probe(void **state)
{
	run((struct disk_model){.service_ns = NS_MS,
				.writes = {true, true},
				.writes_end_at = 2 * NS_S},
	    256, 1);
	assert_in_range(rate[1], 220, 500);
}

static void a_passing_disturbance_lifts_the_limit_only_briefly(void **state)
{
	run((struct disk_model){.service_ns = 100 * NS_US,
				.latency_ns = 3 * NS_MS,
				.noise_ns = 4 * NS_MS},
	    256, 1);
	assert_true(fair.undone_at);
	assert_in_range(rate[1], 180, 330);
}

static void one_volume_or_a_fast_disk_is_not_limited(void **state)
{
	run((struct disk_model){.service_ns = NS_MS}, 256, 0);
	assert_false(has_probed());
	run((struct disk_model){.latency_ns = NS_MS}, 64, 64);
	assert_false(has_probed());
	assert_int_equal(fair.depth, UINT32_MAX);
}

static void nothing_waits_forever_behind_hung_operations(void **state)
{
	run((struct disk_model){.service_ns = NS_MS, .hangs = true}, 256, 1);
	for (unsigned i = 0; i < 256; i++)
		assert_true(ops[i].done_at == UINT64_MAX);
	assert_in_range(rate[1], 900, 1000);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_deep_queue_does_not_starve_a_shallow_one),
		cmocka_unit_test(a_disk_throttled_in_slices_is_shared),
		cmocka_unit_test(deep_queues_get_equal_shares),
		cmocka_unit_test(a_distant_parallel_disk_keeps_its_rate),
		cmocka_unit_test(a_reader_that_is_not_delayed_limits_no_writer),
		cmocka_unit_test(a_cut_that_lowers_no_latency_is_undone),
		cmocka_unit_test(slow_commits_of_a_light_writer_limit_no_reader),
		cmocka_unit_test(reads_and_writes_do_not_starve_each_other),
		cmocka_unit_test(each_kind_has_its_own_probe),
		cmocka_unit_test(a_passing_disturbance_lifts_the_limit_only_briefly),
		cmocka_unit_test(one_volume_or_a_fast_disk_is_not_limited),
		cmocka_unit_test(nothing_waits_forever_behind_hung_operations),
	};

	return cmocka_run_group_tests_name("replica-fair", tests, NULL, NULL);
}
