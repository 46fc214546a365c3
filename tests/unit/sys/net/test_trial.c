/* SPDX-License-Identifier: BSD-2-Clause */
/* How `xbd host check` judges its probes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "sys/net/padding.h"
#include "sys/net/trial/trial.h"

static const struct tally good = {.sent = 32, .by_xdp = 32};
static struct trial_result control, tried;
static char why[160];

static void begin(void)
{
	control = tried = (struct trial_result){.ordinary = good, .unread = good};
	for (unsigned i = 0; i < TRIAL_LENGTHS; i++)
		control.in[i] = tried.in[i] = tried.out[i] = good;
}

static bool fails(void)
{
	return trial_find_fault(&tried, &control, why, sizeof(why));
}

static void each_kind_of_fault_fails_with_its_evidence(void **state)
{
	begin();
	tried.in[0].lost = 1;
	assert_false(fails());
	tried.in[3].damaged_in = 1;
	assert_true(fails() &&
		    strstr(why, "1 of 32 probes of 4096 bytes were damaged when received"));
	begin();
	tried.out[1].lost = 32;
	assert_true(fails() && strstr(why, "1368 bytes were lost when sent"));
	begin();
	tried.unread.lost = 16;
	assert_true(fails() && strstr(why, "is not read"));
	begin();
	tried.bind_down_ms = 2500;
	assert_true(fails() && strstr(why, "drops the link for 2500 ms"));
}

static void a_fault_of_the_path_is_not_held_against_the_port(void **state)
{
	begin();
	control.in[3].lost = tried.in[3].lost = 32;
	control.in[2].damaged_in = tried.in[2].damaged_in = 3;
	assert_false(fails());
}

static void zeroed_bytes_show_in_either_buffer(void **state)
{
	uint8_t body[XBD_FRAG_MAX] = {0};
	struct xbd_msg m = {
		.h.len = sizeof(body), .body = body, .rest = body + 3000, .first = 3000};

	assert_false(padding_is_intact(&m) || padding_is_damaged(&m));
	for (unsigned at = 0; at < sizeof(body); at += 61) {
		memcpy(body, padding_get(), sizeof(body));
		assert_true(padding_is_intact(&m));
		body[at] = 0;
		assert_false(padding_is_intact(&m));
		assert_int_equal(padding_is_damaged(&m), at > 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_fault_fails_with_its_evidence),
		cmocka_unit_test(a_fault_of_the_path_is_not_held_against_the_port),
		cmocka_unit_test(zeroed_bytes_show_in_either_buffer),
	};

	return cmocka_run_group_tests_name("trial", tests, NULL, NULL);
}
