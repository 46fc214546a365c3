/* SPDX-License-Identifier: BSD-2-Clause */
/* Records move between places, and into a backup and back. */
#include <ftw.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "control/meta/clients.h"
#include "control/meta/copy.h"
#include "control/meta/private.h"
#include "control/meta/snapshot.h"

static char top[32], a[64], b[64], file[64], why[META_WHY_MAX];
static struct meta_count count;

static struct meta *open_at(const char *location, bool this_place)
{
	const struct meta_options o = {.create = true, .this_place = this_place};
	struct meta *m = NULL;

	assert_int_equal(meta_open_with(&m, location, &o, why, sizeof(why)), 0);
	return m;
}

static int put_node(struct meta *m, const char *name)
{
	struct meta_node n = {.addr = "10.0.0.1:7117"};

	snprintf(n.name, sizeof(n.name), "%s", name);
	return meta_node_put(m, &n);
}

static int add_node(const char *location, const char *name)
{
	struct meta *m = open_at(location, false);
	int err = put_node(m, name);

	meta_close(m);
	return err;
}

static size_t count_nodes(const char *location, bool this_place)
{
	struct meta *m = open_at(location, this_place);

	assert_int_equal(meta_count_records(m, &count), 0);
	meta_close(m);
	return count.nodes;
}

static int copy(const char *from, const char *to, bool keep)
{
	return meta_copy(from, to, NULL, keep, &count, why, sizeof(why));
}

/* As a copy that was interrupted has left it. */
static void set_forward(const char *location, const char *to, bool done)
{
	struct meta *m = open_at(location, true);
	struct meta_forward f;

	assert_int_equal(meta_forward_get(m, &f), 0);
	snprintf(f.to, sizeof(f.to), "%s", to);
	f.done = done;
	assert_int_equal(meta_put(m, META_KEY_MOVED, meta_forward_encode(&f), &f.version), 0);
	meta_close(m);
}

static int setup(void **state)
{
	struct meta *m;
	uint32_t id;

	snprintf(top, sizeof(top), "/tmp/xbd-copy-XXXXXX");
	assert_non_null(mkdtemp(top));
	snprintf(a, sizeof(a), "%s/a", top);
	snprintf(b, sizeof(b), "%s/b", top);
	snprintf(file, sizeof(file), "%s/backup", top);
	m = open_at(a, false);
	assert_int_equal(meta_shard_ids(m, 1, &id), 0);
	assert_int_equal(put_node(m, "n1"), 0);
	meta_close(m);
	return 0;
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
	return remove(path);
}

