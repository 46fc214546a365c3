/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/pending.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"

static struct co_op **find_entry(struct co *co, uint64_t request_number)
{
	return &co->reads.by_number[request_number & (co->ring_size - 1)];
}

struct co_op *co_pending_find(struct co_shard *sh, uint8_t slot, uint64_t request_number)
{
	struct co_op *op = *find_entry(sh->co, request_number);

	return op && op->read.request_number == request_number && op->sh == sh &&
			       op->read.from == slot
		       ? op
		       : NULL;
}

void co_pending_forget_request(struct co_op *op)
{
	struct co_op **entry = find_entry(op->sh->co, op->read.request_number);

	if (!op->read.request_number)
		return;
	XBD_ASSERT(*entry == op);
	*entry = NULL;
	read_end(&op->sh->co->read_paths, &op->read.attempt, op->sh->co->now);
	op->read.request_number = 0;
}

void co_pending_remove(struct co_op *op)
{
	co_pending_forget_request(op);
	read_dequeue(&op->queue);
	op->read.fetch = NULL;
	list_remove(&op->link);
}

void co_pending_put_scratch(struct co_op *op)
{
	struct co_reads *rs = &op->sh->co->reads;

	XBD_ASSERT(rs->nscratch < SCRATCH_MAX);
	rs->scratch[rs->nscratch++] = op->read.scratch;
	op->read.scratch = NULL;
}

void co_pending_finish(struct co_op *op, int res)
{
	struct co *co = op->sh->co;

	co_pending_remove(op);
	if (op->phase == OP_LOOKS) {
		co_pending_put_scratch(op);
		co_op_unlink(op);
	} else if (!res && op->kind == CO_READ) {
		co->n.reads++;
		co->n.read_bytes += op->req->len;
	}
	co_finish(co, op->req, res);
	co_op_put(co, op);
}

void co_pending_set_timer(struct co_op *op, uint64_t wait_ns)
{
	struct co *co = op->sh->co;

	op->read.at = co->now + wait_ns;
	co->reads.timers_at = min_u64(co->reads.timers_at, op->read.at);
}

void co_pending_number_request(struct co_op *op)
{
	struct co *co = op->sh->co;

	do
		op->read.request_number = co_new_request_number(op->sh);
	while (*find_entry(co, op->read.request_number));
	*find_entry(co, op->read.request_number) = op;
	op->read.node = op->sh->replica[op->read.from].node;
	op->read.arrived = (struct frag_set){0};
}
