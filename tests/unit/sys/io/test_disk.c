/* SPDX-License-Identifier: BSD-2-Clause */
/* The disk driver over files: transfers, alignment, flags, discards, and what it refuses. */
#include "disk_rig.h"
#include "sys/io/disk_impl.h"

static void data_written_is_read_back(void **state)
{
	uint8_t *w = buffer(1 << 20, 3), *r = buffer(1 << 20, 0);
	struct io_disk_info info;

	assert_int_equal(run(DISK_WRITE, 0, 4096, 1 << 20, w), 0);
	assert_int_equal(run(DISK_WRITE, DISK_FUA, 0, 4096, w), 0);
	assert_int_equal(run(DISK_FLUSH, 0, 0, 0, NULL), 0);
	assert_int_equal(run(DISK_READ, 0, 4096, 1 << 20, r), 0);
	assert_memory_equal(r, w, 1 << 20);
	io_disk_info(disk, &info);
	assert_int_equal(info.writes, 2);
	assert_int_equal(info.fua, 1);
	assert_int_equal(info.flushes, 1);
	assert_int_equal(info.read_bytes, 1 << 20);
	assert_int_equal(info.copied_ops, 0);
	assert_int_equal(info.errors, 0);
	free(w);
	free(r);
}

static void the_end_of_the_disk_can_be_used(void **state)
{
	struct disk *d = io_disk_get(disk);
	uint8_t *w = buffer(4096, 9), *r = buffer(4096, 1);

	assert_int_equal(d->size, SIZE);
	assert_int_equal(run(DISK_WRITE, 0, SIZE - 4096, 4096, w), 0);
	assert_int_equal(run(DISK_READ, 0, SIZE - 4096, 4096, r), 0);
	assert_memory_equal(r, w, 4096);
	free(w);
	free(r);
}

static void misaligned_buffers_are_copied_and_counted(void **state)
{
	uint8_t *w = buffer(3 << 20, 5), *r = buffer(3 << 20, 0);
	struct op ops[5];
	struct io_disk_info info;

	/* Larger than the bounce buffer, and several at once. */
	for (unsigned i = 0; i < 5; i++) {
		ops[i] = (struct op){.op = {.kind = DISK_WRITE,
					    .offset = i << 20,
					    .len = 512 << 10,
					    .buf = w + (i << 19) + 8 + i,
					    .done = on_done}};
		disk_submit(io_disk_get(disk), &ops[i].op);
	}
	for (unsigned i = 0; i < 5; i++)
		while (!ops[i].done)
			assert_int_equal(loop_turn(&loop, true), 0);
	for (unsigned i = 0; i < 5; i++) {
		assert_int_equal(ops[i].op.res, 0);
		assert_int_equal(run(DISK_READ, 0, i << 20, 512 << 10, r + 4), 0);
		assert_memory_equal(r + 4, w + (i << 19) + 8 + i, 512 << 10);
	}
	io_disk_info(disk, &info);
	assert_int_equal(info.copied_ops, info.mem_align > 8 ? 10 : info.copied_ops);
	if (info.mem_align == 1)
		assert_int_equal(info.copied_ops, 0);
	free(w);
	free(r);
}

static void registered_buffers_carry_transfers(void **state)
{
	uint8_t *a = buffer(1 << 20, 1), *b = buffer(1 << 20, 2), *c = buffer(4096, 3);
	struct iovec areas[2] = {{a, 1 << 20}, {b, 1 << 20}};
	struct io_disk_info info;

	if (io_uring_register_buffers(&loop.ring, areas, 2)) {
		free(a), free(b), free(c);
		print_message("memory cannot be registered here\n");
		skip();
	}
	assert_int_equal(io_uring_unregister_buffers(&loop.ring), 0);
	assert_int_equal(io_disk_register(disk, areas, 2), 0);
	assert_int_equal(run(DISK_WRITE, 0, 0, 4096, a + (1 << 20) - 4096), 0);
	assert_int_equal(run(DISK_READ, 0, 0, 4096, b + 4096), 0);
	assert_memory_equal(b + 4096, a + (1 << 20) - 4096, 4096);
	assert_int_equal(run(DISK_READ, 0, 0, 4096, c), 0);
	assert_memory_equal(c, b + 4096, 4096);
	io_disk_info(disk, &info);
	assert_true(info.fixed_buffers);
	assert_int_equal(info.fixed_ops, info.memory ? 0 : 2); /* no io_uring for memory */
	io_disk_close(disk);
	disk = NULL;
	free(a), free(b), free(c);
}

