/* SPDX-License-Identifier: BSD-2-Clause */
/* Queue, bitmap, minimum and maximum, backoff, error text and initializers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bitmap.h"
#include "base/error.h"
#include "base/queue.h"
#include "base/time.h"

struct item {
	int number;
	struct item *next;
};

struct item_queue {
	QUEUE(struct item);
};

static void a_queue_keeps_order_and_can_be_refilled(void **state)
{
	struct item items[3], *next = items;
	struct item_queue q = {0};

	for (int round = 0; round < 2; round++, next = items) {
		assert_null(QUEUE_POP(&q));
		QUEUE_PUSH(&q, next++);
		QUEUE_PUSH(&q, next++);
		assert_ptr_equal(QUEUE_POP(&q), &items[0]);
		QUEUE_PUSH(&q, next++);
		assert_ptr_equal(QUEUE_POP(&q), &items[1]);
		assert_ptr_equal(QUEUE_POP(&q), &items[2]);
	}
}

static void a_queue_can_be_moved_and_emptied_at_once(void **state)
{
	struct item a, b, c = {.next = &a};
	struct item_queue q = {0}, moved;

	QUEUE_PUSH(&q, &a);
	moved = q;
	QUEUE_PUSH(&moved, &b);
	assert_ptr_equal(QUEUE_TAKE_ALL(&moved), &a);
	assert_null(QUEUE_TAKE_ALL(&moved));
	QUEUE_PUSH(&moved, &c);
	assert_ptr_equal(a.next, &b);
	assert_null(b.next);
	assert_null(c.next);
}

static void prepended_items_come_first(void **state)
{
	struct item_queue q = {0}, front = {0};
	struct item items[4];

	QUEUE_PUSH(&front, &items[2]);
	QUEUE_PREPEND_ALL(&q, &front);
	QUEUE_PUSH(&front, &items[0]);
	QUEUE_PUSH(&front, &items[1]);
	QUEUE_PREPEND_ALL(&q, &front);
	QUEUE_PUSH(&q, &items[3]);
	assert_null(front.first);
	for (int i = 0; i < 4; i++)
		assert_ptr_equal(QUEUE_POP(&q), &items[i]);
	assert_null(q.first);
}

static void a_bitmap_changes_only_the_given_bit(void **state)
{
	uint64_t map[BITMAP_WORDS(129)] = {0};

	assert_int_equal(sizeof(map), 24);
	assert_int_equal(BITMAP_BYTES(128), 16);
	for (unsigned bit = 0; bit < 129; bit++) {
		bitmap_assign(map, bit, true);
		for (unsigned i = 0; i < 129; i++)
			assert_int_equal(bitmap_test(map, i), i <= bit);
	}
	bitmap_clear(map, 63);
	bitmap_assign(map, 64, false);
	assert_int_equal(map[0], UINT64_MAX >> 1);
	assert_int_equal(map[1], UINT64_MAX << 1);
}

static void clamping_prefers_the_lower_bound(void **state)
{
	assert_int_equal(min_u64(UINT64_MAX, 1), 1);
	assert_int_equal(max_u64(UINT64_MAX, 1), UINT64_MAX);
	assert_int_equal(clamp_u64(1, 2, 4), 2);
	assert_int_equal(clamp_u64(3, 2, 4), 3);
	assert_int_equal(clamp_u64(5, 2, 4), 4);
	assert_int_equal(clamp_u64(3, 4, 2), 4);
}

static void backoff_doubles_from_the_first_delay_to_the_longest(void **state)
{
	const uint64_t want_ms[] = {150, 300, 600, 1000, 1000};
	uint64_t delay = 0;

	for (unsigned i = 0; i < 5; i++) {
		delay = backoff_next(delay, 150000 * NS_US, NS_S);
		assert_int_equal(delay, want_ms[i] * NS_MS);
	}
}

static void a_reason_can_quote_itself_and_is_truncated(void **state)
{
	char why[16];

	assert_int_equal(SET_WHY(why, -EIO, "block %d", 7), -EIO);
	assert_int_equal(SET_WHY(why, -EROFS, "disk a: %s!!", why), -EROFS);
	assert_string_equal(why, "disk a: block 7");
	assert_int_equal(text_why(why, 0, -EIO, "no room"), -EIO);
	assert_int_equal(text_why(NULL, 16, -EIO, "no buffer"), -EIO);
	assert_string_equal(why, "disk a: block 7");
}

static void foreign_text_becomes_valid_and_printable(void **state)
{
	static const char *const rows[][2] = {
		{"/disks/\xc3\xbc \xe8\xa8\xad \xf0\x9f\x92\xbe", NULL},
		{"\033[1mred\a\r\n\t\x7f", "?[1mred?????"},
		{"C1 \xc2\x9b, Latin-1 \xfc, alone \x9b", "C1 ??, Latin-1 ?, alone ?"},
		{"overlong \xc0\x9b \xe0\x81\x81 \xf0\x80\x81\x81", "overlong ?? ??? ????"},
		{"surrogate \xed\xa0\x80, too high \xf4\x90\x80\x80",
		 "surrogate ???, too high ????"},
		{"separator \xe2\x80\xa8, cut \xe8\xa8", "separator ???, cut ??"},
	};
	char text[64];

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
		assert_string_equal(text_copy_sanitized(text, sizeof(text), rows[i][0]),
				    rows[i][1] ?: rows[i][0]);
	assert_string_equal(text_copy_sanitized(text, 4, "a\xe8\xa8\xad"), "a??");
	text_why(text, 7, -EIO, "%s", "\033\n\ta\xe8\xa8\xad");
	assert_string_equal(text, "?\n\ta??");
}

union padded {
	char first;
	struct {
		char narrow;
		uint64_t wide;
	} second[8];
};

static __attribute__((noinline)) void soil_stack(void)
{
	volatile uint8_t junk[4096];

	for (size_t i = 0; i < sizeof(junk); i++)
		junk[i] = 0xff;
}

static __attribute__((noinline)) void check_initializers(void)
{
	static const union padded zero;
	union padded by_first = {0}, by_second = {.second = {{0, 0}}};

	assert_memory_equal(&by_first, &zero, sizeof(zero));
	assert_memory_equal(&by_second, &zero, sizeof(zero));
}

/* Such objects go to disks, packets and the kernel. See the compiler's flags in meson.build. */
static void initializers_clear_unions_and_padding(void **state)
{
	soil_stack();
	check_initializers();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_queue_keeps_order_and_can_be_refilled),
		cmocka_unit_test(a_queue_can_be_moved_and_emptied_at_once),
		cmocka_unit_test(prepended_items_come_first),
		cmocka_unit_test(a_bitmap_changes_only_the_given_bit),
		cmocka_unit_test(clamping_prefers_the_lower_bound),
		cmocka_unit_test(backoff_doubles_from_the_first_delay_to_the_longest),
		cmocka_unit_test(a_reason_can_quote_itself_and_is_truncated),
		cmocka_unit_test(foreign_text_becomes_valid_and_printable),
		cmocka_unit_test(initializers_clear_unions_and_padding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
