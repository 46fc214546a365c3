/* SPDX-License-Identifier: BSD-2-Clause */
/* Which exports may go on with the data that a client of the one before still holds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "control/admin/line.h"

static char path[] = "/tmp/xbd-line.XXXXXX";

static int setup(void **state)
{
	int fd = mkstemp(path);

	return fd < 0 ? -1 : close(fd);
}

static int teardown(void **state)
{
	unlink(path);
	return 0;
}

/* An export starts, and owns an epoch: the line that it belongs to. */
static uint64_t start(uint8_t volume, uint32_t before, uint32_t epoch)
{
	struct line l = {.path = path, .volume = {{volume}}};

	assert_int_equal(line_own(&l, before, epoch), 0);
	assert_int_not_equal(l.id, 0);
	return l.id;
}

static void exports_that_follow_each_other_are_one_line(void **state)
{
	uint64_t id = start(1, 7, 8);

	assert_int_equal(start(1, 8, 9), id);
	assert_int_equal(start(1, 9, 11), id); /* 10 was refused to it */
}

static void one_that_died_before_it_synced_any_store_is_passed_over(void **state)
{
	uint64_t id = start(2, 7, 8);

	assert_int_equal(start(2, 8, 9), id);
	assert_int_equal(start(2, 8, 10), id);
	assert_int_equal(start(2, 9, 11), id); /* one store had been synced in 9, and is back */
}

static void served_epochs_outlive_an_unfinished_opening(void **state)
{
	static struct line_served served;
	struct line l = {.path = path, .volume = {{20}}, .served = &served}, next = l, last = l;
	uint64_t id = start(20, 7, 8);

	line_read(&l); /* as an older release writes it */
	assert_true(served.id == id && served.n == 1 && served.epoch[0] == 8);
	assert_true(served.is_partial);
	served.is_partial = false;
	served.epoch[served.n++] = 5;
	assert_int_equal(line_write(&l), 0);
	assert_int_equal(line_own(&next, 9, 10), 0);
	memset(&served, 0, sizeof(served));
	line_read(&last);
	assert_int_not_equal(last.id, id);
	assert_true(served.id == id && served.n == 2);
	assert_true(served.epoch[0] == 8 && served.epoch[1] == 5);
}

static void a_writer_on_another_host_ends_the_line(void **state)
{
	uint64_t id = start(3, 7, 8);

	assert_int_not_equal(start(3, 9, 10), id); /* nobody here owned 9 */
}

static void a_new_volume_of_the_same_name_has_a_line_of_its_own(void **state)
{
	uint64_t id = start(4, 1, 2);

	assert_int_not_equal(start(5, 2, 3), id);
}

static void the_line_goes_on_while_an_export_opens_its_volume_again(void **state)
{
	struct line l = {.path = path, .volume = {{6}}};
	uint64_t id;

	assert_int_equal(line_own(&l, 1, 2), 0);
	id = l.id;
	for (uint32_t e = 3; e < 3 * LINE_EPOCHS; e++) {
		assert_int_equal(line_own(&l, e - 1, e), 0);
		assert_int_equal(l.id, id);
	}
	assert_int_equal(start(6, 3 * LINE_EPOCHS - 1, 3 * LINE_EPOCHS), id);
}

static void without_its_file_the_next_export_begins_a_new_line(void **state)
{
	struct line l = {.path = "/nowhere/line", .volume = {{7}}};

	assert_true(line_own(&l, 1, 2) < 0);
	assert_int_not_equal(l.id, 0);
}

static bool has_owned(uint8_t volume, uint32_t epoch)
{
	struct line l = {.path = path, .volume = {{volume}}};

	return line_has_owned(&l, epoch);
}

static void a_host_knows_whether_the_last_owner_was_here(void **state)
{
	start(8, 7, 8);
	start(8, 8, 9);
	assert_true(has_owned(8, 9));
	assert_false(has_owned(8, 7)); /* another host's */
	assert_false(has_owned(8, 10));
	assert_false(has_owned(9, 9)); /* another volume of the same name */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(exports_that_follow_each_other_are_one_line),
		cmocka_unit_test(one_that_died_before_it_synced_any_store_is_passed_over),
		cmocka_unit_test(served_epochs_outlive_an_unfinished_opening),
		cmocka_unit_test(a_writer_on_another_host_ends_the_line),
		cmocka_unit_test(a_new_volume_of_the_same_name_has_a_line_of_its_own),
		cmocka_unit_test(the_line_goes_on_while_an_export_opens_its_volume_again),
		cmocka_unit_test(without_its_file_the_next_export_begins_a_new_line),
		cmocka_unit_test(a_host_knows_whether_the_last_owner_was_here),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
