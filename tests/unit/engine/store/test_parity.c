/* SPDX-License-Identifier: BSD-2-Clause */
/* Sums and parities stand on disk: they must stay what they are, however they are computed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "engine/store/journal/parity.h"

/* Of fill(), by the code that wrote the first stores of this format. */
#define SUM_PAGE 0x5fbf62eb5f78e8b6ull
#define SUM_ODD	 0xd277a5582033ac4dull
#define SUM_WORD 0x275c235bc63bac4aull

static uint8_t page[4096] __attribute__((aligned(8)));

static void fill(void)
{
	uint32_t x = 7;

	for (size_t i = 0; i < sizeof(page); i++) {
		x = x * 1664525 + 1013904223;
		page[i] = (uint8_t)(x >> 24);
	}
}

static void sums_stay_what_they_are(void **state)
{
	fill();
	assert_int_equal(parity_sum(0, page, 4096), SUM_PAGE);
	assert_int_equal(parity_sum(5, page, 4096 - 24), SUM_ODD); /* no multiple of four words */
	assert_int_equal(parity_sum(0, page + 8, 8), SUM_WORD);
}

static void skipping_zero_padding_keeps_the_sum(void **state)
{
	for (size_t len = sizeof(page) - 24; len <= sizeof(page); len += 8) {
		fill();
		for (size_t used = len; used--;) {
			page[used] = 0;
			assert_int_equal(parity_sum_padded(5, page, used, len),
					 parity_sum(5, page, len));
		}
	}
}

static void parity_is_the_xor_of_all_pieces(void **state)
{
	static const size_t pieces[] = {8, 24, 32, 64, 128, 256, 512};

	fill();
	for (unsigned k = 0; k < sizeof(pieces) / sizeof(pieces[0]); k++) {
		size_t piece = pieces[k], len = 4096 / piece * piece;
		uint8_t want[PARITY_MAX], got[PARITY_MAX] __attribute__((aligned(8)));

		memset(want, 0x11, sizeof(want));
		memset(got, 0x11, sizeof(got));
		for (size_t i = 0; i < len; i++)
			want[i % piece] ^= page[i];
		parity_add(got, piece, page, len);
		assert_memory_equal(got, want, sizeof(got));
	}
}

static void both_at_once_are_the_same(void **state)
{
	fill();
	for (size_t piece = 32; piece <= PARITY_MAX; piece *= 2) {
		uint8_t want[PARITY_MAX] __attribute__((aligned(8)));
		uint8_t got[PARITY_MAX] __attribute__((aligned(8)));

		memset(want, 0x11, sizeof(want));
		memset(got, 0x11, sizeof(got));
		parity_add(want, piece, page, sizeof(page));
		assert_int_equal(parity_add_and_sum(got, piece, page, sizeof(page)), SUM_PAGE);
		assert_memory_equal(got, want, sizeof(got));
	}
}

static bool is_whole(void *ctx)
{
	return parity_sum(0, page, sizeof(page)) == *(uint64_t *)ctx;
}

static void a_damaged_piece_is_found_and_mended(void **state)
{
	uint8_t diff[PARITY_MAX] __attribute__((aligned(8))) = {0};
	uint64_t sum;

	fill();
	sum = parity_sum(0, page, sizeof(page));
	parity_add(diff, 512, page, sizeof(page));
	memset(page + 1024 + 3, 0xee, 400);
	parity_add(diff, 512, page, sizeof(page));
	assert_int_equal(parity_find(page, sizeof(page), diff, 512, is_whole, &sum), 2);
	assert_true(is_whole(&sum));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sums_stay_what_they_are),
		cmocka_unit_test(skipping_zero_padding_keeps_the_sum),
		cmocka_unit_test(parity_is_the_xor_of_all_pieces),
		cmocka_unit_test(both_at_once_are_the_same),
		cmocka_unit_test(a_damaged_piece_is_found_and_mended),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
