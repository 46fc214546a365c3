/* SPDX-License-Identifier: BSD-2-Clause */
/* The disk driver on a device whose write cache is switched off and on. */
#include "disk_rig.h"
#include "sys/io/disk_impl.h"

static bool set_write_cache(const char *device, const char *mode)
{
	char attr[96];
	bool done;
	int fd;

	snprintf(attr, sizeof(attr), "/sys/block%s/queue/write_cache", strrchr(device, '/'));
	fd = open(attr, O_WRONLY | O_CLOEXEC);
	done = fd >= 0 && write(fd, mode, strlen(mode)) > 0;
	if (fd >= 0)
		close(fd);
	return done;
}

static void a_device_opened_without_a_write_cache_is_flushed(void **state)
{
	bool had_cache;
	char name[32];
	int held, err;

	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name)) || !set_write_cache(name, "write through")) {
		print_message("no loop device with a writable queue/write_cache\n");
		skip();
	}
	held = open(name, O_RDONLY | O_CLOEXEC);
	io_disk_close(disk);
	disk = NULL;
	err = io_disk_open(&disk, &loop, name, &(const char *){NULL});
	had_cache = !err && io_disk_has_write_cache(disk);
	/* Before any assertion: the setting outlives this use of the loop device. */
	assert_true(set_write_cache(name, "write back"));
	close(held);
	assert_int_equal(err, 0);
	assert_false(had_cache);
	assert_true(io_disk_has_write_cache(disk));
	assert_true(io_disk_get(disk)->volatile_cache);
}

static uint64_t count_device_flushes(const char *device)
{
	char attr[96], line[512] = "", *at = line;
	uint64_t field = 0;
	FILE *f;

	snprintf(attr, sizeof(attr), "/sys/block%s/stat", strrchr(device, '/'));
	f = fopen(attr, "re");
	if (f && fgets(line, sizeof(line), f))
		for (unsigned i = 0; i < 16; i++)
			field = strtoull(at, &at, 10);
	if (f)
		fclose(f);
	return field;
}

/* Writes and flushes once for each letter, and replaces it: s = the flush was skipped, f = the
 * device got one, b = both, - = neither. */
static void note_flushes(const char *device, char *result)
{
	uint8_t *w = buffer(4096, 1);

	for (; *result; result++) {
		uint64_t flushes = count_device_flushes(device);
		struct io_disk_info before, after;
		uint64_t ops[2], ns;

		io_disk_load(disk, &ops[0], &ns);
		io_disk_info(disk, &before);
		if (run(DISK_WRITE, 0, 0, 4096, w) || run(DISK_FLUSH, 0, 0, 0, NULL))
			break;
		io_disk_info(disk, &after);
		io_disk_load(disk, &ops[1], &ns);
		/* A skipped flush would lower the disk's mean latency. */
		if (ops[1] - ops[0] + after.skipped_flushes - before.skipped_flushes != 2)
			break;
		*result = "-sfb"[(after.skipped_flushes > before.skipped_flushes) +
				 2 * (count_device_flushes(device) > flushes)];
	}
	free(w);
}

static void flushes_are_skipped_only_while_there_is_no_cache(void **state)
{
	char name[32], opened[] = "??", enabled[] = "??", disabled[] = "??";
	int held, err;

	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name)) || !set_write_cache(name, "write through")) {
		print_message("no loop device with a writable queue/write_cache\n");
		skip();
	}
	held = open(name, O_RDONLY | O_CLOEXEC);
	io_disk_close(disk);
	disk = NULL;
	err = io_disk_open(&disk, &loop, name, &(const char *){NULL});
	if (!err)
		note_flushes(name, opened);
	/* Before any assertion: the setting outlives this use of the loop device. */
	assert_true(set_write_cache(name, "write back"));
	close(held);
	assert_int_equal(err, 0);
	assert_string_equal(opened, "ss");

	disk->cache.checked_at = loop_now(&loop);
	note_flushes(name, enabled);
	assert_string_equal(enabled, "ff");

	assert_true(set_write_cache(name, "write through"));
	disk->cache.checked_at = loop_now(&loop) - NS_S;
	note_flushes(name, disabled);
	assert_true(set_write_cache(name, "write back"));
	assert_string_equal(disabled, "ss");
}

static struct io_uring_sqe *last_request(void)
{
	return &loop.ring.sq.sqes[(loop.ring.sq.sqe_tail - 1) & loop.ring.sq.ring_mask];
}

/* A loop device turns FUA into a flush, so only the requests show the difference. */
static void expect_write_and_flush(void)
{
	struct op o = {.op = {.kind = DISK_WRITE,
			      .flags = DISK_FUA,
			      .len = 4096,
			      .buf = buffer(4096, 1),
			      .done = on_done}};

	disk_submit(io_disk_get(disk), &o.op);
	assert_int_equal(last_request()->opcode, IORING_OP_WRITE);
	assert_int_equal(last_request()->rw_flags, 0);
	while (!o.done)
		assert_int_equal(loop_turn(&loop, true), 0);
	assert_int_equal(last_request()->opcode, IORING_OP_FSYNC);
	assert_int_equal(o.op.res, 0);
	free(o.op.buf);
}

static void a_durable_write_is_followed_by_a_flush(void **state)
{
	char name[32];

	if (!disk->info.memory)
		expect_write_and_flush();
	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name)) || !set_write_cache(name, "write back"))
		skip();
	expect_write_and_flush();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_device_opened_without_a_write_cache_is_flushed),
		T(flushes_are_skipped_only_while_there_is_no_cache),
		T(a_durable_write_is_followed_by_a_flush),
	};

	dir = getenv("TMPDIR") ?: "/var/tmp";
	return cmocka_run_group_tests(tests, NULL, NULL);
}