static void more_ops_than_slots_wait_their_turn(void **state)
{
	enum { N = 2000 };
	static struct op ops[N];
	uint8_t *w = buffer(4096, 4);
	struct io_disk_info info;
	unsigned done = 0;

	for (unsigned i = 0; i < N; i++) {
		ops[i] = (struct op){.op = {.kind = i % 10 ? DISK_WRITE : DISK_FLUSH,
					    .offset = i % 1024 * 4096,
					    .len = i % 10 ? 4096 : 0,
					    .buf = w,
					    .done = on_done}};
		disk_submit(io_disk_get(disk), &ops[i].op);
	}
	for (unsigned turn = 0; turn < 100000 && done < N; turn++) {
		assert_int_equal(loop_turn(&loop, true), 0);
		done = 0;
		for (unsigned i = 0; i < N; i++)
			done += ops[i].done;
	}
	for (unsigned i = 0; i < N; i++) {
		assert_int_equal(ops[i].done, 1);
		assert_int_equal(ops[i].op.res, 0);
	}
	io_disk_info(disk, &info);
	assert_int_equal(info.queued, info.memory ? 0 : N - IO_DISK_DEPTH);
	free(w);
}

static void a_discard_gives_space_back_and_reads_as_zeroes(void **state)
{
	uint8_t *w = buffer(1 << 20, 8), *r = buffer(1 << 20, 0), *zero;
	struct stat before, after;
	int fd = open(path, O_RDWR | O_CLOEXEC);
	int no_holes = fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096);

	close(fd);
	if (no_holes) {
		free(w), free(r);
		skip();
	}
	assert_true(io_disk_get(disk)->discard);
	zero = calloc(1, 1 << 20);
	assert_int_equal(run(DISK_WRITE, DISK_FUA, 1 << 20, 1 << 20, w), 0);
	assert_int_equal(stat(path, &before), 0);
	assert_int_equal(run(DISK_DISCARD, 0, 1 << 20, 1 << 20, NULL), 0);
	assert_int_equal(stat(path, &after), 0);
	assert_true(after.st_blocks < before.st_blocks);
	assert_int_equal(after.st_size, SIZE);
	assert_int_equal(run(DISK_READ, 0, 1 << 20, 1 << 20, r), 0);
	assert_memory_equal(r, zero, 1 << 20);
	free(w), free(r), free(zero);
}

static void a_device_gets_discards(void **state)
{
	uint8_t *w = buffer(4 << 20, 3);
	struct io_disk_info info;
	struct stat before, after;
	char name[32];

	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name))) {
		print_message("no loop device can be made\n");
		free(w);
		skip();
	}
	assert_true(io_disk_get(disk)->discard && io_disk_get(disk)->thin);
	assert_int_equal(run(DISK_WRITE, DISK_FUA, 0, 4 << 20, w), 0);
	stat(path, &before);
	assert_int_equal(run(DISK_DISCARD, 0, 0, 1 << 20, NULL), 0);
	assert_int_equal(run(DISK_DISCARD, 0, 1 << 20, 2 << 20, NULL), 0);
	stat(path, &after);
	assert_int_equal(before.st_blocks - after.st_blocks, (3 << 20) / 512);
	io_disk_info(disk, &info);
	assert_int_equal(info.discards, 2);
	assert_int_equal(info.discard_bytes, 3 << 20);
	free(w);
}

static void a_file_that_shrank_is_an_io_error(void **state)
{
	uint8_t *r = buffer(8192, 0);

	assert_false(io_disk_has_shrunk(disk));
	assert_int_equal(truncate(path, SIZE / 2), 0);
	assert_int_equal(run(DISK_READ, 0, SIZE - 8192, 8192, r), -EIO);
	assert_true(io_disk_has_shrunk(disk));
	/* Half of it is there. */
	assert_int_equal(run(DISK_READ, 0, SIZE / 2 - 4096, 8192, r), -EIO);
	assert_int_equal(run(DISK_READ, 0, SIZE / 2 - 4096, 4096, r), 0);
	free(r);
}

static void a_write_at_its_end_does_not_hide_that_a_file_shrank(void **state)
{
	uint8_t *w = buffer(4096, 1);
	struct stat s;

	assert_false(io_disk_has_shrunk(disk));
	assert_int_equal(truncate(path, 0), 0);
	assert_int_equal(run(DISK_WRITE, 0, SIZE - 4096, 4096, w), -ENODEV);
	assert_true(io_disk_has_shrunk(disk));
	assert_int_equal(stat(path, &s), 0);
	assert_int_equal(s.st_size, 0);
	free(w);
}

static void a_disk_that_is_open_is_in_use(void **state)
{
	struct io_disk *second = NULL;
	const char *why = NULL;

	assert_int_equal(io_disk_open(&second, &loop, path, &why), -XBD_EINUSE);
	assert_null(second);
	assert_non_null(strstr(why, "in use by test_io_disk (process "));
	assert_non_null(strstr(why, path));
	io_disk_close(disk);
	assert_int_equal(io_disk_open(&disk, &loop, path, &why), 0);
}

/* What udevd does with a disk that somebody has written to, on a machine that is slow. */
static int look_at(void *fd)
{
	const struct timespec a_while = {.tv_sec = 1, .tv_nsec = 200000000};

	thrd_sleep(&a_while, NULL);
	return close(*(int *)fd);
}

