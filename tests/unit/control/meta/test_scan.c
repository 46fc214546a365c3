/* SPDX-License-Identifier: BSD-2-Clause */
/* Lists beside a writer: in a directory, and against scripted replies of etcd. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/crc32c.h"
#include "control/meta/etcd_record.h"
#include "control/meta/file.h"
#include "control/meta/private.h"
#include "key_version.h"

#define TEMPLATE "/tmp/xbd-test-scan-XXXXXX"

static char dir[sizeof(TEMPLATE)], listed[64];
static struct meta *reader, *writer;
static void (*before_read)(void);

static int add_key(void *arg, const char *key, const char *text, uint64_t version)
{
	snprintf(listed + strlen(listed), sizeof(listed) - strlen(listed), "%s ", key);
	return 0;
}

static const char *list_volumes(struct meta *m)
{
	listed[0] = 0;
	assert_int_equal(meta_scan(m, "volume", add_key, NULL), 0);
	return listed;
}

/* --- a directory --- */

__typeof__(file_get) __wrap_file_get, __real_file_get;
int __wrap_file_get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
		    size_t why_size)
{
	if (before_read && ctx == reader->ctx)
		before_read();
	return __real_file_get(ctx, key, text, version, why, why_size);
}

static void put(const char *key)
{
	assert_int_equal(meta_put(writer, key, strdup("x"), &(uint64_t){key_version(writer, key)}),
			 0);
}

static int setup(void **state)
{
	const struct meta_options o = {.create = true};

	memcpy(dir, TEMPLATE, sizeof(dir));
	assert_non_null(mkdtemp(dir));
	assert_int_equal(meta_open_with(&reader, dir, &o, NULL, 0), 0);
	assert_int_equal(meta_open_with(&writer, dir, &o, NULL, 0), 0);
	put("volume/m");
	put("volume/z");
	return 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int teardown(void **state)
{
	before_read = NULL;
	meta_close(reader);
	meta_close(writer);
	return nftw(dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static int lock_as_writer(int operation)
{
	return flock(((struct file_meta *)writer->ctx)->dir, operation | LOCK_NB);
}

static void rename_once(void)
{
	before_read = NULL;
	put("volume/a");
	assert_int_equal(meta_delete(writer, "volume/z", key_version(writer, "volume/z")), 0);
}

static void a_directory_lists_a_record_that_is_renamed_meanwhile(void **state)
{
	before_read = rename_once;
	assert_string_equal(list_volumes(reader), "volume/a volume/m ");
}

static void write_unless_locked(void)
{
	if (!lock_as_writer(LOCK_EX))
		put("volume/m");
}

static void a_busy_writer_does_not_starve_a_list(void **state)
{
	before_read = write_unless_locked;
	assert_string_equal(list_volumes(reader), "volume/m volume/z ");
	assert_int_equal(lock_as_writer(LOCK_EX), 0);
}

static void a_list_has_no_half_of_a_commit(void **state)
{
	put("volume/a");
	assert_int_equal(lock_as_writer(LOCK_EX), 0);
	if (!fork()) { /* it shares the lock */
		usleep(20000);
		_exit(unlinkat(((struct file_meta *)writer->ctx)->dir, "volume/z", 0) ||
		      lock_as_writer(LOCK_UN));
	}
	assert_string_equal(list_volumes(reader), "volume/a volume/m ");
	assert_true(wait(NULL) > 0);
}

static void a_writer_that_hangs_stops_no_list(void **state)
{
	assert_int_equal(lock_as_writer(LOCK_EX), 0);
	assert_string_equal(list_volumes(reader), "volume/m volume/z ");
}

/* --- etcd, where volume z becomes a after the first request --- */

static uint64_t newest, compacted;

static json_t *pack_pair(const char *key)
{
	char value[HEADER_MAX + 1];
	int len = snprintf(value, sizeof(value), HEADER_FORMAT "x", (uint64_t)1, crc32c(0, "x", 1),
			   (size_t)1);

	return json_pack("{s:o, s:o}", "key", etcd_pack_bytes(key, strlen(key)), "value",
			 etcd_pack_bytes(value, (size_t)len));
}

__typeof__(etcd_client_call) __wrap_etcd_client_call;
int __wrap_etcd_client_call(struct etcd_client *c, struct etcd_call *call, char *why, size_t size)
{
	static const char *const keys[][2] = {{"/volume/m", "/volume/z"},
					      {"/volume/a", "/volume/m"}};
	json_auto_t *request = call->request;
	const uint64_t at = etcd_unpack_number(json_object_get(request, "revision")) ?: newest;
	json_t *pairs;
	size_t len, i = 0;
	char *first;

	if (at < newest && at <= compacted)
		return text_why(why, size, -EIO, "required revision has been compacted");
	first = etcd_unpack_bytes(json_object_get(request, "key"), &len);
	while (i < 2 && strcmp(keys[at - 1][i], first) <= 0)
		i++;
	free(first);
	pairs = i < 2 ? json_pack("[o]", pack_pair(keys[at - 1][i])) : json_array();
	call->answer = json_pack("{s:{s:o}, s:o, s:b}", "header", "revision",
				 etcd_pack_number(newest), "kvs", pairs, "more", !i);
	newest = 2;
	return 0;
}

static const char *list_etcd(uint64_t compacts)
{
	struct etcd e = {.prefix = "/"};

	newest = 1;
	compacted = compacts;
	return list_volumes(&(struct meta){.ops = &meta_backend_etcd, .ctx = &e});
}

static void later_pages_are_of_the_first_revision(void **state)
{
	assert_string_equal(list_etcd(0), "volume/m volume/z ");
}

static void a_list_begins_again_after_a_compaction(void **state)
{
	assert_string_equal(list_etcd(1), "volume/a volume/m ");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_directory_lists_a_record_that_is_renamed_meanwhile),
		TEST(a_busy_writer_does_not_starve_a_list),
		TEST(a_list_has_no_half_of_a_commit),
		TEST(a_writer_that_hangs_stops_no_list),
		cmocka_unit_test(later_pages_are_of_the_first_revision),
		cmocka_unit_test(a_list_begins_again_after_a_compaction),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
