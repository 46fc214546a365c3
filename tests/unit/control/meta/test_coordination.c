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
#include "control/meta/write.h"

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
	struct meta_intent i = {.kind = INTENT_DOWN, .uuid = {{1}}, .name = "a", .down.since = 1};
	struct meta_intents all;

	assert_int_equal(meta_intent_set(m, &i), 0);
	i.down.since = 2;
	assert_int_equal(meta_intent_set(m, &i), 0);
	i.kind = INTENT_OUT;
	assert_int_equal(meta_intent_set(m, &i), 0);
	assert_int_equal(meta_intent_clear(m, INTENT_OUT, &i.uuid), 0);
	assert_int_equal(meta_intent_clear(m, INTENT_DOWN, NULL), 0);
	assert_int_equal(meta_intents_load(m, &all), 0);
	assert_int_equal(all.n, 1);
	assert_int_equal(meta_intents_find(&all, INTENT_DOWN, &i.uuid)->down.since, 2);
	free(all.at);
}

#define PARENT "01000000-0000-0000-0000-000000000000"
#define TAGS   "01000000-0000-000002000000-0000-0000"

/* Older releases read and write these texts. */
static void intents_are_stored_as_released(void **state)
{
	static const struct {
		struct meta_intent intent;
		const char *target;
		unsigned number;
		const char *text;
	} all[] = {
		{{.kind = INTENT_CREATE}, "", 0},
		{{.kind = INTENT_DELETE, .deletion = {.epoch = 7}}, "", 7},
		{{.kind = INTENT_DELETE, .deletion = {.epoch = 7, .with_snapshots = true}},
		 "snapshots",
		 7},
		{{.kind = INTENT_PURGE}, "", 0},
		{{.kind = INTENT_PURGE, .purge.only_unopened = true}, "", 1},
		{{.kind = INTENT_RENAME, .rename.to = "b"}, "b", 0},
		{{.kind = INTENT_GROUP, .group = {2, {"01000000-0000-0000", "02000000-0000-0000"}}},
		 "",
		 0,
		 TAGS},
		{{.kind = INTENT_SCRATCH}, "", 0},
		{{.kind = INTENT_PINS, .pins = {{{1}}, PIN_TO_REVIEW}}, PARENT, 0},
		{{.kind = INTENT_PINS, .pins = {{{1}}, PIN_MADE}}, PARENT, 1},
		{{.kind = INTENT_PINS, .pins = {{{1}}, PIN_WAITING, 6}}, PARENT, 6},
		{{.kind = INTENT_SILENT, .silent.epoch = 3}, "", 3},
		{{.kind = INTENT_SPACE, .space = {.blocks = 5, .since = 99}}, "99", 5},
		{{.kind = INTENT_ASKED, .asked = {5, 2}}, "5", 2},
		{{.kind = INTENT_UNFIT, .unfit.blocks = 7}, "", 7},
		{{.kind = INTENT_MIRROR, .mirror.why = "x"}, "", 0, "x"},
		{{.kind = INTENT_RUNS, .runs = {7, 8, 9, "full"}}, "8 9", 7, "full"},
		{{.kind = INTENT_RUNS, .runs = {7, 8, 9, "full", {3, 4}, {5, true, FOLDER_HUNG}}},
		 "8 9 3 4 5 1 2",
		 7,
		 "full"},
		{{.kind = INTENT_LABEL, .label.text = "n/c"}, "", 0, "n/c"},
		{{.kind = INTENT_RETENTION, .retention.digest = 4}, "", 4},
		{{.kind = INTENT_MAINTENANCE, .since = 9}, "", 9},
		{{.kind = INTENT_DOWN, .down.since = 9}, "", 9},
		{{.kind = INTENT_DOWN, .down = {.since = 9, .seen_ms = 1500}}, "1500", 9},
		{{.kind = INTENT_STALL, .stall = {2, "x"}}, "", 2, "x"},
		{{.kind = INTENT_OUT, .since = 9}, "", 9},
		{{.kind = INTENT_UNKNOWN, .unknown.shards = 8}, "", 8},
		{{.kind = INTENT_PAUSE, .since = 9}, "", 9},
		{{.kind = INTENT_BACKUP, .since = 9}, "", 9},
	};

	for (size_t k = 0; k < sizeof(all) / sizeof(*all); k++) {
		struct meta_intent back = meta_intent_make(all[k].intent.kind, NULL, NULL);
		json_auto_t *wanted =
			json_pack("{s:s, s:s, s:i, s:s*}", "name", "", "target", all[k].target,
				  "number", all[k].number, "text", all[k].text);
		char *text = meta_intent_encode(&all[k].intent);
		json_auto_t *stored = json_loads(text, 0, NULL);

		assert_true(json_equal(stored, wanted));
		assert_true(meta_intent_decode(text, &back));
		assert_memory_equal(&back, &all[k].intent, sizeof(back));
		free(text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lock_excludes_others_and_ends_with_its_holder),
		cmocka_unit_test(an_intent_replaces_only_that_of_its_kind_and_uuid),
		cmocka_unit_test(intents_are_stored_as_released),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
