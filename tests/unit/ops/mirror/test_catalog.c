/* SPDX-License-Identifier: BSD-2-Clause */
/* The list of the other site's snapshots. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ops/mirror/catalog.h"

static const struct xbd_uuid mirror = {.b = {7}};

static struct xbd_book_snapshot make_snapshot(uint32_t number)
{
	struct xbd_book_snapshot s = {.mirror = mirror};

	memcpy(s.id.b + CATALOG_TAG, &number, sizeof(number));
	return s;
}

static void pages_add_up_and_end_at_the_limit(void **state)
{
	struct catalog c = {0};

	for (bool has_more = true; has_more;) {
		char page[CATALOG_PAGE_TEXT] = "";

		for (uint32_t i = 0; i < CATALOG_PAGE; i++) {
			const struct xbd_book_snapshot s = make_snapshot(c.n + i);

			catalog_format(&s, &mirror, page);
		}
		has_more = catalog_add_page(&c, page);
	}
	for (uint32_t i = 0; i <= XBD_SNAPSHOTS_MAX; i += CATALOG_PAGE / 2) {
		const struct xbd_book_snapshot s = make_snapshot(i);

		assert_int_equal(catalog_shares(&c, &s), i < XBD_SNAPSHOTS_MAX);
	}
}

static void only_a_deletion_at_the_primary_drops_a_copy(void **state)
{
	struct book_block here = {.snapshot = make_snapshot(1)};
	struct book_blocks book = {.at = &here, .n = 1};
	char page[CATALOG_PAGE_TEXT] = "";
	struct catalog c = {0};

	catalog_format(&here.snapshot, &mirror, page);
	catalog_format(&here.snapshot, &(struct xbd_uuid){.b = {8}}, page);
	assert_false(catalog_add_page(&c, page));
	assert_false(catalog_is_deleted(&c.at[0], &book));
	book.n = 0;
	assert_true(catalog_is_deleted(&c.at[0], &book));
	assert_false(catalog_is_deleted(&c.at[1], &book)); /* of a former mirror */
	book.lacks_lost = true;
	assert_false(catalog_is_deleted(&c.at[0], &book));
}

static void a_snapshot_that_only_clones_keep_is_no_base(void **state)
{
	const struct xbd_book_snapshot here = make_snapshot(1);
	struct xbd_book_snapshot there = here;
	char page[CATALOG_PAGE_TEXT] = "";
	struct catalog c = {0};

	there.flags = XBD_SNAPSHOT_HIDDEN;
	catalog_format(&there, &mirror, page);
	assert_false(catalog_add_page(&c, page));
	assert_int_equal(c.n, 1);
	assert_false(catalog_shares(&c, &here));
}

static void a_garbled_page_adds_no_entry(void **state)
{
	const struct xbd_book_snapshot s = make_snapshot(1);
	char page[CATALOG_PAGE_TEXT] = "";
	struct catalog c = {0};

	catalog_format(&s, &mirror, page);
	page[2] = 'x';
	assert_false(catalog_add_page(&c, page));
	assert_int_equal(c.n, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_add_up_and_end_at_the_limit),
		cmocka_unit_test(only_a_deletion_at_the_primary_drops_a_copy),
		cmocka_unit_test(a_snapshot_that_only_clones_keep_is_no_base),
		cmocka_unit_test(a_garbled_page_adds_no_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
