/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Passes parts to the volume, and merges consecutive writes that share a block. The volume reads
 * and rewrites such a block once for each write, so it would execute them one at a time.
 *
 * A write that ends inside a block begins a run. The run is submitted at the end of the loop
 * iteration, or when the write that it continues is complete. No other change overtakes it.
 */
#include <string.h>

#include "engine/block/private.h"

static uint64_t end_of(const struct blk_part *part)
{
	return part->offset + part->len;
}

/* A write that was held after fencing may be encrypted already. */
static bool can_merge(const struct blk_part *part)
{
	return part->req.kind == CO_WRITE && !part->req.is_encrypted;
}

/* A block lies within one chunk, so a run does too. */
static bool continues(const struct blk_part *part, const struct blk_part *before)
{
	return before && can_merge(part) && part->offset == end_of(before) &&
	       part->offset & BLK_BLOCK_MASK && part->share == before->share;
}

static void mark_in_flight(struct blk *b, struct blk_part *part, bool is_merged)
{
	struct blk_channel *ch = part->request->channel;

	XBD_ASSERT(!b->holds);
	if (blk_is_change(part)) {
		ch->wrote = true;
		ch->changes++;
		ch->changed_ns = *b->cfg.now_ns;
	}
	part->in_flight = true;
	part->is_merged = is_merged;
}

static void pass_part(struct blk *b, struct blk_part *part)
{
	mark_in_flight(b, part, false);
	b->in_flight++;
	b->cfg.submit(b->cfg.ctx, &part->req);
}

static struct list *members_of(struct blk_part *merged)
{
	return (struct list *)merged->scratch;
}

static void complete_members(struct co_req *r)
{
	struct blk_part *merged = container_of(r, struct blk_part, req);

	container_of(merged->pool, struct blk, pool)->in_flight--;
	LIST_FOR_EACH_SAFE (struct blk_part, part, members_of(merged), link) {
		list_remove(&part->link);
		part->req.res = r->res;
		part->req.shard = r->shard;
		part->req.block = r->block;
		part->req.done(&part->req);
	}
	blk_part_put(merged);
}

/* False: no buffer is free. */
static bool pass_merged(struct blk *b, const struct blk_part *first, const struct blk_part *last)
{
	uint64_t start = first->offset & ~BLK_BLOCK_MASK;
	struct blk_part *merged = blk_pool_get(&b->pool, first->share, end_of(last) - start);

	if (!merged)
		return false;
	merged->request = first->request;
	merged->req.kind = CO_WRITE;
	merged->req.offset = first->offset;
	merged->req.len = (uint32_t)(end_of(last) - first->offset);
	merged->req.buf = merged->buffer;
	merged->req.done = complete_members;
	list_init(members_of(merged));
	list_append_all(members_of(merged), &b->run);
	LIST_FOR_EACH (struct blk_part, part, members_of(merged), link) {
		memcpy(merged->buffer + (part->offset - start), part->data, part->len);
		mark_in_flight(b, part, true);
	}
	b->in_flight++;
	b->cfg.submit(b->cfg.ctx, &merged->req);
	return true;
}

static void pass_run(struct blk *b)
{
	struct blk_part *first = LIST_FIRST(struct blk_part, &b->run, link);

	if (!first)
		return;
	b->run_ahead = LIST_LAST(struct blk_part, &b->run, link);
	if (first != b->run_ahead && pass_merged(b, first, b->run_ahead))
		return;
	LIST_FOR_EACH_SAFE (struct blk_part, part, &b->run, link) {
		list_remove(&part->link);
		pass_part(b, part);
	}
}

void blk_merge_part(struct blk *b, struct blk_part *part)
{
	bool joins = continues(part, LIST_LAST(struct blk_part, &b->run, link));

	if (!joins && blk_is_change(part))
		pass_run(b);
	if (joins || (can_merge(part) && end_of(part) & BLK_BLOCK_MASK))
		list_append(&b->run, &part->link);
	else
		pass_part(b, part);
}

bool blk_merge_is_due(const struct blk *b)
{
	const struct blk_part *first = LIST_FIRST(struct blk_part, &b->run, link);

	return first && !continues(first, b->run_ahead);
}

void blk_merge_run(struct blk *b)
{
	if (blk_merge_is_due(b))
		pass_run(b);
}
