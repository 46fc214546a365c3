/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/merge.h"

#include <string.h>

#include "engine/coordinator/read/cache.h"
#include "engine/coordinator/read/pending.h"
#include "engine/coordinator/state/cipher.h"
#include "engine/coordinator/write/write.h"

/* Bytes from..to - 1 of the write's block `idx` keep their old content. */
static void merge_block(struct co_op *op, uint32_t idx, uint32_t from, uint32_t to)
{
	const uint8_t *old = op->read.scratch + (idx ? XBD_BLOCK_SIZE : 0);
	uint8_t *block = op->req->buf + (size_t)idx * XBD_BLOCK_SIZE, plain[XBD_BLOCK_SIZE];

	if (!op->req->is_encrypted) {
		memcpy(block + from, old + from, to - from);
		return;
	}
	co_cipher_run(op, false, idx, block, plain);
	memcpy(plain + from, old + from, to - from);
	co_cipher_run(op, true, idx, plain, block);
}

void co_merge_write(struct co_op *op)
{
	struct co_req *req = op->req;
	uint32_t head = req->offset % XBD_BLOCK_SIZE;
	uint32_t tail = (head + req->len) % XBD_BLOCK_SIZE;

	XBD_ASSERT(op->kind == CO_WRITE && !op->read.todo);
	if (head)
		merge_block(op, 0, 0, head);
	if (tail)
		merge_block(op, op->count - 1, tail, XBD_BLOCK_SIZE);
	co_pending_put_scratch(op);
	op->read.merged = true;
	co_write_issue(op);
	if (op->phase != OP_WRITES)
		return;
	if (head)
		co_cache_add(op, 0);
	if (tail && (op->count > 1 || !head))
		co_cache_add(op, op->count - 1);
}
