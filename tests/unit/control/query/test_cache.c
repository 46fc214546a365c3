/* SPDX-License-Identifier: BSD-2-Clause */
/* The cached copies forget deleted volumes, and outlive a loss of the metadata. */
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/meta/follow.h"
#include "control/meta/private.h"
#include "control/meta/snapshot.h"
#include "control/query/cache.h"
#include "control/query/revision.h"

#define BASE "00000000-0000-4000-8000-000000000009"

static char top[32];
static struct xbd_conf conf;
static struct cluster cl;
static struct revisions stores;

int __wrap_revisions_query(struct cluster *c, const struct nodes *nodes, struct revisions *r);
int __wrap_revisions_query(struct cluster *c, const struct nodes *nodes, struct revisions *r)
{
	*r = stores;
	return 0;
}

static const char *in_top(const char *file)
{
	static char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", top, file);
	return path;
}

static void touch(const char *file)
{
	assert_int_equal(close(creat(in_top(file), 0600)), 0);
}

static void cache(const char *volume)
{
	struct meta *copy;

	assert_int_equal(meta_snapshot_take(cl.meta, volume, &copy), 0);
	assert_int_equal(meta_last_copy_save(copy, &conf, volume, NULL, 0), 0);
	meta_close(copy);
}

static void create(const char *name, uint8_t id)
{
	struct meta_shard shard = {.id = id, .member = {{.node = "n", .store = {{99}}}}};
	struct meta_volume v = {.uuid = {{id}},
				.size = 1 << 20,
				.replicas = 1,
				.shard_blocks = 1 << 18,
				.nshards = 1,
				.shards = &shard};

	snprintf(v.name, sizeof(v.name), "%s", name);
	if (meta_volume_put(cl.meta, &v))
		fail_msg("%s", meta_why(cl.meta));
	cache(name);
}

static void erase(const char *name)
{
	AUTO(meta_volume) v = {0};

	assert_int_equal(meta_volume_get(cl.meta, name, &v), 0);
	assert_int_equal(meta_volume_delete(cl.meta, name, v.version), 0);
}

/* unread: a volume that the caller has not seen; may be NULL. */
static int update_without(const char *unread)
{
	json_auto_t *texts = NULL, *versions = NULL;
	struct meta *common;
	int err;

	assert_int_equal(meta_snapshot_begin(cl.meta, &common), 0);
	assert_int_equal(meta_list_texts(cl.meta, "volume", &texts, &versions), 0);
	json_object_del(texts, unread);
	err = cache_update(&cl, &(struct cache_records){common, texts});
	meta_close(common);
	return err;
}

static int update(void)
{
	return update_without(NULL);
}

static bool has_file(const char *label)
{
	struct meta *copy = NULL;
	int err = meta_last_copy_load_own(&copy, &conf, label);

	meta_close(copy);
	return !err;
}

/* label: NULL = the copy of all volumes. */
static bool is_cached(const char *label, const char *name)
{
	struct meta *copy = NULL;
	int err = meta_last_copy_load(&copy, &conf, label)
			  ?: meta_volume_version(copy, name, &(uint64_t){0});

	meta_close(copy);
	return !err;
}

static int age_file(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return utimensat(AT_FDCWD, path, (struct timespec[]){{1}, {1}}, 0);
}

static void a_deleted_volume_leaves_no_file(void **state)
{
	struct meta *copy;
	char path[PATH_MAX];

	touch("a.open");
	touch("b.open");
	meta_last_copy_path(&conf, BASE, path);
	assert_int_equal(meta_snapshot_take(cl.meta, NULL, &copy), 0);
	assert_int_equal(meta_snapshot_save(copy, path, NULL, 0), 0);
	meta_close(copy);
	assert_true(has_file(BASE));
	erase("a");
	assert_int_equal(update(), 0);
	assert_false(has_file("a") || has_file(BASE) || is_cached(NULL, "a"));
	assert_true(access(in_top("a.open"), F_OK) && !access(in_top("b.open"), F_OK));
	assert_true(has_file("b") && is_cached(BASE, "b"));
}

static void lost_metadata_removes_nothing(void **state)
{
	const struct revisions doubts[] = {{.nodes = 0},
					   {.nodes = 3, .replies = 1},
					   {.nodes = 3, .replies = 3, .lost.number = 7}};

	erase("a");
	for (unsigned i = 0; i < 3; i++) {
		stores = doubts[i];
		assert_int_equal(update(), -ERR_METADATA_OUTDATED);
		assert_true(has_file("a") && is_cached("a", "a") && is_cached(NULL, "a"));
	}
}

static void an_open_volume_keeps_its_copy_but_not_its_former_name(void **state)
{
	static const char *const signs[] = {"export-a.sock", "standby-a.sock", "a.open"};

	erase("a");
	create("new", 1);
	assert_int_equal(nftw(top, age_file, 4, FTW_PHYS), 0);
	for (unsigned i = 0; i < 3; i++) {
		touch(signs[i]);
		assert_int_equal(update(), 0);
		assert_true(has_file("a") && !is_cached("a", "a"));
		assert_int_equal(unlink(in_top(signs[i])), 0);
	}
	assert_int_equal(update(), 0);
	assert_false(has_file("a"));
}

static void a_volume_that_was_not_read_keeps_its_copy(void **state)
{
	create("c", 3);
	assert_int_equal(update_without("c"), 0);
	assert_true(has_file("c"));
}

static int set_up(void **state)
{
	snprintf(top, sizeof(top), "/tmp/xbd-cache-XXXXXX");
	assert_non_null(mkdtemp(top));
	conf_defaults(&conf);
	snprintf(conf.meta, sizeof(conf.meta), "%s/meta", top);
	snprintf(conf.run_dir, sizeof(conf.run_dir), "%s", top);
	snprintf(conf.etcd.copy_dir, sizeof(conf.etcd.copy_dir), "%s", top);
	cl = (struct cluster){.conf = &conf};
	stores = (struct revisions){.nodes = 3, .replies = 2};
	assert_int_equal(cluster_open(&cl, true), 0);
	create("a", 1);
	create("b", 2);
	return update();
}

static int remove_file(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int tear_down(void **state)
{
	cluster_close(&cl);
	return nftw(top, remove_file, 4, FTW_DEPTH | FTW_PHYS);
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, set_up, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_deleted_volume_leaves_no_file),
		TEST(lost_metadata_removes_nothing),
		TEST(an_open_volume_keeps_its_copy_but_not_its_former_name),
		TEST(a_volume_that_was_not_read_keeps_its_copy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
