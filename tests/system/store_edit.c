/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Changes the first shard of a stopped store in ways that the store itself cannot detect.
 *
 *   store_edit FILE forget BLOCK COUNT   the blocks were never written
 *   store_edit FILE crash BLOCK BYTE     the last owner fills a block, and the power fails
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "engine/store/store.h"

static struct store *st;
static struct disk_op *completed;
static bool is_done;
static int fd;

static void submit_io(struct disk *disk, struct disk_op *op)
{
	ssize_t n = (ssize_t)op->len;

	if (op->kind == DISK_READ)
		n = pread(fd, op->buf, op->len, (off_t)op->offset);
	if (op->kind == DISK_WRITE)
		n = pwrite(fd, op->buf, op->len, (off_t)op->offset);
	op->res = n == (ssize_t)op->len ? 0 : -EIO;
	op->next = completed;
	completed = op;
}

static void note_done(void *ctx, int err)
{
	XBD_ASSERT(!err);
	is_done = true;
}

static void note_op_done(struct store_op *op)
{
	is_done = true;
}

static void await_done(void)
{
	while (!is_done) {
		struct disk_op *op = completed;

		if (op) {
			completed = op->next;
			op->done(op);
		} else {
			store_kick(st);
		}
	}
	is_done = false;
}

static int run_op(struct store_op *op)
{
	op->count = 1;
	op->done = note_op_done;
	store_submit(st, op);
	await_done();
	return op->res;
}

static int forget_blocks(uint32_t shard, uint32_t block, uint32_t count)
{
	int err = 0;

	for (uint32_t b = block; b < block + count && !err; b++) {
		struct store_op op = {
			.kind = STORE_REPAIR, .flags = STORE_F_ZERO, .shard = shard, .block = b};

		err = run_op(&op);
		if (err == -ESTALE) /* it now expects the version that it found */
			err = run_op(&op);
	}
	store_close(st, note_done, NULL);
	await_done();
	return err;
}

static int write_block(uint32_t shard, uint32_t block, int byte)
{
	static _Alignas(XBD_BLOCK_SIZE) uint8_t data[XBD_BLOCK_SIZE];
	uint64_t ver = XBD_VER(store_state(st, shard)->synced, 1000000);
	uint32_t crc = crc32c_block(shard, block, ver, memset(data, byte, sizeof(data)));

	return run_op(&(struct store_op){.kind = STORE_WRITE,
					 .shard = shard,
					 .block = block,
					 .ver = ver,
					 .buf = data,
					 .crc = &crc});
}

int main(int argc, char **argv)
{
	static struct disk disk = {.submit = submit_io, .block_size = XBD_BLOCK_SIZE};
	uint32_t shard, block, n;

	fd = argc == 5 ? open(argv[1], O_RDWR | O_CLOEXEC) : -1;
	if (fd < 0)
		return 2;
	block = (uint32_t)strtoul(argv[3], NULL, 0);
	n = (uint32_t)strtoul(argv[4], NULL, 0);
	disk.size = (uint64_t)lseek(fd, 0, SEEK_END);
	st = store_new(&disk);
	store_open(st, note_done, NULL);
	await_done();
	if (!store_list_shards(st, &shard, 1))
		return 2;
	if (!strcmp(argv[2], "forget"))
		return forget_blocks(shard, block, n) != 0;
	return write_block(shard, block, (int)n) != 0;
}
