/* SPDX-License-Identifier: BSD-2-Clause */
/* How a node judges its disk, and how it reports that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/disk_watch.h"
#include "engine/core/disk_report.h"

static struct disk_watch w;
static uint64_t now;

static int reset(void **state)
{
	w = (struct disk_watch){0};
	now = 1000 * NS_S;
	return 0;
}

static void request(unsigned kind, uint64_t took_ns)
{
	disk_watch_begin(&w, kind, now);
	now += took_ns;
	disk_watch_end(&w, kind, now, took_ns);
	disk_watch_tick(&w, now);
}

static void writes_can_hang_while_reads_complete(void **state)
{
	disk_watch_begin(&w, 1, now);
	for (unsigned i = 0; i < 90; i++)
		request(0, 10 * NS_MS);
	assert_int_equal(disk_watch_hung_ns(&w, now), 0);
	for (unsigned i = 0; i < 20; i++)
		request(0, 10 * NS_MS);
	assert_int_equal(disk_watch_hung_ns(&w, now), 1100 * NS_MS);
	disk_watch_end(&w, 1, now, 1100 * NS_MS);
	disk_watch_tick(&w, now);
	assert_int_equal(disk_watch_hung_ns(&w, now), 0);
}

static void a_stall_of_the_process_is_not_a_hung_disk(void **state)
{
	disk_watch_begin(&w, 1, now);
	now += 10 * NS_S;
	disk_watch_tick(&w, now);
	assert_int_equal(disk_watch_hung_ns(&w, now), 0);
}

static void latency_ignores_outliers_and_expires(void **state)
{
	for (unsigned i = 0; i < 40; i++)
		request(0, i % 2 ? 200 * NS_MS : NS_MS);
	assert_in_range(disk_watch_latency_ns(&w, now), NS_MS, NS_MS + 1);
	for (unsigned i = 0; i < 40; i++)
		request(0, 50 * NS_MS);
	assert_in_range(disk_watch_latency_ns(&w, now), 50 * NS_MS, 50 * NS_MS + 1);
	assert_int_equal(disk_watch_latency_ns(&w, now + 60 * NS_S), 0);
}

static void a_report_keeps_the_latency_within_a_fifth(void **state)
{
	for (uint64_t ns = NS_US; ns < 100 * NS_S; ns += ns / 7) {
		uint64_t bits = disk_report_encode((struct disk_report){.latency_ns = ns});
		struct disk_report d = disk_report_decode(bits | ~(uint64_t)XBD_DISK_BITS);

		assert_int_equal(bits & ~(uint64_t)XBD_DISK_BITS, 0);
		assert_in_range(d.latency_ns, ns * 4 / 5, ns);
		assert_false(d.hung || d.failed);
	}
	assert_true(
		disk_report_decode(disk_report_encode((struct disk_report){.hung = true})).hung);
	assert_true(disk_report_decode(disk_report_encode((struct disk_report){.failed = true}))
			    .failed);
	assert_int_equal(disk_report_encode((struct disk_report){0}), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(writes_can_hang_while_reads_complete, reset),
		cmocka_unit_test_setup(a_stall_of_the_process_is_not_a_hung_disk, reset),
		cmocka_unit_test_setup(latency_ignores_outliers_and_expires, reset),
		cmocka_unit_test(a_report_keeps_the_latency_within_a_fifth),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
