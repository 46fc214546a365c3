/* SPDX-License-Identifier: BSD-2-Clause */
/* Which worker of the export service gets a volume. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "serve/service/policy.h"

#define VOLUMES 200u

static const struct host_cpus idle_host = {.count = 8, .idle_percent = 600};

static void report_load(struct worker_load *l, unsigned times, unsigned percent, unsigned active)
{
	while (times--)
		policy_note_load(l, percent, active);
}

static void volumes_gather_in_the_first_calm_worker(void **state)
{
	assert_int_equal(policy_choose_worker(NULL, 0), POLICY_NEW_WORKER);
	assert_int_equal(policy_choose_worker((struct worker_load[]){{40}, {0}}, 2), 0);
	assert_int_equal(policy_choose_worker((struct worker_load[]){{90}, {60}, {70}}, 3), 1);
}

static void only_lasting_load_of_several_volumes_adds_a_worker(void **state)
{
	struct worker_load l = {0};

	report_load(&l, 10, 100, 1);
	assert_int_equal(policy_choose_relief(&l, 1, 0, idle_host), POLICY_NO_WORKER);
	report_load(&l, 4, 100, 2);
	report_load(&l, 1, 20, 2);
	report_load(&l, 4, 100, 2);
	assert_int_equal(policy_choose_relief(&l, 1, 0, idle_host), POLICY_NO_WORKER);
	report_load(&l, 1, 100, 2);
	assert_int_equal(policy_choose_relief(&l, 1, 0, idle_host), POLICY_NEW_WORKER);
}

static void workers_leave_cpus_to_the_guests(void **state)
{
	struct worker_load l[2] = {0};

	report_load(&l[0], 5, 100, 2);
	assert_int_equal(policy_choose_relief(l, 2, 0, idle_host), 1);
	assert_int_equal(policy_choose_relief(l, 2, 0, (struct host_cpus){8, 50}),
			 POLICY_NO_WORKER);
	report_load(&l[1], 1, 60, 2);
	assert_int_equal(policy_choose_relief(l, 2, 0, idle_host), POLICY_NEW_WORKER);
	assert_int_equal(policy_choose_relief(l, 2, 0, (struct host_cpus){4, 200}),
			 POLICY_NO_WORKER);
}

/* Returns how many volumes were in the worker. */
static unsigned crash_worker_of(struct crash_record *all, unsigned culprit, uint64_t now_ns,
				unsigned *last_group)
{
	struct crash_record *hit[VOLUMES];
	unsigned n = 0;

	for (unsigned i = 0; i < VOLUMES; i++)
		if (policy_find_group(&all[i], now_ns) == policy_find_group(&all[culprit], now_ns))
			hit[n++] = &all[i];
	policy_note_crash(hit, n, now_ns, last_group);
	return n;
}

static void five_crashes_isolate_any_of_200_volumes(void **state)
{
	for (unsigned culprit = 0; culprit < VOLUMES; culprit++) {
		struct crash_record all[VOLUMES] = {0};
		unsigned last_group = 0;

		for (unsigned i = 1; i <= 5; i++)
			crash_worker_of(all, culprit, i * NS_S, &last_group);
		for (unsigned i = 6; i < 100; i++)
			assert_int_equal(crash_worker_of(all, culprit, i * NS_S, &last_group), 1);
		for (unsigned i = 0; i < VOLUMES; i++)
			assert_int_equal(policy_find_pause_end(&all[i]),
					 i == culprit ? 129 * NS_S : 0);
	}
}

static void single_and_old_crashes_isolate_nothing(void **state)
{
	struct crash_record all[VOLUMES] = {0};
	unsigned last_group = 0;

	crash_worker_of(all, 0, NS_S, &last_group);
	crash_worker_of(all, 0, NS_S + POLICY_MEMORY_NS, &last_group);
	assert_int_equal(policy_find_group(all, NS_S + POLICY_MEMORY_NS), 0);
	crash_worker_of(all, 0, 2 * NS_S + POLICY_MEMORY_NS, &last_group);
	assert_int_not_equal(policy_find_group(all, 2 * NS_S + POLICY_MEMORY_NS), 0);
	assert_int_equal(policy_find_group(all, 2 * NS_S + 2 * POLICY_MEMORY_NS), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(volumes_gather_in_the_first_calm_worker),
		cmocka_unit_test(only_lasting_load_of_several_volumes_adds_a_worker),
		cmocka_unit_test(workers_leave_cpus_to_the_guests),
		cmocka_unit_test(five_crashes_isolate_any_of_200_volumes),
		cmocka_unit_test(single_and_old_crashes_isolate_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
