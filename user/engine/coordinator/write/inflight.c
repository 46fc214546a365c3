/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/inflight.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/ackagg.h"
#include "engine/coordinator/write/flow.h"

void co_inflight_add(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct co_op **slot = co_inflight_slot(sh, ++sh->writes.seq);

	XBD_ASSERT(!*slot && sh->writes.seq <= XBD_SEQ_MAX);
	op->version = XBD_VER(sh->epoch, sh->writes.seq);
	op->next_by_seq = NULL;
	*slot = op;
	list_append(&sh->writes.list, &op->link);
	co_wake(sh);
	sh->writes.count++;
}

static void leave_list(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	uint8_t missing = co_inflight_missing(op);

	co_ackagg_close(op);
	co_inflight_release(op);
	FOR_BITS (i, missing)
		co_flow_remove(op, i);
	*co_inflight_slot(sh, XBD_VER_SEQ(op->version)) = op->next_by_seq;
	list_remove(&op->link);
	sh->writes.count--;
	co_op_unlink(op);
	co_op_unblock(sh->co);
}

void co_inflight_retire(struct co_op *op)
{
	struct co_req *req = op->req;

	XBD_ASSERT(op->phase == OP_COMPLETE);
	leave_list(op);
	co_op_put(op->sh->co, op);
	co_req_put(req);
}

bool co_inflight_try_retire(struct co_op *op)
{
	if (op->phase != OP_COMPLETE || co_inflight_missing(op))
		return false;
	co_inflight_retire(op);
	return true;
}

void co_inflight_leave_out(struct co_op *op, uint8_t slot)
{
	struct co_shard *sh = op->sh;

	XBD_ASSERT(!(op->write.acked >> slot & 1) && op->version);
	co_dirty_mark(sh, slot, op->block, op->count);
	if ((op->write.sent & ~op->write.lagged) >> slot & 1)
		co_flow_remove(op, slot);
	op->write.lagged |= bit8(slot);
	sh->co->n.lagged++;
}

void co_inflight_hold(struct co_op *op)
{
	XBD_ASSERT(op->phase == OP_WRITES);
	if (!op->write.held)
		op->sh->writes.nheld++;
	op->write.held = true;
}

void co_inflight_release(struct co_op *op)
{
	if (!op->write.held)
		return;
	XBD_ASSERT(op->sh->writes.nheld > 0);
	op->write.held = false;
	op->sh->writes.nheld--;
}

void co_inflight_repairs(struct co_shard *sh, uint8_t slots, uint64_t version)
{
	FOR_SLOTS (sh, i)
		if ((slots >> i & 1) && sh->replica[i].repaired_by < version)
			sh->replica[i].repaired_by = version;
}

void co_inflight_forget_repairs(struct co_replica *r)
{
	r->repaired_by = 0;
}

bool co_inflight_owes_repair(const struct co_shard *sh, uint8_t slot)
{
	uint64_t last = sh->replica[slot].repaired_by;

	FOR_WRITES (sh, op) {
		if (op->version > last)
			break;
		if (!((op->write.acked | op->write.lagged) >> slot & 1)) /* left out: it is dirty */
			return true;
	}
	return false;
}

uint64_t co_inflight_commit_point(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	if (!co_is_synced(r))
		return 0;
	if ((r->dirty.count || co_inflight_owes_repair(sh, slot)) && XBD_RULE(D4_COMPLETE))
		return 0;
	FOR_WRITES (sh, op)
		if (op->phase != OP_COMPLETE ||
		    (!(op->write.acked >> slot & 1) && XBD_RULE(D4_COMPLETE)))
			return op->version - 1;
	return XBD_VER(sh->epoch, sh->writes.seq);
}

void co_inflight_start_over(struct co_op *op)
{
	op->was_sent = true;
	co_op_block_first(op); /* in its old place among those on the same blocks */
}

void co_inflight_end_epoch(struct co_shard *sh)
{
	struct co_op *op;

	while ((op = LIST_LAST(struct co_op, &sh->writes.list, link))) {
		if (op->phase == OP_COMPLETE) {
			co_inflight_retire(op);
			continue;
		}
		leave_list(op);
		co_inflight_start_over(op);
	}
	sh->writes.timers_at = UINT64_MAX;
	sh->writes.seq = 0;
}
