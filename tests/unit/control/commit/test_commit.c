/* SPDX-License-Identifier: BSD-2-Clause */
/* The conditions of commits, in a metadata directory without nodes. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/commit/commit.h"
#include "control/commit/events.h"
#include "control/meta/write.h"

static struct xbd_conf conf;
static struct cluster cl;
static int injected; /* the result of every transaction; 0 = the real one */
static unsigned transactions;

int __real_meta_txn_end(struct meta *m, int err);
int __wrap_meta_txn_end(struct meta *m, int err);
int __wrap_meta_txn_end(struct meta *m, int err)
{
	transactions++;
	return __real_meta_txn_end(m, err ?: injected);
}

/* Replaces libc's. */
int fsync(int fd)
{
	return 0;
}

static struct meta_volume create_volume(const char *name, uint8_t id)
{
	static struct meta_shard shard = {.id = 1, .member = {{.node = "n", .store = {{99}}}}};
	struct meta_volume v = {.uuid = {{id}},
				.size = 1 << 20,
				.replicas = 1,
				.shard_blocks = 1 << 18,
				.nshards = 1,
				.shards = &shard};
	struct commit c = {.cl = &cl};

	snprintf(v.name, sizeof(v.name), "%s", name);
	commit_put_volume(&c, &v);
	assert_int_equal(commit_apply(&c), 0);
	transactions = 0;
	return v;
}

static int put_volume(struct meta_volume *v)
{
	struct commit c = {.cl = &cl};

	commit_put_volume(&c, v);
	return commit_apply(&c);
}

static uint64_t read_generation(void)
{
	AUTO(meta_volume) v = {0};

	assert_int_equal(cluster_get_volume(&cl, "a", &v), 0);
	return v.gen;
}

static int setup(void **state)
{
	conf_defaults(&conf);
	cl = (struct cluster){.conf = &conf};
	injected = 0;
	snprintf(conf.meta, sizeof(conf.meta), "/tmp/xbd-test-commit-XXXXXX");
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

static void a_put_gives_the_version_that_the_next_one_needs(void **state)
{
	struct meta_volume v = create_volume("a", 1), stale = v;

	v.gen = 1;
	assert_int_equal(put_volume(&v), 0);
	assert_int_equal(put_volume(&stale), -XBD_ESTALE);
	assert_int_equal(read_generation(), 1);
}

static void a_pause_stops_only_the_records_and_permits_of_a_manager(void **state)
{
	struct meta_volume v = create_volume("a", 1);
	struct permit permit;

	assert_int_equal(intent_store(&cl, &(struct meta_intent){.kind = INTENT_PAUSE}), 0);
	assert_int_equal(put_volume(&v), 0);
	cl.is_manager = true;
	assert_int_equal(put_volume(&v), -ECANCELED);
	assert_string_equal(cl.why, "the manager is paused");
	assert_int_equal(commit_permit(&(struct commit){.cl = &cl}, &v.uuid, &permit), -ECANCELED);
	assert_int_equal(intent_store(&cl, &(struct meta_intent){.kind = INTENT_OUT}), 0);
}

static void a_generation_only_rises_and_only_that_of_its_volume(void **state)
{
	const struct meta_volume v = create_volume("a", 1);
	struct meta_volume predecessor = v;

	predecessor.uuid = (struct xbd_uuid){{2}};
	assert_int_equal(commit_generation(&cl, &v, 2), 0);
	transactions = 0;
	assert_int_equal(commit_generation(&cl, &v, 1), 0);
	assert_int_equal(commit_generation(&cl, &predecessor, 3), 0);
	assert_int_equal(transactions, 0);
	assert_int_equal(read_generation(), 2);
}

static void lost_disks_can_be_declared_while_the_metadata_cannot_be_written(void **state)
{
	const struct meta_volume v = create_volume("a", 1);

	for (const int *err = (int[]){META_EUNREACHABLE, -EACCES, -EROFS, 0}; *err; err++) {
		injected = *err;
		assert_int_equal(commit_generation(&cl, &v, 1), 0);
	}
	injected = -EIO;
	transactions = 0;
	assert_int_equal(commit_generation(&cl, &v, 1), -EIO);
	assert_int_equal(transactions, 1);
}

static void endless_conflicts_end_with_an_error(void **state)
{
	const struct meta_volume v = create_volume("a", 1);
	json_auto_t *event = event_make(&conf, "test", "text");

	injected = -XBD_ESTALE;
	assert_int_equal(commit_generation(&cl, &v, 1), -XBD_ESTALE);
	assert_int_equal(event_append(&cl, event), -XBD_ESTALE);
	assert_int_equal(transactions, 2 * CLUSTER_PUT_TRIES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_put_gives_the_version_that_the_next_one_needs),
		TEST(a_pause_stops_only_the_records_and_permits_of_a_manager),
		TEST(a_generation_only_rises_and_only_that_of_its_volume),
		TEST(lost_disks_can_be_declared_while_the_metadata_cannot_be_written),
		TEST(endless_conflicts_end_with_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
