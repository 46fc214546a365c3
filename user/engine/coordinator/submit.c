/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/submit.h"

#include "engine/coordinator/liveness/lease.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/read/trim.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/write/write.h"
#include "engine/core/epochs.h"

static void start_operation(struct co_op *op)
{
	uint32_t todo;

	if (op->kind == CO_READ || op->kind == CO_MAP || op->kind == CO_EXTENTS) {
		co_read_start(op);
		return;
	}
	if (co_trim_start(op))
		return;
	todo = co_write_start(op);
	if (todo)
		co_read_before_write(op, todo);
}

void co_submit_blocked(struct co *co)
{
	struct list blocked;
	struct co_op *op;

	co_op_take_unblocked(co, &blocked);
	while ((op = LIST_FIRST(struct co_op, &blocked, link))) {
		list_remove(&op->link);
		start_operation(op); /* may block again, in the same order */
	}
}

/* Does it lie in the volume, and keep its caller's rules? */
static bool is_valid(const struct co *co, const struct co_req *req)
{
	uint64_t chunk = req->kind == CO_TRIM || req->kind == CO_ZERO ? CO_RANGE : CO_CHUNK;
	uint64_t size = req->in_book ? (uint64_t)XBD_BOOK_BLOCKS * XBD_BLOCK_SIZE : co->cfg.size;

	if (req->len == 0 || req->offset > size || req->len > size - req->offset)
		return false;
	if (req->offset / chunk != (req->offset + req->len - 1) / chunk && req->kind != CO_EXTENTS)
		return false;
	if (req->kind != CO_READ && req->kind != CO_WRITE && req->kind <= CO_EXTENTS)
		return req->offset % XBD_BLOCK_SIZE == 0 && req->len % XBD_BLOCK_SIZE == 0;
	return req->kind == CO_READ || req->kind == CO_WRITE;
}

static void find_blocks(struct co *co, struct co_req *req)
{
	uint64_t first = req->offset >> XBD_BLOCK_SHIFT;
	uint64_t last = (req->offset + req->len - 1) >> XBD_BLOCK_SHIFT;

	req->count = (uint32_t)(last - first + 1);
	if (req->in_book) {
		req->shard = 0;
		req->block = XBD_BOOK_AT + (uint32_t)first;
		return;
	}
	req->shard = (uint32_t)(first / co->cfg.shard_blocks);
	req->block = (uint32_t)(first % co->cfg.shard_blocks);
	if (req->count >
	    co->cfg.shard_blocks - req->block) /* EXTENTS: the rest is another shard's */
		req->count = co->cfg.shard_blocks - req->block;
}

static bool is_change(const struct co_req *req)
{
	return req->kind == CO_WRITE || req->kind == CO_TRIM || req->kind == CO_ZERO;
}

/* The record decides, not the metadata: plain text must never reach an encrypted volume. */
static int check_access(const struct co_shard *sh, const struct co_req *req)
{
	if (req->in_book && (!co_has_room_for_book(sh) || !rec_has_book(&sh->record)))
		return -EINVAL;
	if (!req->in_book && req->step == REQ_OF_CLIENT &&
	    sh->co->cfg.has_key != !!(sh->record.marks & XBD_MARK_ENCRYPTED))
		return -ENOKEY;
	if (sh->co->base.refuses && !req->in_book && req->step == REQ_OF_CLIENT)
		return -EMEDIUMTYPE;
	if (sh->co->base.gate && sh->co->base.gate != -EAGAIN && !req->in_book &&
	    req->step == REQ_OF_CLIENT)
		return sh->co->base.gate;
	return sh->epoch >= EPOCH_READ_ONLY && is_change(req) ? -EROFS : 0;
}

/* Only a volume with a book can have a base, and one that gets its book now has none. */
static bool waits_for_base(struct co_shard *sh, const struct co_req *req)
{
	struct co *co = sh->co;

	if (req->in_book || req->step != REQ_OF_CLIENT)
		return false;
	if (co->base.is_expected && !co_has_book(sh) && !co_has_book(co->shards))
		co->base.is_expected = false;
	return co->base.is_expected || co->base.rolls_back || co->base.gate;
}

bool co_holds_clients(const struct co *co)
{
	return (co->base.is_expected && co_has_book(co->shards)) || co->base.rolls_back ||
	       co->base.gate == -EAGAIN;
}

/* True = the request has become an operation, has ended, or is held. */
static bool begin_operation(struct co *co, struct co_req *req)
{
	struct co_shard *sh = &co->shards[req->shard];
	struct co_op *op;
	int err;

	if (sh->phase != CO_SERVING || co->confirmed != CO_CONFIRMED)
		return false;
	err = check_access(sh, req);
	if (err) {
		co_finish(co, req, err);
		return true;
	}
	if (waits_for_base(sh, req)) {
		QUEUE_PUSH(&co->base.held, req);
		return true;
	}
	op = co_op_get(sh, req);
	if (!op)
		return false;
	start_operation(op);
	return true;
}

void co_submit_waiting(struct co *co)
{
	while (co->waiting.first && co->operations.used < co->cfg.ops_max) {
		struct co_req *req = co->waiting.first;
		struct co_req *next = req->next;

		if (!begin_operation(co, req))
			break;
		co->waiting.first = next; /* `req` may be in another queue by now */
	}
}

void co_submit_own(struct co *co, struct co_req *req)
{
	req->start_ns = co->now;
	req->splits = req->res = 0;
	req->refs++;
	if (co->fenced) {
		co_finish(co, req, -XBD_EFENCED);
	} else if (req->kind == CO_FLUSH) {
		/* A write is complete only when it is durable on a majority: nothing is pending. */
		co->n.flushes++;
		co_finish(co, req, 0);
	} else if (!is_valid(co, req)) {
		co_finish(co, req, -EINVAL);
	} else {
		co_disturb(co);
		find_blocks(co, req);
		co_lease_refresh(&co->shards[req->shard]);
		if (co->waiting.first || co_op_has_unblocked(co) || !begin_operation(co, req))
			QUEUE_PUSH(&co->waiting, req);
	}
}

void co_submit(struct co *co, uint64_t now_ns, struct co_req *req)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	req->step = REQ_OF_CLIENT;
	co_submit_own(co, req);
}
