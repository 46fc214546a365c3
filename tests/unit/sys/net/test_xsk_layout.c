/* SPDX-License-Identifier: BSD-2-Clause */
/* The UMEM layout against a model of how zero-copy drivers size and fill their buffers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sys/net/af_xdp/xsk_layout.h"

#define WIRE(mtu) ((mtu) + 26u)

static const uint32_t shared_info[] = {320, 768}; /* with 17 and 45 fragments */

static uint32_t data_offset(void)
{
	return 256 + xsk_headroom(true);
}

/* i40e and ice, for a packet of any length: the NIC does not always enforce the MTU. */
static void a_rounded_up_buffer_ends_within_its_frame(void **state)
{
	uint32_t len = (XSK_FRAME - data_offset() + 127) / 128 * 128;

	assert_true(data_offset() + len <= XSK_FRAME);
}

static void a_packet_of_the_largest_mtu_needs_one_buffer_and_spares_the_tailroom(void **state)
{
	for (unsigned i = 0; i < 2; i++) {
		uint32_t room = XSK_FRAME - data_offset() - shared_info[i];

		assert_true(WIRE(xsk_zerocopy_mtu_max()) <= room / 128 * 128);
		assert_true(WIRE(xsk_zerocopy_mtu_max()) <= room / 1024 * 1024); /* igb, ixgbe */
	}
}

static void a_standard_mtu_keeps_zero_copy(void **state)
{
	assert_true(xsk_zerocopy_mtu_max() >= 1500);
}

static void jumbo_frames_are_zero_copy_only_where_that_is_known_to_be_safe(void **state)
{
	assert_true(xsk_zerocopy_spans_buffers("i40e", "7.3.8+deb13-amd64"));
	assert_true(xsk_zerocopy_spans_buffers("i40e", "7.10.0"));
	assert_false(xsk_zerocopy_spans_buffers("i40e", "7.3.0-12-generic"));
	assert_false(xsk_zerocopy_spans_buffers("i40e", "7.4.0-rc1"));
	assert_false(xsk_zerocopy_spans_buffers("i40e", "6.12.117+deb13-amd64"));
	assert_false(xsk_zerocopy_spans_buffers("ice", "7.3.8"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(jumbo_frames_are_zero_copy_only_where_that_is_known_to_be_safe),
		cmocka_unit_test(a_rounded_up_buffer_ends_within_its_frame),
		cmocka_unit_test(
			a_packet_of_the_largest_mtu_needs_one_buffer_and_spares_the_tailroom),
		cmocka_unit_test(a_standard_mtu_keeps_zero_copy),
	};

	return cmocka_run_group_tests_name("xsk layout", tests, NULL, NULL);
}
