/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes an NVMe controller: byte 0 of the input picks the situation, byte 1 how the stream is cut
 * and when the backend runs, and the rest is what the client sends on one queue. The output has to
 * be well-formed, and all buffers have to come back.
 */
#include <errno.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/block/memory.h"
#include "serve/frontend/nvme/host.h"

#define SIZE (5u * CO_CHUNK)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum situation { DIGESTS = 0x03, ADMIN = 0x04, STANDBY = 0x08, FAILING = 0x10, READ_ONLY = 0x20 };

static struct memory memory;
static struct blk blk;
static struct nvme_subsystem subsystem;
static struct nvme_queue queues[2];

static void ignore_queue(struct nvme_subsystem *s, struct nvme_queue *q)
{
}

static bool knows_size(const struct nvme_subsystem *s)
{
	return true;
}

static void ignore_path(struct nvme_subsystem *s, const struct blk_path *p)
{
}

static void set_up(void)
{
	static const struct nvme_subsystem_ops ops = {ignore_queue, ignore_path, ignore_queue,
						      knows_size};

	XBD_ASSERT(!memory_init(&memory, SIZE, 4096));
	XBD_ASSERT(!memory_attach(&memory, &blk, (struct blk_config){.mem_bytes = 2 << 20}));
	nvme_subsystem_init(&subsystem, &ops, &blk, &(struct xbd_uuid){{1}}, HOST_UUID, "volume");
}

static void run_queue(struct nvme_queue *q, uint64_t choice)
{
	blk_run(&blk);
	nvme_subsystem_run(&subsystem);
	nvme_queue_run(q);
	if (choice % 3)
		memory_run(&memory, choice / 3 % 10);
	while (choice % 5 && q->out_tail)
		(void)host_receive(q);
}

static void converse(struct nvme_queue *q, const uint8_t *data, size_t size)
{
	size_t most = memory.seed % 4 ? 200 : size;

	for (unsigned idle = 0; idle < 20 && !q->fault; idle++) {
		size_t n = size ? 1 + memory_random(&memory) % most : 0;

		n = host_feed(q, data, min_u64(n, size));
		data += n;
		size -= n;
		idle = n ? 0 : idle;
		run_queue(q, memory_random(&memory));
	}
}

static void finish(void)
{
	for (struct nvme_queue *q = queues; q < queues + 2; q++) {
		nvme_queue_fail(q, NVME_DISCONNECTED);
		nvme_queue_detach(q);
	}
	do
		blk_run(&blk);
	while (memory_run(&memory, 100) || !blk_deadline(&blk));
	nvme_subsystem_run(&subsystem);
	XBD_ASSERT(list_is_empty(&subsystem.controllers) && list_is_empty(&blk.pool.waiters));
	for (unsigned i = 0; i < BLK_CLASSES; i++)
		XBD_ASSERT(blk.pool.class[i].nfree == blk.pool.class[i].limit);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!memory.data)
		set_up();
	if (size < 2)
		return 0;
	blk.cfg.read_only = data[0] & READ_ONLY;
	memory.reorder = data[1] & 1;
	memory.seed = data[1] + 1;
	memory.fail_from = CO_CHUNK;
	memory.fail_to = data[0] & FAILING ? 2 * CO_CHUNK : 0;
	memory.fail_res = -EIO;
	host_attach(&subsystem, &queues[0], "web", 1, 3000, data[0] & DIGESTS);
	host_attach(&subsystem, &queues[1], "web", 1, HOST_IO_QUEUE, data[0] & DIGESTS);
	blk_step_paths(&blk, !(data[0] & STANDBY));
	converse(&queues[!(data[0] & ADMIN)], data + 2, size - 2);
	finish();
	return 0;
}
