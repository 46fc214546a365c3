/* SPDX-License-Identifier: BSD-2-Clause */
/* A subsystem on a volume in memory, with the active controller of client "web". */
#ifndef XBD_TEST_NVME_FIXTURE_H
#define XBD_TEST_NVME_FIXTURE_H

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
static bool doubts_size;
static unsigned reports, expiries;

static void ignore_queue(struct nvme_subsystem *s, struct nvme_queue *q)
{
}

static void note_path(struct nvme_subsystem *s, const struct blk_path *p)
{
	reports++;
	expiries += p->has_expired;
}

static bool knows_size(const struct nvme_subsystem *s)
{
	return !doubts_size;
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
	static const struct nvme_subsystem_ops ops = {ignore_queue, note_path, ignore_queue,
						      knows_size};

	doubts_size = false;
	reports = expiries = 0;
	assert_int_equal(memory_init(&memory, SIZE, 4096), 0);
	assert_int_equal(memory_attach(&memory, &blk, (struct blk_config){.mem_bytes = 2 << 20}),
			 0);
	memory.now_ns = 1;
	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(1 + i % 251);
	nvme_subsystem_init(&subsystem, &ops, &blk, &(struct xbd_uuid){{1}}, HOST_UUID, "volume");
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
