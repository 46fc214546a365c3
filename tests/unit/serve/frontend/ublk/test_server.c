/* SPDX-License-Identifier: BSD-2-Clause */
/* The ublk server. A file stands for the device, and the test delivers the kernel's completions. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "engine/block/memory.h"
#include "serve/frontend/ublk/server.h"

static struct loop loop;

static void complete_command(struct ublk_server *s, unsigned tag, int res)
{
	s->tag[tag].cb.fn(&s->tag[tag].cb, res, 0);
}

static void deliver_write(struct ublk_server *s, int device, unsigned tag)
{
	const struct ublksrv_io_desc desc = {.op_flags = UBLK_IO_OP_WRITE, .nr_sectors = 8};

	assert_int_equal(pwrite(device, &desc, sizeof(desc), tag * sizeof(desc)), sizeof(desc));
	complete_command(s, tag, UBLK_IO_RES_OK);
}

/* Returns the tags, as bits, that the queued commands fail. */
static unsigned find_failed_tags(void)
{
	const struct io_uring_sq *sq = &loop.ring.sq;
	unsigned tags = 0;

	for (unsigned i = sq->sqe_head; i != sq->sqe_tail; i++) {
		struct ublksrv_io_cmd cmd;

		memcpy(&cmd,
		       (char *)&sq->sqes[i & sq->ring_mask] + offsetof(struct io_uring_sqe, cmd),
		       sizeof(cmd));
		assert_int_equal(cmd.result, -EIO);
		assert_false(tags >> cmd.tag & 1);
		tags |= 1u << cmd.tag;
	}
	return tags;
}

static void a_device_that_outlives_its_volume_fails_until_it_is_removed(void **state)
{
	int device = memfd_create("device", 0), fd;
	struct loop_tasks tasks;
	struct ublk_server *s;
	struct loop_task task;
	struct memory memory;
	struct blk blk;

	assert_int_equal(loop_init(&loop, 256, 4), 0);
	loop_tasks_init(&tasks, &loop);
	loop_task_init(&task, &tasks, NULL);
	assert_int_equal(ftruncate(device, 1 << 20), 0);
	assert_int_equal(memory_init(&memory, 1 << 20, 16), 0);
	assert_int_equal(memory_attach(&memory, &blk, (struct blk_config){0}), 0);
	s = ublk_server_new(&loop, &task, &blk, NULL);
	assert_int_equal(ublk_server_attach(s, device, 1), 0);
	assert_int_equal(loop.file_used, 0); /* a hung direct read would keep the device open */
	fd = s->fd;

	deliver_write(s, device, 0);
	assert_true(loop_tasks_are_ready(&tasks));
	loop_task_cancel(&task);
	ublk_server_run(s);
	assert_int_equal(memory.n, 1);
	deliver_write(s, device, 1);
	loop_task_cancel(&task);
	ublk_server_close(s, true);
	blk_free(&blk);
	assert_int_equal(find_failed_tags(), 0x3);
	deliver_write(s, device, 2);
	assert_int_equal(find_failed_tags(), 0x7);

	for (unsigned tag = 0; tag < UBLK_DEPTH; tag++) {
		assert_true(fcntl(fd, F_GETFD) >= 0);
		complete_command(s, tag, UBLK_IO_RES_ABORT);
	}
	assert_int_equal(fcntl(fd, F_GETFD), -1);
	assert_false(loop_tasks_are_ready(&tasks));
	memory_free(&memory);
	loop_free(&loop);
	close(device);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_device_that_outlives_its_volume_fails_until_it_is_removed),
	};

	return cmocka_run_group_tests_name("ublk-server", tests, NULL, NULL);
}
