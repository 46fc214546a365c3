/* SPDX-License-Identifier: BSD-2-Clause */
/* The automatic size of the table cache, on machines that a directory describes. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sys/config/memory.h"
#include "sys/config/paths.h"

#define MIB (1ull << 20)
#define GIB (1ull << 30)

static char root[64];
static struct xbd_conf conf;

static void put(const char *name, const char *text)
{
	char path[CONF_PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", root, name);
	assert_int_equal(path_make_dir_of(path), 0);
	f = fopen(path, "we");
	assert_non_null(f);
	fputs(text, f);
	fclose(f);
}

static int setup(void **state)
{
	snprintf(root, sizeof(root), "/tmp/xbd-memory-XXXXXX");
	assert_non_null(mkdtemp(root));
	conf_defaults(&conf);
	snprintf(conf.node.name, sizeof(conf.node.name), "a");
	snprintf(conf.run_dir, sizeof(conf.run_dir), "%s/run", root);
	snprintf(conf.etcd.source, sizeof(conf.etcd.source), "%s/etc/xbd.conf", root);
	put("proc/meminfo", "MemTotal:       268435456 kB\nMemFree: 5 kB\n");
	return 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	return remove(path);
}

static int teardown(void **state)
{
	return nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void the_stores_of_a_machine_share_a_sixteenth(void **state)
{
	put("run/node-a.sock", "");
	put("run/export-vol0.sock", "");
	put("etc/node/a.conf", "");
	assert_int_equal(conf_table_cache(&conf, root), 16 * GIB);
	put("etc/node/b.conf", "");
	assert_int_equal(conf_table_cache(&conf, root), 8 * GIB);
	put("run/node-b.sock", "");
	put("run/node-c.sock", "");
	put("run/node-d.sock", "");
	assert_int_equal(conf_table_cache(&conf, root), 4 * GIB);
}

static void the_lowest_limit_of_any_cgroup_counts(void **state)
{
	put("proc/self/cgroup", "4:memory:/docker/1\n0::/system.slice/xbdd@a.service\n");
	put("sys/fs/cgroup/system.slice/xbdd@a.service/memory.max", "max\n");
	assert_int_equal(conf_table_cache(&conf, root), 16 * GIB);
	put("sys/fs/cgroup/memory.max", "137438953472\n"); /* of a container */
	assert_int_equal(conf_table_cache(&conf, root), 8 * GIB);
	put("sys/fs/cgroup/system.slice/memory.max", "68719476736\n");
	assert_int_equal(conf_table_cache(&conf, root), 4 * GIB);
	put("sys/fs/cgroup/system.slice/xbdd@a.service/memory.high", "34359738368\n");
	assert_int_equal(conf_table_cache(&conf, root), 2 * GIB);
	put("sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes", "17179869184\n");
	assert_int_equal(conf_table_cache(&conf, root), 1 * GIB);
}

static void little_or_unknown_memory_gives_the_minimum(void **state)
{
	put("proc/meminfo", "MemTotal: 1048576 kB\n");
	assert_int_equal(conf_table_cache(&conf, root), 256 * MIB);
	assert_int_equal(conf_table_cache(&conf, "/nonexistent"), 256 * MIB);
}

static void an_explicit_size_is_used_as_it_is(void **state)
{
	assert_int_equal(conf_set(&conf, "node.table_cache", "1M", NULL, 0), 0);
	assert_int_equal(conf_table_cache(&conf, root), MIB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(the_stores_of_a_machine_share_a_sixteenth),
		T(the_lowest_limit_of_any_cgroup_counts),
		T(little_or_unknown_memory_gives_the_minimum),
		T(an_explicit_size_is_used_as_it_is),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
