/* SPDX-License-Identifier: BSD-2-Clause */
/* Which files are formatted, and what a refusal or a failure leaves behind. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "ops/host/prewrite.h"
#include "ops/setup/format.h"
#include "ops/setup/offline.h"

#define MOCK(type, name, ...)                                                                      \
	__typeof__(name) __wrap_##name, __real_##name;                                             \
	type __wrap_##name(__VA_ARGS__)

#define SIZE	    (64 << 20)
#define DATA	    "precious"
#define FORMAT(...) format_store(&cluster, &(struct store_request){__VA_ARGS__}, &made)

static char dir[32], output[CLUSTER_WHY_MAX];
static struct xbd_conf conf;
static struct cluster cluster;
static struct formatted made;

static struct mock {
	int fallocate_errno;
	unsigned stores_until_enomem; /* 1 = the next one; 0 = never */
	bool lacks_uuid, lacks_seed, copies_on_write;
	bool swaps_disk; /* "b" takes the name of the disk once that is locked */
	unsigned prewrites;
} mock;

MOCK(int, fallocate64, int fd, int mode, off64_t offset, off64_t len)
{
	errno = mock.fallocate_errno;
	return errno ? -1 : __real_fallocate64(fd, mode, offset, len);
}

MOCK(int, io_disk_open, struct io_disk **out, struct loop *l, const char *path, const char **why)
{
	int err = __real_io_disk_open(out, l, path, why);

	if (mock.swaps_disk)
		assert_int_equal(rename("b", path), 0);
	return err;
}

MOCK(struct store *, store_new, struct disk *disk)
{
	return mock.stores_until_enomem && !--mock.stores_until_enomem ? NULL
								       : __real_store_new(disk);
}

MOCK(int, xbd_uuid_random, struct xbd_uuid *u)
{
	return mock.lacks_uuid ? -ENOSYS : __real_xbd_uuid_random(u);
}

MOCK(int, xbd_random, void *buf, uint32_t len)
{
	return mock.lacks_seed ? -ENOSYS : __real_xbd_random(buf, len);
}

MOCK(bool, prewrite_helps, const char *path)
{
	return !mock.copies_on_write;
}

MOCK(int, prewrite_file, const char *path)
{
	mock.prewrites++;
	return 0;
}

static void make_file(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(ftruncate(fd, SIZE), 0);
	close(fd);
}

static void assert_has_data(const char *path)
{
	char text[sizeof(DATA)] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	assert_int_equal(read(fd, text, strlen(DATA)), strlen(DATA));
	assert_string_equal(text, DATA);
	close(fd);
}

static void assert_has_store(const char *path)
{
	struct offline o;
	const char *why;

	assert_int_equal(offline_open(&o, path, true, &why), 0);
	offline_free(&o);
}

static void assert_fails(int err, const char *why)
{
	assert_int_not_equal(err, 0);
	if (!strstr(cluster.why, why))
		fail_msg("wanted \"%s\": %s", why, cluster.why);
}

static void assert_missing(const char *path)
{
	assert_int_equal(access(path, F_OK), -1);
}

static void tell(void *ctx, const char *line)
{
	snprintf(output, sizeof(output), "%s", line);
}

static void only_force_overwrites_data(void **state)
{
	make_file("a", DATA);
	assert_fails(FORMAT("a"), "already contains data");
	assert_fails(FORMAT("a", SIZE), "--size applies only to new files");
	assert_fails(FORMAT("a", SIZE, .force = true), "--size applies only to new files");
	assert_fails(FORMAT("a", .journal_bytes = SIZE, .force = true), "use at least 256M");
	assert_has_data("a");
	assert_int_equal(FORMAT("a", .force = true), 0);
	assert_has_store("a");
}

static void force_spares_a_disk_that_has_taken_the_name(void **state)
{
	make_file("a", DATA);
	make_file("b", DATA);
	mock.swaps_disk = true;
	assert_fails(FORMAT("a", .force = true), "cannot erase the signatures");
	assert_has_data("a");
}

static void force_spares_the_disk_of_a_running_guest(void **state)
{
	struct flock lock = {.l_type = F_RDLCK, .l_start = 100, .l_len = 1};
	int guest;

	make_file("a", DATA);
	guest = open("a", O_RDONLY | O_CLOEXEC);
	assert_int_equal(fcntl(guest, F_OFD_SETLK, &lock), 0);
	assert_int_equal(FORMAT("a", .force = true), -XBD_EINUSE);
	assert_has_data("a");
	close(guest);
}

/* format_check() creates nothing, even if it is faulty. */
static void a_mistyped_device_does_not_become_a_file(void **state)
{
	struct store_request r = {"/dev/xbd-no-such-disk", SIZE};

	assert_fails(format_check(&cluster, &r), "no such device");
	assert_int_equal(symlink("/dev", "a"), 0);
	r.path = "a/xbd-no-such-disk";
	assert_fails(format_check(&cluster, &r), "no such device");
	r.path = "/dev/shm/xbd-no-such-disk";
	assert_int_equal(format_check(&cluster, &r), 0);
}

