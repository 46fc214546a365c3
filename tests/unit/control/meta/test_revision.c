/* SPDX-License-Identifier: BSD-2-Clause */
/* Which names outdated metadata may still serve. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "control/meta/revision.h"

static const struct meta_volume db = {.name = "db", .uuid = {{1}}};
static const struct meta_volume web = {.name = "web", .uuid = {{2}}};

static void only_a_missed_rename_puts_a_name_in_doubt(void **state)
{
	struct xbd_revision ours = {0}, newer = {0};

	revision_add_rename(&newer, &db.uuid, "old");
	assert_true(revision_has_renamed(&newer, &ours, &db));
	assert_false(revision_has_renamed(&newer, &ours, &web));
	assert_false(revision_has_renamed(&newer, &newer, &db));
	revision_add_rename(&newer, &db.uuid, "db");
	assert_false(revision_has_renamed(&newer, &ours, &db));
}

static void a_rename_is_listed_or_known_to_be_forgotten(void **state)
{
	struct xbd_revision ours = {.renames = 50}, newer = ours;

	revision_add_rename(&newer, &db.uuid, "old");
	for (unsigned i = 0; i < 2 * XBD_REVISION_RENAMES; i++) {
		assert_int_equal(revision_has_renamed(&newer, &ours, &db),
				 i < XBD_REVISION_RENAMES);
		assert_int_equal(revision_lists_all(&newer, &ours), i < XBD_REVISION_RENAMES);
		revision_add_rename(&newer, &web.uuid, "web");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_missed_rename_puts_a_name_in_doubt),
		cmocka_unit_test(a_rename_is_listed_or_known_to_be_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
