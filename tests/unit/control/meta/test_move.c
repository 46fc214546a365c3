/* SPDX-License-Identifier: BSD-2-Clause */
/* How a record tells that a replica moves. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "control/meta/move.h"

static void a_move_takes_a_free_slot_and_frees_another(void **state)
{
	struct meta_shard s = {.member = {{.node = "a"}, {.node = "b"}, {.node = "c"}}}, before = s;
	const struct meta_member d = {.node = "d"}, b = {.node = "b"}, e = {.node = "e"};
	uint8_t from, to;

	assert_int_equal(meta_move_begin(&s, "x", &d, 0), -ENOENT);
	assert_int_equal(meta_move_begin(&s, "a", &b, 0), -EEXIST);
	assert_int_equal(meta_move_begin(&s, "a", &d, 1 << 3 | 1 << 4), -ENOSPC);
	assert_false(meta_move_slots(&s, "a", "d", &from, &to));
	assert_memory_equal(&s, &before, sizeof(s));
	assert_int_equal(meta_move_begin(&s, "a", &d, 1 << 3), 0);
	assert_true(meta_move_slots(&s, "a", "d", &from, &to));
	assert_int_equal(from, 0);
	assert_int_equal(to, 4);
	before = s;
	assert_int_equal(meta_move_begin(&s, "a", &d, 0), 0); /* again: nothing happens */
	assert_int_equal(meta_move_begin(&s, "b", &e, 0), -EBUSY);
	assert_int_equal(meta_move_begin(&s, "d", &e, 0), -EBUSY);
	assert_false(meta_move_end(&s, "b", "d"));
	assert_memory_equal(&s, &before, sizeof(s));
	assert_true(meta_move_end(&s, "a", "d"));
	assert_false(meta_move_end(&s, "a", "d"));
	assert_string_equal(s.member[0].node, "");
	assert_int_equal(s.joining | s.leaving, 0);
	assert_int_equal(meta_move_begin(&s, "d", &e, 0), 0); /* the slot is used again */
	assert_true(meta_move_slots(&s, "d", "e", &from, &to));
	assert_false(meta_move_cancel(&s, from));
	assert_true(meta_move_cancel(&s, to));
	assert_null(meta_move_text(&s, from));
	assert_int_equal(meta_move_begin(&s, "d", &e, 0), 0);
	assert_string_equal(s.member[0].node, "e");
}

static void without_a_free_slot_a_move_replaces_the_old_node(void **state)
{
	struct meta_shard s = {.member = {{.node = "a", .store = {{1}}},
					  {.node = "b"},
					  {.node = "c"},
					  {.node = "d"},
					  {.node = "e"}}};
	const struct meta_member a = {.node = "a", .store = {{1}}}, f = {.node = "f"};

	assert_int_equal(meta_move_begin(&s, "a", &f, 0), -ENOSPC);
	assert_int_equal(meta_move_replace(&s, "x", &f), -ENOENT);
	assert_int_equal(meta_move_replace(&s, "b", &a), -EEXIST);
	assert_int_equal(meta_move_replace(&s, "a", &f), 0);
	assert_string_equal(s.member[0].node, "f");
	assert_int_equal(s.member[0].store.b[0], 1); /* as if its disk had been replaced */
	assert_int_equal(s.joining | s.leaving, 0);
	assert_int_equal(meta_move_replace(&s, "f", &a), 0);
	assert_int_not_equal(s.member[0].store.b[0], 1); /* it comes back with nothing */
	s.member[3].node[0] = 0;
	assert_int_equal(meta_move_replace(&s, "a", &f), -ENOSPC);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_move_takes_a_free_slot_and_frees_another),
		cmocka_unit_test(without_a_free_slot_a_move_replaces_the_old_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