static int teardown(void **state)
{
	return nftw(top, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void who_has_the_old_place_open_cannot_change_it_and_is_led_on(void **state)
{
	struct meta *m = open_at(a, false);

	assert_int_equal(copy(a, b, false), 0);
	assert_int_equal(put_node(m, "n2"), -EROFS);
	assert_int_equal(meta_watch(m, 0), 1);
	assert_int_equal(put_node(m, "n2"), 0);
	assert_int_equal(add_node(a, "n3"), 0);
	assert_int_equal(count_nodes(b, true), 3);
	assert_int_equal(count_nodes(a, true), 1);
	assert_int_equal(copy(a, b, false), 0); /* again: nothing is overwritten */
	assert_int_equal(count.nodes, 3);
	assert_int_equal(copy(b, a, false), 0);
	assert_int_equal(add_node(b, "n4"), 0);
	assert_int_equal(count_nodes(a, true), 4);
	meta_close(m);
}

static void a_copy_that_is_kept_goes_its_own_way(void **state)
{
	assert_int_equal(copy(a, b, true), 0);
	assert_int_equal(add_node(b, "n2"), 0);
	assert_int_equal(count_nodes(a, false), 1);
	assert_int_equal(copy(a, b, false), -XBD_EEXISTS);
	assert_int_equal(count_nodes(b, false), 2);
	assert_int_equal(add_node(a, "n3"), 0);
}

static void a_place_is_not_moved_to_itself(void **state)
{
	char same[80];

	snprintf(same, sizeof(same), "file:%s/", a);
	assert_int_equal(copy(a, same, false), -EINVAL);
	assert_int_equal(add_node(a, "n2"), 0);
}

static void a_move_that_was_interrupted_while_filling_is_finished(void **state)
{
	set_forward(b, a, true);
	set_forward(a, b, false);
	assert_int_equal(add_node(a, "n2"), -EROFS);
	assert_int_equal(add_node(b, "n2"), -EROFS);
	assert_int_equal(count_nodes(b, false), 1);
	assert_int_equal(copy(a, b, false), 0);
	assert_int_equal(add_node(a, "n2"), 0);
	assert_int_equal(count_nodes(b, true), 2);
}

static void one_that_was_interrupted_later_keeps_what_has_changed_since(void **state)
{
	assert_int_equal(copy(a, b, false), 0);
	set_forward(a, b, false);
	assert_int_equal(add_node(b, "n2"), 0);
	assert_int_equal(copy(a, b, false), 0);
	assert_int_equal(count_nodes(a, false), 2);
}

static const char *unreadable; /* the cluster record of this location fails to be read once */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_meta_cluster_get(struct meta *m, struct meta_cluster *c);
int __wrap_meta_cluster_get(struct meta *m, struct meta_cluster *c);

int __wrap_meta_cluster_get(struct meta *m, struct meta_cluster *c)
{
	if (!unreadable || strcmp(m->place, unreadable))
		return __real_meta_cluster_get(m, c);
	unreadable = NULL;
	return -EIO;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void a_read_error_does_not_refill_a_target_that_is_in_use(void **state)
{
	struct meta_node n;
	struct meta *m;

	assert_int_equal(copy(a, b, false), 0);
	set_forward(a, b, false);
	m = open_at(b, false);
	assert_int_equal(meta_node_get(m, "n1", &n), 0);
	assert_int_equal(meta_node_delete(m, "n1", n.version), 0);
	meta_close(m);
	unreadable = b;
	assert_int_equal(copy(a, b, false), -EIO);
	assert_int_equal(copy(a, b, false), 0);
	assert_int_equal(count_nodes(a, false), 0);
}

static void save_backup(void)
{
	struct meta *m = open_at(a, false), *snapshot;

	assert_int_equal(meta_snapshot_take(m, NULL, &snapshot), 0);
	assert_int_equal(meta_snapshot_save(snapshot, file, why, sizeof(why)), 0);
	assert_int_equal(meta_snapshot_save(snapshot, a, why, sizeof(why)), -EEXIST);
	meta_close(snapshot);
	meta_close(m);
}

static mode_t mode_of(const char *path)
{
	struct stat st;

	assert_int_equal(lstat(path, &st), 0);
	return st.st_mode;
}

static void a_new_backup_is_private_and_a_replaced_one_keeps_its_mode(void **state)
{
	save_backup();
	assert_int_equal(mode_of(file), S_IFREG | 0600);
	assert_false(chmod(file, 0640) || add_node(a, "n2"));
	save_backup();
	assert_int_equal(mode_of(file), S_IFREG | 0640);
}

static void a_backup_with_secrets_is_always_private(void **state)
{
	struct meta *m = open_at(a, false);

	save_backup();
	assert_int_equal(meta_put(m, META_KEY_CLIENTS, strdup("{}"), &(uint64_t){0}), 0);
	meta_close(m);
	for (int i = 0; i < 2; i++) { /* the second one has the same content */
		assert_int_equal(chmod(file, 0644), 0);
		save_backup();
		assert_int_equal(mode_of(file), S_IFREG | 0600);
	}
}

static void a_cached_copy_is_no_link_or_fifo_and_is_not_public(void **state)
{
	struct meta *m = open_at(a, false), *snapshot, *loaded;
	struct xbd_conf conf;
	char pattern[64];
	glob_t found;

	conf_defaults(&conf);
	snprintf(conf.etcd.copy_dir, sizeof(conf.etcd.copy_dir), "%s", top);
	snprintf(pattern, sizeof(pattern), "%s/v.*.records", top);
	assert_int_equal(meta_snapshot_take(m, NULL, &snapshot), 0);
	assert_int_equal(meta_last_copy_save(snapshot, &conf, "v", NULL, 0), 0);
	assert_int_equal(glob(pattern, 0, NULL, &found), 0);
	assert_false(rename(*found.gl_pathv, file) || symlink(file, *found.gl_pathv));
	assert_true(meta_last_copy_load(&loaded, &conf, "v") < 0);
	assert_false(unlink(*found.gl_pathv) || mkfifo(*found.gl_pathv, 0600));
	assert_true(meta_last_copy_load(&loaded, &conf, "v") < 0);
	assert_false(rename(file, *found.gl_pathv) || chmod(*found.gl_pathv, 0644));
	assert_int_equal(meta_last_copy_save(snapshot, &conf, "v", NULL, 0), 0);
	assert_int_equal(mode_of(*found.gl_pathv), S_IFREG | 0640);
	assert_int_equal(meta_last_copy_load(&loaded, &conf, "v"), 0);
	globfree(&found);
	meta_close(loaded);
	meta_close(snapshot);
	meta_close(m);
}

static void a_backup_replaces_other_records_only_when_told_to(void **state)
{
	struct meta *m = open_at(a, false), *snapshot;

	save_backup();
	assert_int_equal(put_node(m, "n2"), 0);
	assert_int_equal(meta_snapshot_load(&snapshot, file, why, sizeof(why)), 0);
	assert_int_equal(meta_restore(m, snapshot, false, why, sizeof(why)), -XBD_EEXISTS);
	assert_int_equal(count_nodes(a, false), 2);
	assert_int_equal(meta_restore(m, snapshot, true, why, sizeof(why)), 0);
	assert_int_equal(count_nodes(a, false), 1);
	meta_close(snapshot);
	meta_close(m);
}

static void a_backup_with_any_byte_changed_is_refused(void **state)
{
	struct meta *snapshot;
	FILE *f;

	save_backup();
	f = fopen(file, "r+e");
	assert_non_null(f);
	for (int at = 0, byte; !fseek(f, at, SEEK_SET) && (byte = fgetc(f)) != EOF; at++) {
		assert_int_equal(pwrite(fileno(f), &(char){(char)(byte ^ 1)}, 1, at), 1);
		assert_int_not_equal(meta_snapshot_load(&snapshot, file, why, sizeof(why)), 0);
		assert_int_equal(pwrite(fileno(f), &(char){(char)byte}, 1, at), 1);
	}
	fclose(f);
	assert_int_equal(meta_snapshot_load(&snapshot, file, why, sizeof(why)), 0);
	meta_close(snapshot);
}

static size_t allocated;

static void *count_allocation(size_t size)
{
	allocated += size;
	return malloc(size);
}

/* Returns the bytes that jansson has allocated for a file of 16 MB. */
static size_t refuse_as_backup(const char *start, const char *repeated)
{
	FILE *f = fopen(file, "we");
	struct meta *snapshot;

	assert_non_null(f);
	fputs(start, f);
	for (size_t len = 0; len < 16000000; len += strlen(repeated))
		fputs(repeated, f);
	assert_int_equal(fclose(f), 0);
	allocated = 0;
	json_set_alloc_funcs(count_allocation, free);
	assert_int_equal(meta_snapshot_load(&snapshot, file, why, sizeof(why)), -XBD_EFORMAT);
	json_set_alloc_funcs(malloc, free);
	return allocated;
}

static void other_json_is_refused_before_it_takes_memory(void **state)
{
	assert_in_range(refuse_as_backup("[", "{\"a\": []}, "), 1, 8 << 20);
	assert_in_range(refuse_as_backup("[\"", "abcdefghijklmnop"), 1, 8 << 20);
	assert_in_range(refuse_as_backup("{\"xbd-records\": 1, \"a\": [", "{},{},{},{},"), 1,
			16 << 20);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(who_has_the_old_place_open_cannot_change_it_and_is_led_on),
		TEST(a_copy_that_is_kept_goes_its_own_way),
		TEST(a_place_is_not_moved_to_itself),
		TEST(a_move_that_was_interrupted_while_filling_is_finished),
		TEST(one_that_was_interrupted_later_keeps_what_has_changed_since),
		TEST(a_read_error_does_not_refill_a_target_that_is_in_use),
		TEST(a_new_backup_is_private_and_a_replaced_one_keeps_its_mode),
		TEST(a_backup_with_secrets_is_always_private),
		TEST(a_cached_copy_is_no_link_or_fifo_and_is_not_public),
		TEST(a_backup_replaces_other_records_only_when_told_to),
		TEST(a_backup_with_any_byte_changed_is_refused),
		TEST(other_json_is_refused_before_it_takes_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
