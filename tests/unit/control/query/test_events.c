/* SPDX-License-Identifier: BSD-2-Clause */
/* The ring of events, in a metadata directory. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/commit/events.h"

static struct xbd_conf conf;
static struct cluster cl = {.conf = &conf};

/* Replaces libc's. */
int fsync(int fd)
{
	return 0;
}

static int setup(void **state)
{
	conf_defaults(&conf);
	snprintf(conf.meta, sizeof(conf.meta), "/tmp/xbd-test-events-XXXXXX");
	return !mkdtemp(conf.meta) || cluster_open(&cl, true);
}

static int remove_file(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int teardown(void **state)
{
	cluster_close(&cl);
	return nftw(conf.meta, remove_file, 4, FTW_DEPTH | FTW_PHYS);
}

static void append(const char *state)
{
	json_auto_t *event = event_make(&conf, "health", "a\nb\xff\xc3\xa9");

	json_object_set_new(event, "state", json_string(state));
	assert_int_equal(event_append(&cl, event), 0);
}

static void expect_events(unsigned limit, json_int_t first, json_int_t last)
{
	json_auto_t *all = NULL;

	assert_int_equal(meta_events_load(cl.meta, limit, &all), 0);
	assert_int_equal(json_array_size(all), last - first + 1);
	for (json_int_t i = 0; i <= last - first; i++) {
		const json_t *event = json_array_get(all, (size_t)i);

		assert_int_equal(json_integer_value(json_object_get(event, "number")), first + i);
		assert_string_equal(json_string_value(json_object_get(event, "text")), "a?b???");
	}
}

static void only_the_last_thousand_stay(void **state)
{
	for (unsigned i = 0; i < 1010; i++)
		append(NULL);
	expect_events(5000, 11, 1010);
	expect_events(20, 991, 1010);
}

static void a_state_is_listed_when_it_changes(void **state)
{
	append("healthy");
	append("down");
	append(NULL);
	append("down");
	append("healthy");
	expect_events(10, 1, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_the_last_thousand_stay, setup, teardown),
		cmocka_unit_test_setup_teardown(a_state_is_listed_when_it_changes, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
