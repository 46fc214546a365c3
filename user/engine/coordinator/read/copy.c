/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/copy.h"

#include "base/crc32c.h"
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/pending.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/write/write.h"

/* An earlier rollback or flattening may have given these blocks the base's data already. */
static bool needs_comparison(const struct co_op *op, uint64_t blocks)
{
	struct co_copy *copy = container_of(op->req, struct co_copy, req);

	if (copy->is_compared)
		return false;
	FOR_BITS (i, blocks) {
		uint32_t block = op->block + (uint32_t)i, at = block % XBD_OP_BLOCKS;
		const struct xbd_list_entry *e = &copy->stored[at];

		if (!(e->flags & XBD_F_BAD) &&
		    e->crc == crc32c_block(op->sh->id, block, e->ver, co_answer_place(op, i)))
			copy->similar |= 1u << at;
	}
	return copy->similar;
}

void co_copy_blocks(struct co_op *op)
{
	struct co_req *req = op->req;
	bool all = req->step == REQ_REWRITES;
	uint64_t data = 0, zeroes = 0, run;

	FOR_BITS (i, all ? co_op_all_blocks(op) : op->read.to_copy) {
		if (!co_is_zero_block(co_answer_place(op, i)))
			data |= 1ull << i;
		else if (all || op->read.held >> i & 1)
			zeroes |= 1ull << i;
	}
	if (!all && needs_comparison(op, data & op->read.held))
		data = zeroes = req->count = 0;
	if (!(data | zeroes)) {
		co_pending_finish(op, 0);
		return;
	}
	if (!all && data & ~op->read.in_place && co_reserve_take(op->sh, 0)) {
		co_pending_finish(op, -ENOSPC);
		return;
	}
	op->kind = data >> first_bit(data | zeroes) & 1 ? CO_WRITE : CO_TRIM;
	run = take_bit_range(op->kind == CO_WRITE ? &data : &zeroes);
	co_pending_remove(op);
	co_pending_put_scratch(op);
	co_op_unlink(op);
	op->block += first_bit(run);
	op->count = count_bits(run);
	co_op_link(op);
	co_op_unblock(op->sh->co);
	memmove(req->buf, req->buf + (size_t)first_bit(run) * XBD_BLOCK_SIZE, co_op_bytes(op));
	if (data | zeroes)
		req->count = first_bit(data | zeroes);
	req->len = op->count * XBD_BLOCK_SIZE;
	req->cookie = co_op_bytes(op);
	op->read.merged = op->read.copied = true;
	co_write_issue(op);
}