static void a_disk_that_is_looked_at_is_waited_for(void **state)
{
	const char *why = NULL;
	thrd_t thread;
	int fd;

	io_disk_close(disk);
	disk = NULL;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	assert_int_equal(flock(fd, LOCK_SH), 0);
	assert_int_equal(thrd_create(&thread, look_at, &fd), thrd_success);
	assert_int_equal(io_disk_open(&disk, &loop, path, &why), 0);
	thrd_join(thread, NULL);
}

static void expect_refusal(const char *name, int err, const char *text)
{
	struct io_disk *d = NULL;
	const char *why = NULL;

	assert_int_equal(io_disk_open(&d, &loop, name, &why), err);
	assert_null(d);
	assert_non_null(strstr(why, text));
}

static void what_is_no_disk_is_refused_with_a_reason(void **state)
{
	expect_refusal("/nonexistent/store", -ENOENT, "No such file");
	expect_refusal("/dev/null", -EINVAL, "neither a regular file nor a block device");
	expect_refusal("/", -EINVAL, "neither a regular file nor a block device");
	assert_int_equal(truncate(path, 100), 0);
	io_disk_close(disk);
	disk = NULL;
	expect_refusal(path, -XBD_ETOOSMALL, "is empty");
}

static void a_device_without_capacity_is_not_taken_for_a_file(void **state)
{
	char name[32];
	int held;

	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name)))
		skip();
	held = open(name, O_RDWR | O_CLOEXEC);
	io_disk_close(disk);
	disk = NULL;
	assert_int_equal(truncate(path, 0), 0);
	assert_int_equal(ioctl(held, LOOP_SET_CAPACITY), 0);
	expect_refusal(name, -XBD_ETOOSMALL, "nvme format");
	close(held);
}

static void only_plain_devices_are_read_without_waiting(void **state)
{
	static const char *const plain[] = {"nvme0n1p2", "sdab1", "vda", "loop7p1"};
	static const char *const others[] = {"md127p1", "dm-3", "nbd0", "zd16", "bcache0", "drbd1"};
	char name[32];

	for (size_t i = 0; i < sizeof(plain) / sizeof(*plain); i++)
		assert_true(disk_name_honors_nowait(plain[i]));
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		assert_false(disk_name_honors_nowait(others[i]));
	assert_false(io_disk_honors_nowait(disk));
	io_disk_close(disk);
	disk = NULL;
	if (!make_device(name, sizeof(name)))
		skip();
	assert_true(io_disk_honors_nowait(disk));
}

static void geometry_is_told(void **state)
{
	struct disk *d = io_disk_get(disk);
	struct io_disk_info info;

	io_disk_info(disk, &info);
	assert_true(d->block_size == 512 || d->block_size == 4096);
	assert_false(info.block_device);
	assert_int_equal(d->volatile_cache, strncmp(path, "/dev/shm", 8) != 0);
	print_message("%s: direct %d, block %u, memory %u, registered file %d, discard %d\n", dir,
		      info.direct, d->block_size, info.mem_align, info.fixed_file, d->discard);
}

/* The loop's clock stands still within a turn. */
static void operations_that_end_in_their_own_turn_have_a_latency(void **state)
{
	uint8_t *w = buffer(4096, 1);
	uint64_t ops[2], ns[2];

	io_disk_load(disk, &ops[0], &ns[0]);
	for (unsigned i = 0; i < 200; i++) {
		struct op o = {.op = {.kind = DISK_WRITE, .len = 4096, .buf = w, .done = on_done}};

		io_disk_get(disk)->submit(io_disk_get(disk), &o.op);
		while (!o.done && !io_disk_run(disk))
			assert_int_equal(loop_turn(&loop, true), 0);
	}
	io_disk_load(disk, &ops[1], &ns[1]);
	assert_int_equal(ops[1] - ops[0], 200);
	assert_true(ns[1] - ns[0] >= 200);
	free(w);
}

static int run_in(const char *where)
{
	const struct CMUnitTest tests[] = {
		T(data_written_is_read_back),
		T(the_end_of_the_disk_can_be_used),
		T(misaligned_buffers_are_copied_and_counted),
		T(registered_buffers_carry_transfers),
		T(more_ops_than_slots_wait_their_turn),
		T(a_discard_gives_space_back_and_reads_as_zeroes),
		T(a_device_gets_discards),
		T(a_file_that_shrank_is_an_io_error),
		T(a_write_at_its_end_does_not_hide_that_a_file_shrank),
		T(a_disk_that_is_open_is_in_use),
		T(a_disk_that_is_looked_at_is_waited_for),
		T(what_is_no_disk_is_refused_with_a_reason),
		T(a_device_without_capacity_is_not_taken_for_a_file),
		T(only_plain_devices_are_read_without_waiting),
		T(geometry_is_told),
		T(operations_that_end_in_their_own_turn_have_a_latency),
	};

	dir = where;
	return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
	const char *tmp = getenv("TMPDIR");
	int failed = run_in(tmp ? tmp : "/var/tmp");

	if (access("/dev/shm", W_OK) == 0)
		failed += run_in("/dev/shm");
	return failed != 0;
}
