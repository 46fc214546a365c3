/* SPDX-License-Identifier: BSD-2-Clause */
/* A lock holder on a metadata directory. */
#include <errno.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "control/meta/copy.h"
#include "control/meta/holder.h"
#include "control/meta/write.h"
#include "sys/io/clock.h"

#define TEMPLATE "/tmp/xbd-test-holder-XXXXXX"

static const struct lock_holder_options one = {.stem = {"a"}};
static char dir[sizeof(TEMPLATE)];
static struct xbd_conf conf;
static struct meta *observer;
static struct lock_keeper *keeper;

static int set_up(void **state)
{
	memcpy(dir, TEMPLATE, sizeof(dir));
	assert_non_null(mkdtemp(dir));
	conf_defaults(&conf);
	snprintf(conf.meta, sizeof(conf.meta), "%s/first", dir);
	keeper = lock_keeper_new(&conf, &(struct lock_keeper_options){.end_ms = 10000});
	return meta_open_with(&observer, conf.meta, &(struct meta_options){.create = true}, NULL,
			      0);
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *ftw)
{
	return remove(path);
}

static int tear_down(void **state)
{
	lock_keeper_free(keeper);
	meta_close(observer);
	return nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static bool are_locks(const char *expected)
{
	json_auto_t *locks = NULL, *wanted = json_loads(expected, 0, NULL);

	assert_int_equal(meta_list_locks(observer, &locks), 0);
	return json_equal(locks, wanted);
}

static void await_locks(const char *expected)
{
	for (int64_t end_ms = clock_now_ms() + 20000; !are_locks(expected); clock_sleep_ms(5))
		assert_true(clock_now_ms() < end_ms);
}

static void a_new_text_replaces_the_lock_and_an_empty_one_releases_it(void **state)
{
	struct lock_holder *h = lock_holder_new(keeper, &one);

	assert_int_equal(lock_holder_set(h, "x"), 0);
	await_locks("{\"a-1\": \"x\"}");
	assert_int_equal(lock_holder_set(h, "y"), 0);
	await_locks("{\"a-0\": \"y\"}");
	assert_int_equal(lock_holder_set(h, ""), 0);
	await_locks("{}");
	assert_int_equal(lock_holder_set(h, "y"), 0);
	await_locks("{\"a-1\": \"y\"}");
	lock_keeper_free(keeper);
	keeper = NULL;
	assert_true(are_locks("{}"));
	assert_int_equal(lock_holder_set(h, "z"), -ECANCELED);
	lock_holder_free(h);
}

static void all_locks_or_none_are_taken_and_a_failure_is_retried(void **state)
{
	const struct lock_holder_options two = {.stem = {"a", "b"}};
	struct lock_holder *h = lock_holder_new(keeper, &two);

	assert_int_equal(meta_lock(observer, "b-1", "former"), 0);
	assert_int_equal(lock_holder_set(h, "x"), 0);
	assert_int_equal(lock_holder_await(h, NULL, 0), -EBUSY);
	assert_true(are_locks("{\"b-1\": \"former\"}"));
	await_locks("{\"a-0\": \"x\", \"b-0\": \"x\", \"b-1\": \"former\"}");
	lock_holder_free(h);
}

static void the_lock_follows_moved_metadata(void **state)
{
	struct lock_holder *h = lock_holder_new(keeper, &one);
	char second[CONF_PATH_MAX], why[META_WHY_MAX];
	struct meta_cluster cluster = {.uuid = {{1}}, .next_shard = 1};
	struct meta_count count;

	assert_int_equal(meta_cluster_put(observer, &cluster), 0);
	assert_int_equal(lock_holder_set(h, "x"), 0);
	await_locks("{\"a-1\": \"x\"}");
	snprintf(second, sizeof(second), "%s/second", dir);
	assert_int_equal(meta_copy(conf.meta, second, &conf.etcd, false, &count, why, sizeof(why)),
			 0);
	meta_close(observer);
	assert_int_equal(meta_open_with(&observer, second, &(struct meta_options){0}, NULL, 0), 0);
	await_locks("{\"a-0\": \"x\"}");
	lock_holder_free(h);
}

static struct lock_holder *hold(const char *stem, int expected)
{
	struct lock_holder_options o = {0};
	struct lock_holder *h;

	snprintf(o.stem[0], sizeof(o.stem[0]), "%s", stem);
	h = lock_holder_new(keeper, &o);
	assert_int_equal(lock_holder_set(h, stem), 0);
	assert_int_equal(lock_holder_await(h, NULL, 0), expected);
	return h;
}

static void a_failure_or_release_leaves_the_locks_of_other_holders(void **state)
{
	struct lock_holder *a = hold("a", 0), *b = hold("b", 0);

	assert_int_equal(meta_lock(observer, "c-1", "former"), 0);
	lock_holder_free(hold("c", -EBUSY));
	lock_holder_free(hold("a", -EBUSY));
	meta_unlock(observer, "c-1");
	assert_true(are_locks("{\"a-1\": \"a\", \"b-1\": \"b\"}"));
	lock_holder_free(b);
	await_locks("{\"a-1\": \"a\"}");
	lock_holder_free(a);
	await_locks("{}");
}

static void a_holder_with_its_own_keeper_waits_for_the_release(void **state)
{
	struct lock_holder *h =
		lock_holder_new(keeper, &(struct lock_holder_options){{"a"}, .owns_keeper = true});

	keeper = NULL;
	assert_int_equal(lock_holder_set(h, "x"), 0);
	assert_int_equal(lock_holder_await(h, NULL, 0), 0);
	lock_holder_free(h);
	assert_true(are_locks("{}"));
}

static nlink_t count_threads(void)
{
	struct stat st;

	assert_int_equal(stat("/proc/self/task", &st), 0);
	return st.st_nlink;
}

static void many_holders_share_one_thread(void **state)
{
	struct lock_holder *h[200];
	json_auto_t *locks = NULL;
	nlink_t threads = 0;
	char stem[16];

	for (unsigned i = 0; i < 200; i++) {
		snprintf(stem, sizeof(stem), "v%u", i);
		h[i] = hold(stem, 0);
		threads = threads ?: count_threads();
	}
	assert_true(count_threads() <= threads);
	assert_int_equal(meta_list_locks(observer, &locks), 0);
	assert_int_equal(json_object_size(locks), 200);
	for (unsigned i = 0; i < 200; i++)
		lock_holder_free(h[i]);
	await_locks("{}");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_new_text_replaces_the_lock_and_an_empty_one_releases_it),
		TEST(all_locks_or_none_are_taken_and_a_failure_is_retried),
		TEST(the_lock_follows_moved_metadata),
		TEST(a_failure_or_release_leaves_the_locks_of_other_holders),
		TEST(a_holder_with_its_own_keeper_waits_for_the_release),
		TEST(many_holders_share_one_thread),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
