/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/operation.h"

#include "base/zero.h"

#define BIT(phase) (1u << OP_##phase)

/* Where an operation can go from each phase. From everywhere it ends when the volume is fenced. */
static const uint8_t next_phases[OP_PHASES] = {
	[OP_FREE] = BIT(BLOCKED),
	[OP_BLOCKED] = BIT(BLOCKED) | BIT(LOOKS) | BIT(WRITES) | BIT(READS),
	[OP_LOOKS] = BIT(BLOCKED) | BIT(WRITES),
	[OP_WRITES] = BIT(BLOCKED) | BIT(COMPLETE),
	[OP_COMPLETE] = 0,
	[OP_READS] = BIT(BLOCKED),
};

void co_op_enter(struct co_op *op, enum co_op_phase phase)
{
	XBD_ASSERT(next_phases[op->phase] >> phase & 1);
	op->phase = phase;
}

/* The one freed last: it is still in the processor's cache. */
static struct co_op *take_free(struct co *co)
{
	struct co_operations *ops = &co->operations;
	struct co_op *op = ops->free;

	if (op)
		ops->free = op->next_free;
	else if (ops->touched < co->cfg.ops_max)
		op = &ops->all[ops->touched++];
	return op;
}

struct co_op *co_op_get(struct co_shard *sh, struct co_req *req)
{
	struct co_operations *ops = &sh->co->operations;
	struct co_op *op;

	XBD_ASSERT(req->count > 0 && co_block_exists(sh, req->block + req->count - 1));
	op = take_free(sh->co);
	if (!op)
		return NULL;
	ops->used++;
	zero_bytes(op, sizeof(*op));
	op->req = req;
	op->kind = req->kind;
	op->sh = sh;
	op->block = req->block;
	op->count = req->count;
	op->order = ++ops->arrivals;
	co_op_enter(op, OP_BLOCKED);
	return op;
}

void co_op_put(struct co *co, struct co_op *op)
{
	XBD_ASSERT(op->phase != OP_FREE && co->operations.used > 0);
	XBD_ASSERT(!co_op_is_linked(op));
	op->phase = OP_FREE;
	op->next_free = co->operations.free;
	co->operations.free = op;
	co->operations.used--;
	co_op_unblock(co);
}

static struct co_region_link **find_bucket(struct co *co, uint32_t shard, uint32_t region)
{
	uint32_t h = (region ^ shard << 18) * 2654435761u;

	return &co->operations.table[h >> 20 & (HASH_SIZE - 1)];
}

void co_op_link(struct co_op *op)
{
	struct co *co = op->sh->co;
	uint32_t first = op->block / XBD_REGION_BLOCKS;
	uint32_t last = (op->block + op->count - 1) / XBD_REGION_BLOCKS;

	XBD_ASSERT(!co_op_is_linked(op));
	if (last - first >= 2) {
		list_prepend(&co->operations.wide, &op->wide_link);
		return;
	}
	for (uint32_t region = first; region <= last; region++) {
		struct co_region_link *l = &op->region[op->nregions++];
		struct co_region_link **b = find_bucket(co, op->sh->index, region);

		*l = (struct co_region_link){op, op->sh->index, region, *b, b};
		if (l->next)
			l->next->prevp = &l->next;
		*b = l;
	}
}

void co_op_unlink(struct co_op *op)
{
	if (list_is_linked(&op->wide_link))
		list_remove(&op->wide_link);
	while (op->nregions) {
		struct co_region_link *l = &op->region[--op->nregions];

		*l->prevp = l->next;
		if (l->next)
			l->next->prevp = l->prevp;
	}
}

static bool changes_blocks(const struct co_op *op)
{
	return op->kind == CO_WRITE || op->kind == CO_TRIM || op->kind == CO_ZERO;
}

void co_op_block(struct co_op *op)
{
	if (op->phase != OP_LOOKS) /* one that has merged keeps its blocks */
		co_op_enter(op, OP_BLOCKED);
	if (changes_blocks(op) && !co_op_is_linked(op))
		co_op_link(op); /* nothing overtakes it */
	list_append(&op->sh->co->operations.blocked, &op->link);
}

bool co_op_split(struct co_op *op, uint32_t at)
{
	struct co_op *rest = co_op_get(op->sh, op->req);

	XBD_ASSERT(at > op->block && at < op->block + op->count);
	if (!rest)
		return false;
	op->req->splits++;
	rest->order = op->order;
	rest->was_sent = op->was_sent;
	rest->block = at;
	rest->count = op->block + op->count - at;
	op->count -= rest->count;
	co_op_block(rest);
	co_op_unblock(op->sh->co);
	return true;
}

void co_op_block_first(struct co_op *op)
{
	co_op_enter(op, OP_BLOCKED);
	co_op_link(op);
	list_prepend(&op->sh->co->operations.blocked, &op->link);
}

void co_op_take_unblocked(struct co *co, struct list *out)
{
	list_init(out);
	if (co->operations.unblock)
		list_append_all(out, &co->operations.blocked);
	co->operations.unblock = false;
}

/*
 * Does `self` have to wait for `op`, which waits itself? Writes to the same blocks take effect in
 * the order they came, in whatever epoch: one whose client has given it up long ago must not undo
 * what was written since. Others wait for what was sent before and may be visible already.
 */
static bool goes_first(const struct co_op *op, const struct co_op *self)
{
	return self && changes_blocks(self) ? op->order < self->order : op->was_sent;
}

static void add_overlap(struct co_overlap *o, const struct co_op *op, uint32_t block,
			uint32_t count, const struct co_op *self)
{
	if (op == self || op->block >= block + count || block >= op->block + op->count)
		return;
	if (op->phase == OP_WRITES) {
		o->writing = true;
		o->older |= self && op->version < self->version;
	} else if (op->phase == OP_LOOKS) {
		o->merging = true;
	} else if (op->phase == OP_BLOCKED) {
		o->merging |= goes_first(op, self);
	} else if (op->phase == OP_COMPLETE) {
		o->holders &= op->write.acked;
	}
	if ((op->phase == OP_WRITES || op->phase == OP_COMPLETE) && op->version > o->newest) {
		o->newest = op->version;
		o->receivers = op->write.sent & (uint8_t)~op->write.lagged;
	}
}

struct co_overlap co_op_overlap(struct co_shard *sh, uint32_t block, uint32_t count,
				const struct co_op *self)
{
	struct co_overlap o = {.holders = 0xff};
	struct co *co = sh->co;
	uint32_t last = (block + count - 1) / XBD_REGION_BLOCKS;

	XBD_ASSERT(count >= 1);
	LIST_FOR_EACH (const struct co_op, op, &co->operations.wide, wide_link)
		if (op->sh == sh)
			add_overlap(&o, op, block, count, self);
	for (uint32_t region = block / XBD_REGION_BLOCKS; region <= last; region++)
		for (struct co_region_link *l = *find_bucket(co, sh->index, region); l; l = l->next)
			if (l->region == region && l->shard == sh->index)
				add_overlap(&o, l->op, block, count, self);
	return o;
}