static void an_invalid_size_is_a_usage_error(void **state)
{
	assert_int_equal(FORMAT("a", SIZE + 512), -ERR_USAGE);
	assert_int_equal(FORMAT("a", 1ull << 63), -ERR_USAGE);
	assert_missing("a");
}

static void a_file_system_without_fallocate_can_hold_a_store(void **state)
{
	mock.fallocate_errno = EOPNOTSUPP;
	assert_int_equal(FORMAT("a", SIZE), 0);
	assert_int_equal(made.size, SIZE);
	assert_has_store("a");
}

static void a_file_that_a_killed_command_has_left_is_completed(void **state)
{
	make_file("a", "");
	assert_int_equal(truncate("a", SIZE / 2), 0);
	assert_int_equal(FORMAT("a", SIZE), 0);
	assert_int_equal(made.size, SIZE);
	assert_has_store("a");
}

static void a_failure_removes_only_a_new_file(void **state)
{
	make_file("b", "");
	mock.fallocate_errno = ENOSPC;
	assert_fails(FORMAT("a", SIZE), strerror(ENOSPC));
	assert_missing("a");
	assert_fails(FORMAT("b", SIZE), strerror(ENOSPC));
	assert_int_equal(access("b", F_OK), 0);
	mock = (struct mock){.stores_until_enomem = 1};
	assert_fails(FORMAT("a", SIZE), "cannot format");
	assert_missing("a");
}

/* With a fixed UUID, stores would pass for each other; with a fixed seed, old blocks for new. */
static void no_store_is_made_without_random_numbers(void **state)
{
	mock = (struct mock){.lacks_uuid = true};
	assert_fails(FORMAT("a", SIZE), "random numbers");
	mock = (struct mock){.lacks_seed = true};
	assert_fails(FORMAT("a", SIZE), "random numbers");
	assert_missing("a");
}

/* A sparse file that the user has made stays sparse. */
static void only_new_files_are_prewritten_and_only_where_it_helps(void **state)
{
	make_file("a", "");
	assert_int_equal(FORMAT("a"), 0);
	mock.copies_on_write = true;
	assert_int_equal(FORMAT("b", SIZE), 0);
	assert_int_equal(mock.prewrites, 0);
	mock.copies_on_write = false;
	assert_int_equal(FORMAT("c", SIZE), 0);
	assert_int_equal(mock.prewrites, 1);
}

static void the_memory_of_a_daemon_is_reported_if_it_is_known(void **state)
{
	const struct setup u = {.tell = tell};

	assert_int_equal(FORMAT("a", SIZE), 0);
	format_describe(&u, "a", &made);
	assert_non_null(strstr(output, "daemon memory"));
	mock.stores_until_enomem = 2;
	assert_int_equal(FORMAT("b", SIZE), 0);
	format_describe(&u, "b", &made);
	assert_non_null(strstr(output, "formatted"));
	assert_has_store("b");
}

static void a_store_that_lacks_memory_fails_to_open(void **state)
{
	struct offline o;
	const char *why;

	assert_int_equal(FORMAT("a", SIZE), 0);
	mock.stores_until_enomem = 1;
	assert_int_equal(offline_open(&o, "a", true, &why), -ENOMEM);
	offline_free(&o);
}

/* Of two witnesses that start at once, the first may have voted already. */
static void a_new_witness_file_replaces_no_other(void **state)
{
	make_file("a", DATA);
	assert_int_equal(format_new_file(&cluster, "a", SIZE, 16), 0);
	assert_has_data("a");
	assert_int_equal(format_new_file(&cluster, "b", SIZE, 16), 0);
	assert_has_store("b");
}

static int enter_dir(void **state)
{
	conf_defaults(&conf);
	cluster = (struct cluster){.conf = &conf};
	mock = (struct mock){0};
	snprintf(dir, sizeof(dir), "/tmp/xbd-format-XXXXXX");
	return !mkdtemp(dir) || chdir(dir);
}

/* Fails if a temporary file is left. */
static int remove_dir(void **state)
{
	unlink("a");
	unlink("b");
	unlink("c");
	return chdir("/") || rmdir(dir);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, enter_dir, remove_dir)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_force_overwrites_data),
		TEST(force_spares_a_disk_that_has_taken_the_name),
		TEST(force_spares_the_disk_of_a_running_guest),
		TEST(a_mistyped_device_does_not_become_a_file),
		TEST(an_invalid_size_is_a_usage_error),
		TEST(a_file_system_without_fallocate_can_hold_a_store),
		TEST(a_file_that_a_killed_command_has_left_is_completed),
		TEST(a_failure_removes_only_a_new_file),
		TEST(no_store_is_made_without_random_numbers),
		TEST(only_new_files_are_prewritten_and_only_where_it_helps),
		TEST(the_memory_of_a_daemon_is_reported_if_it_is_known),
		TEST(a_store_that_lacks_memory_fails_to_open),
		TEST(a_new_witness_file_replaces_no_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
