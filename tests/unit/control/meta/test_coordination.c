/* SPDX-License-Identifier: BSD-2-Clause */
/* Locks and intents in a directory. */
#include <errno.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "control/meta/intent.h"
#include "control/meta/lock.h"

static char dir[] = "/tmp/xbd-meta-XXXXXX";
static struct meta *m;

static int setup(void **state)
{
	char why[META_WHY_MAX];

	return !mkdtemp(dir) ||
	       meta_open_with(&m, dir, &(struct meta_options){.create = true}, why, sizeof(why));
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	return remove(path);
}

static int teardown(void **state)
{
	meta_close(m);
	return nftw(dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static void a_lock_excludes_others_and_ends_with_its_holder(void **state)
{
	char why[META_WHY_MAX];
	struct meta *other;
	json_t *texts;

	assert_int_equal(meta_open_with(&other, dir, &(struct meta_options){0}, why, sizeof(why)),
			 0);
	assert_int_equal(meta_lock(other, "plan", "the other"), 0);
	assert_int_equal(meta_lock(m, "plan", "this one"), -EBUSY);
	meta_unlock(m, "plan");
	assert_int_equal(meta_list_locks(m, &texts), 0);
	assert_string_equal(json_string_value(json_object_get(texts, "plan")), "the other");
	json_decref(texts);
	meta_close(other);
	assert_int_equal(meta_list_locks(m, &texts), 0);
	assert_int_equal(json_object_size(texts), 0);
	json_decref(texts);
	assert_int_equal(meta_lock(m, "plan", "this one"), 0);
}

static void an_intent_replaces_only_that_of_its_kind_and_uuid(void **state)
{
	struct meta_intent i = {.kind = INTENT_DOWN, .uuid = {{1}}, .name = "a", .number = 1};
	struct meta_intents all;

	assert_int_equal(meta_intent_set(m, &i), 0);
	i.number = 2;
	assert_int_equal(meta_intent_set(m, &i), 0);
	i.kind = INTENT_OUT;
	assert_int_equal(meta_intent_set(m, &i), 0);
	assert_int_equal(meta_intent_clear(m, INTENT_OUT, &i.uuid), 0);
	assert_int_equal(meta_intent_clear(m, INTENT_DOWN, NULL), 0);
	assert_int_equal(meta_intents_load(m, &all), 0);
	assert_int_equal(all.n, 1);
	assert_int_equal(meta_intents_find(&all, INTENT_DOWN, &i.uuid)->number, 2);
	free(all.at);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lock_excludes_others_and_ends_with_its_holder),
		cmocka_unit_test(an_intent_replaces_only_that_of_its_kind_and_uuid),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
