/* SPDX-License-Identifier: BSD-2-Clause */
/* Controllers and their queues, on a volume in memory. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "../../../engine/block/memory.h"
#include "base/error.h"
#include "base/time.h"
#include "host.h"

#define SIZE	      (8u << 20)
#define BLOCK	      XBD_BLOCK_SIZE
#define KEEP_ALIVE_MS 3000u
#define DIGESTS	      (NVME_HEADER_DIGEST | NVME_DATA_DIGEST)

static struct memory memory;
static struct blk blk;
static struct nvme_subsystem subsystem;
static struct nvme_queue queues[4], *const admin = queues, *const io = queues + 1;
static uint8_t data[NVME_TRANSFER_MAX];

static void ignore_queue(struct nvme_subsystem *s, struct nvme_queue *q)
{
}

static void ignore_path(struct nvme_subsystem *s, const struct blk_path *p)
{
}

static void run_queues(void)
{
	blk_run(&blk);
	blk_step_paths(&blk, true);
	nvme_subsystem_run(&subsystem);
	for (struct nvme_queue *q = queues; q < queues + 4; q++) {
		if (q->controller && !q->fault)
			nvme_queue_run(q);
		if (q->fault)
			nvme_queue_detach(q);
	}
}

static void settle(void)
{
	for (int round = 0; round < 4; round++) {
		run_queues();
		memory_run(&memory, SIZE_MAX);
	}
}

static void connect_client(struct nvme_queue *q, const char *client, uint16_t id)
{
	host_attach(&subsystem, q, client, id, KEEP_ALIVE_MS, DIGESTS);
	host_attach(&subsystem, q + 1, client, id, HOST_IO_QUEUE, DIGESTS);
	settle();
}

static int set_up(void **state)
{
	static const struct nvme_subsystem_ops ops = {ignore_queue, ignore_path, ignore_queue};

	assert_int_equal(memory_init(&memory, SIZE, 4096), 0);
	assert_int_equal(memory_attach(&memory, &blk, (struct blk_config){.mem_bytes = 2 << 20}),
			 0);
	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(1 + i % 251);
	nvme_subsystem_init(&subsystem, &ops, &blk, &(struct xbd_uuid){{1}}, "volume");
	connect_client(admin, "web", 1);
	return 0;
}

static int tear_down(void **state)
{
	for (struct nvme_queue *q = queues; q < queues + 4; q++)
		nvme_queue_fail(q, "the test has ended");
	settle();
	assert_true(list_is_empty(&subsystem.controllers) && list_is_empty(&blk.paths));
	nvme_subsystem_free(&subsystem);
	blk_free(&blk);
	memory_free(&memory);
	return 0;
}

static struct nvme_sqe transfer(enum nvme_opcode opcode, uint32_t block, uint32_t len)
{
	return (struct nvme_sqe){opcode, .nsid = 1, .sgl_len = len, .dw10 = block,
				 .dw12 = len / BLOCK - 1};
}

static const struct host_reply *execute(struct nvme_queue *q, struct nvme_sqe sqe, uint32_t len)
{
	host_send(q, sqe, data, len);
	settle();
	return host_receive(q);
}

static void data_can_follow_an_r2t_in_pieces(void **state)
{
	const struct host_reply *r = execute(io, transfer(NVME_WRITE, 63, sizeof(data)), 0);

	assert_int_equal(r->requested, sizeof(data));
	host_send_data(io, 0, data, 1000);
	settle();
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
	host_send_data(io, 1000, data + 1000, sizeof(data) - 1000);
	settle();
	assert_int_equal(host_receive(io)->status, NVME_SUCCESS);
	r = execute(io, transfer(NVME_READ, 63, sizeof(data)), 0);
	assert_true(!r->status && r->len == sizeof(data));
	assert_memory_equal(r->data, data, sizeof(data));
	host_send_data(io, 0, data, 1000);
	settle();
	assert_non_null(io->fault);
}

static void a_damaged_write_never_reaches_the_volume(void **state)
{
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	io->in[io->in_tail - 100] ^= 1;
	settle();
	assert_true(io->fault && admin->fault);
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
}

static void errors_keep_the_path_but_fencing_ends_it(void **state)
{
	assert_int_equal(execute(io, transfer(NVME_READ, SIZE / BLOCK, BLOCK), 0)->status,
			 NVME_LBA_OUT_OF_RANGE);
	memory.fail_to = SIZE;
	memory.fail_res = -EIO;
	assert_int_equal(execute(io, transfer(NVME_READ, 0, BLOCK), 0)->status, NVME_READ_ERROR);
	memory.fail_res = -ENOSPC;
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status,
			 NVME_CAPACITY_EXCEEDED);
	memory.fail_res = -XBD_EFENCED;
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status, HOST_NO_REPLY);
	assert_non_null(admin->fault);
}

static void a_full_queue_is_served_with_few_buffers(void **state)
{
	unsigned replies = 0;

	for (uint32_t i = 0; i < NVME_QUEUE_DEPTH - 1; i++)
		host_send(io, transfer(NVME_READ, i, sizeof(data)), NULL, 0);
	for (int round = 0; round < 1000; round++) {
		settle();
		while (host_receive(io)->status == NVME_SUCCESS)
			replies++;
	}
	assert_int_equal(replies, NVME_QUEUE_DEPTH - 1);
}

static void a_successor_waits_for_the_last_write_of_a_dead_path(void **state)
{
	struct nvme_queue *next = queues + 3;

	connect_client(queues + 2, "web", 2);
	assert_int_equal(execute(next, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status,
			 NVME_ANA_INACCESSIBLE);
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	run_queues();
	run_queues();
	memory.now_ns += KEEP_ALIVE_MS * NS_MS - 1;
	host_send(queues + 2, (struct nvme_sqe){NVME_KEEP_ALIVE}, NULL, 0);
	run_queues();
	assert_null(io->fault);
	memory.now_ns++;
	run_queues();
	run_queues();
	assert_true(io->fault && next->controller->path.state == BLK_PATH_STANDBY);
	settle();
	assert_int_equal(execute(next, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status, 0);
}

static void a_queue_joins_only_a_controller_of_its_client(void **state)
{
	host_attach(&subsystem, queues + 2, "web", 2, KEEP_ALIVE_MS, 0);
	host_attach(&subsystem, queues + 3, "other", 2, HOST_IO_QUEUE, 0);
	assert_non_null(queues[3].fault);
	host_attach(&subsystem, queues + 3, "web", 1, HOST_IO_QUEUE, 0);
	assert_non_null(queues[3].fault);
	host_attach(&subsystem, queues + 3, "web", 3, 0, 0);
	assert_string_equal(queues[3].fault, "its keep-alive timeout must be 1 to 300 s");
}

static void a_new_size_is_announced_before_the_path_is(void **state)
{
	const struct nvme_sqe event = {NVME_ASYNC_EVENT};

	execute(admin,
		(struct nvme_sqe){NVME_SET_FEATURES, .dw10 = 0x0b,
				  .dw11 = NVME_EVENT_ANA | NVME_EVENT_NAMESPACE},
		0);
	blk.cfg.size += BLOCK;
	assert_int_equal(execute(admin, event, 0)->result >> 16, NVME_LOG_CHANGED_NAMESPACES);
	assert_int_equal(execute(admin, event, 0)->result >> 16, NVME_LOG_ANA);
	assert_int_equal(execute(admin, event, 0)->status, HOST_NO_REPLY);
}

static void the_shutdown_is_answered_after_the_io_queue_has_closed(void **state)
{
	const struct nvme_sqe set = {NVME_FABRICS, .nsid = NVME_PROPERTY_SET, .dw11 = 0x14,
				     .dw12 = 0x4001};

	nvme_queue_fail(io, NVME_DISCONNECTED);
	settle();
	assert_false(blk_has_path(&blk, BLK_PATH_ACTIVE));
	assert_int_equal(execute(admin, set, 0)->status, NVME_SUCCESS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(data_can_follow_an_r2t_in_pieces),
		TEST(a_damaged_write_never_reaches_the_volume),
		TEST(errors_keep_the_path_but_fencing_ends_it),
		TEST(a_full_queue_is_served_with_few_buffers),
		TEST(a_successor_waits_for_the_last_write_of_a_dead_path),
		TEST(a_queue_joins_only_a_controller_of_its_client),
		TEST(a_new_size_is_announced_before_the_path_is),
		TEST(the_shutdown_is_answered_after_the_io_queue_has_closed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
