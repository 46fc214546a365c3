/* SPDX-License-Identifier: BSD-2-Clause */
/* What a host remembers of a port, and when it changes one unasked. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "ops/host/nic_record.h"
#include "sys/net/trial/trial.h"

static const struct nic_identity igb = {"igb", "1.63", "6.12.0", 1500};

static struct nic_record boot_first(void)
{
	struct nic_record r = NIC_RECORD_NEW;

	nic_record_update(&r, &igb, "boot 1", 2);
	return r;
}

static void zerocopy_needs_a_check(void **state)
{
	struct nic_record r = boot_first();

	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_COPY);
	r.checked = XBD_CHECK_PASSED;
	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_ZEROCOPY);
}

static void check(struct nic_record *r, enum trial_verdict zerocopy)
{
	nic_record_judge(r, &(struct trial_result){.verdict = zerocopy},
			 &(struct trial_result){.verdict = TRIAL_PASSED});
}

static void a_refused_zerocopy_bind_is_no_pass(void **state)
{
	struct nic_record r = boot_first();

	check(&r, TRIAL_UNSUPPORTED);
	assert_int_equal(r.checked, XBD_CHECK_UNSUPPORTED);
	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_COPY);
	check(&r, TRIAL_FAILED);
	check(&r, TRIAL_UNSUPPORTED);
	assert_int_equal(r.best, NET_LEVEL_XDP_COPY);
	check(&r, TRIAL_PASSED);
	check(&r, TRIAL_UNTESTED);
	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_ZEROCOPY);
}

static void each_crash_on_trial_costs_one_level(void **state)
{
	struct nic_record r = boot_first();

	r.checked = XBD_CHECK_PASSED;
	nic_record_try(&r, nic_record_level(&r));
	nic_record_update(&r, &igb, "boot 1", 2); /* only the owner was killed */
	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_ZEROCOPY);
	nic_record_update(&r, &igb, "boot 2", 2);
	assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_COPY);
	assert_non_null(strstr(r.evidence, "before zero-copy mode had run"));
	nic_record_try(&r, nic_record_level(&r));
	nic_record_update(&r, &igb, "boot 3", 2);
	assert_int_equal(nic_record_level(&r), NET_LEVEL_UDP);
}

static void a_crash_at_a_proven_level_costs_nothing(void **state)
{
	struct nic_record r = boot_first();

	r.proven = NET_LEVEL_XDP_COPY;
	nic_record_try(&r, NET_LEVEL_XDP_COPY);
	nic_record_update(&r, &igb, "boot 2", 2);
	assert_int_equal(r.best, NET_LEVEL_XDP_ZEROCOPY);
}

static void a_fallback_lasts_until_driver_firmware_kernel_or_mtu_change(void **state)
{
	const struct nic_identity others[] = {{"igc", "1.63", "6.12.0", 1500},
					      {"igb", "1.67", "6.12.0", 1500},
					      {"igb", "1.63", "6.12.1", 1500},
					      {"igb", "1.63", "6.12.0", 1400}};

	for (unsigned i = 0; i < 4; i++) {
		struct xbd_port found = {.mtu = 1500, .best = NET_LEVEL_UDP, .evidence = "damage"};
		struct nic_record r = boot_first();
		struct xbd_port next = {0};

		assert_true(nic_record_collect(&r, &found));
		assert_false(nic_record_collect(&r, &found));
		nic_record_update(&r, &igb, "boot 2", 7);
		nic_record_publish(&r, &next);
		assert_memory_equal(&next, &found, sizeof(next));
		nic_record_update(&r, &others[i], "boot 2", 7);
		assert_int_equal(nic_record_level(&r), NET_LEVEL_XDP_COPY);
		assert_string_equal(r.evidence, "");
	}
}

static void a_port_is_changed_once_in_a_boot_unless_requested(void **state)
{
	struct nic_record r = boot_first();

	assert_true(nic_record_change(&r, false, NS_S));
	assert_false(nic_record_change(&r, false, 7200 * NS_S));
	assert_true(nic_record_change(&r, true, 7201 * NS_S));
	assert_false(nic_record_change(&r, false, 7202 * NS_S));
	nic_record_update(&r, &igb, "boot 2", 2);
	assert_true(nic_record_change(&r, false, NS_S));
}

static void a_nic_that_keeps_returning_is_left_alone_after_three_attaches(void **state)
{
	struct nic_record r = boot_first();

	for (unsigned i = 0; i < 10; i++) {
		nic_record_update(&r, &igb, "boot 1", 10 + i);
		assert_int_equal(nic_record_change(&r, false, (i + 1) * NS_S), i < 3);
	}
	nic_record_update(&r, &igb, "boot 1", 99);
	assert_true(nic_record_change(&r, false, 4000 * NS_S));
}

static void a_refusal_outlasts_a_reboot_but_no_change_of_the_nic(void **state)
{
	struct nic_identity changed[] = {igb, igb, igb, igb};

	changed[0].firmware[0] = '2';
	changed[1].mtu = 9000;
	changed[2].queues = 4;
	changed[3].has_lro = true;
	for (size_t i = 0; i < sizeof(changed) / sizeof(*changed); i++) {
		struct nic_record r = boot_first();

		r.refusal[0] = 'x';
		r.must_strip = true;
		nic_record_update(&r, &igb, "boot 2", 3);
		assert_true(r.refusal[0] && r.must_strip);
		nic_record_update(&r, &changed[i], "boot 2", 3);
		assert_false(r.refusal[0] || r.must_strip);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(zerocopy_needs_a_check),
		cmocka_unit_test(a_refused_zerocopy_bind_is_no_pass),
		cmocka_unit_test(each_crash_on_trial_costs_one_level),
		cmocka_unit_test(a_crash_at_a_proven_level_costs_nothing),
		cmocka_unit_test(a_fallback_lasts_until_driver_firmware_kernel_or_mtu_change),
		cmocka_unit_test(a_refusal_outlasts_a_reboot_but_no_change_of_the_nic),
		cmocka_unit_test(a_port_is_changed_once_in_a_boot_unless_requested),
		cmocka_unit_test(a_nic_that_keeps_returning_is_left_alone_after_three_attaches),
	};

	return cmocka_run_group_tests_name("nic record", tests, NULL, NULL);
}
