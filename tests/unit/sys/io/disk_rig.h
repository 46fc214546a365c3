/* SPDX-License-Identifier: BSD-2-Clause */
/* The disk driver on a temporary file in `dir`, or on a loop device over it. */
#ifndef XBD_TEST_DISK_RIG_H
#define XBD_TEST_DISK_RIG_H

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <threads.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "sys/io/disk.h"

#define SIZE (8u << 20)

static struct loop loop;
static struct io_disk *disk;
static char path[256];
static const char *dir;

struct op {
	struct disk_op op;
	unsigned done;
};

static void on_done(struct disk_op *op)
{
	((struct op *)op)->done++;
}

static int make_file(off_t size)
{
	int fd;

	snprintf(path, sizeof(path), "%s/xbd-test-disk-XXXXXX", dir);
	fd = mkstemp(path);
	if (fd < 0 || ftruncate(fd, size))
		return -1;
	close(fd);
	return 0;
}

static int setup(void **state)
{
	const char *why;

	if (make_file(SIZE) || loop_init(&loop, 64, 16))
		return -1;
	if (io_disk_open(&disk, &loop, path, &why)) {
		print_error("%s\n", why);
		return -1;
	}
	return 0;
}

static int teardown(void **state)
{
	io_disk_close(disk);
	disk = NULL;
	loop_free(&loop);
	unlink(path);
	return 0;
}

static int run(uint8_t kind, uint8_t flags, uint64_t offset, uint64_t len, void *buf)
{
	struct op o = {.op = {.kind = kind,
			      .flags = flags,
			      .offset = offset,
			      .len = len,
			      .buf = buf,
			      .res = 77,
			      .done = on_done}};

	disk_submit(io_disk_get(disk), &o.op);
	assert_int_equal(o.done, 0); /* never from inside submit */
	while (!o.done)
		assert_int_equal(loop_turn(&loop, true), 0);
	assert_int_equal(o.done, 1);
	return o.op.res;
}

static uint8_t *buffer(size_t len, uint8_t seed)
{
	uint8_t *b = aligned_alloc(4096, (len + 4095) / 4096 * 4096);

	assert_non_null(b);
	for (size_t i = 0; i < len; i++)
		b[i] = (uint8_t)(i / 512 * 7 + i + seed);
	return b;
}

/* A block device over the file; false = not possible here. */
static bool make_device(char *name, size_t size)
{
	struct loop_config c = {.info.lo_flags = LO_FLAGS_AUTOCLEAR};
	int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC), dev, err;

	if (control < 0)
		return false;
	c.fd = (uint32_t)open(path, O_RDWR | O_CLOEXEC);
	do { /* another process may take the free device first */
		snprintf(name, size, "/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
		dev = open(name, O_RDWR | O_CLOEXEC);
		err = dev < 0 || ioctl(dev, LOOP_CONFIGURE, &c) ? errno : 0;
	} while (err == EBUSY && dev >= 0 && !close(dev));
	close(control);
	close((int)c.fd);
	if (!err) /* it goes away when the last program closes it */
		assert_int_equal(io_disk_open(&disk, &loop, name, &(const char *){NULL}), 0);
	close(dev);
	return !err;
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

#endif
