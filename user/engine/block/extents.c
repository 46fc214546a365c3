/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * BLK_EXTENTS. The volume reports a range as runs (CO_EXTENTS); runs that may hold data are then
 * queried block by block (CO_MAP), several chunks at a time. The number of queries is bounded, so
 * the result may cover less than the range.
 */
#include <errno.h>

#include "base/minmax.h"
#include "engine/block/private.h"

#define RUNS_BYTES  (1ull << 31) /* limit for one CO_EXTENTS */
#define QUERIES_MAX 1024u	 /* per request */
#define QUERY_DEPTH 16u

/* A volume that does not support the query is reported as all data. */
static bool has_failed(const struct blk_part *part)
{
	return part->result && part->result != -EOPNOTSUPP;
}

/* The range from known_to to `end` has this CO_MAP_* state. False: the list is full. */
static bool add_extent(struct blk_request *req, uint64_t end, uint32_t state)
{
	struct blk_extent_list *l = req->list;
	uint32_t flags = (state & CO_MAP_ZERO ? BLK_EXTENT_ZERO : 0) |
			 (state & CO_MAP_HOLE ? BLK_EXTENT_HOLE : 0);

	if (l->older)
		flags = state & CO_MAP_CHANGED ? BLK_EXTENT_CHANGED : 0;
	end = min_u64(end, req->end);
	if (end <= l->known_to)
		return true;
	if (!l->count || l->extents[l->count - 1].flags != flags) {
		if (l->count == l->max)
			return false;
		l->extents[l->count++] = (struct blk_extent){.flags = flags};
	}
	l->extents[l->count - 1].len += end - l->known_to;
	l->known_to = end;
	return true;
}

/* Consumes the reply to the oldest CO_MAP, which has a byte per block. */
static bool add_blocks(struct blk_request *req)
{
	struct blk_part *part = blk_take_part(req, BLK_ANY_OFFSET);
	bool ok = !has_failed(part);

	for (uint32_t i = 0; ok && i * XBD_BLOCK_SIZE < part->len; i++)
		ok = add_extent(req, part->offset + (i + 1ull) * XBD_BLOCK_SIZE,
				part->result ? 0 : part->data[i]);
	blk_part_put(part);
	return ok;
}

static void begin_runs(struct blk_extent_list *l, const struct co_run *runs, uint64_t offset)
{
	l->runs = runs;
	l->queried = l->merged = (struct blk_run_cursor){0, offset, offset};
}

static void begin_single_run(struct blk_extent_list *l, uint64_t offset, uint64_t len,
			     uint32_t state)
{
	l->single_run[0] = (struct co_run){(uint32_t)(len / XBD_BLOCK_SIZE), state};
	begin_runs(l, l->single_run, offset);
}

void blk_extents_drop_runs(struct blk_extent_list *l)
{
	if (l->runs_part)
		blk_part_put(l->runs_part);
	l->runs_part = NULL;
	l->runs = NULL;
}

/* From the cursor to *end, all has *state. A run that needs CO_MAP ends with its chunk. False:
 * there are no more runs. */
static bool peek_run(const struct blk_extent_list *l, const struct blk_run_cursor *c, uint64_t *end,
		     uint32_t *state)
{
	const struct co_run *run = &l->runs[c->run];
	uint64_t chunk_end = (c->offset / CO_CHUNK + 1) * CO_CHUNK;

	if (c->run == CO_RUNS || !run->blocks)
		return false;
	*state = run->state;
	*end = c->run_offset + (uint64_t)run->blocks * XBD_BLOCK_SIZE;
	if (run->state & CO_MAP_ASK && *end > chunk_end)
		*end = chunk_end;
	return true;
}

static void advance_to(const struct blk_extent_list *l, struct blk_run_cursor *c, uint64_t end)
{
	uint64_t run_end = c->run_offset + (uint64_t)l->runs[c->run].blocks * XBD_BLOCK_SIZE;

	XBD_ASSERT(end > c->offset && end <= run_end);
	c->offset = end;
	if (end == run_end) {
		c->run++;
		c->run_offset = end;
	}
}

/* Consumes the reply to CO_EXTENTS. False: it failed. */
static bool take_runs(struct blk_extent_list *l, struct blk_part *part)
{
	if (!part->result) {
		l->runs_part = part;
		begin_runs(l, (const struct co_run *)part->data, part->offset);
		XBD_ASSERT(l->runs->blocks);
		return true;
	}
	if (!has_failed(part))
		begin_single_run(l, part->offset, part->len, CO_MAP_CHANGED);
	blk_part_put(part);
	return l->runs;
}

/* Turns the replies so far into extents. True: the request is finished. */
static bool merge_replies(struct blk_request *req)
{
	struct blk_extent_list *l = req->list;
	struct blk_part *runs = l->runs ? NULL : blk_take_part(req, BLK_ANY_OFFSET);
	uint32_t state;
	uint64_t end;

	if (runs && !take_runs(l, runs))
		return true;
	while (l->runs && l->merged.offset < l->queried.offset &&
	       peek_run(l, &l->merged, &end, &state)) {
		if (state & CO_MAP_ASK ? !add_blocks(req) : !add_extent(req, end, state))
			return true;
		advance_to(l, &l->merged, end);
	}
	if (l->runs && !peek_run(l, &l->merged, &end, &state))
		blk_extents_drop_runs(l);
	return l->known_to == req->end || l->queries >= QUERIES_MAX;
}

/* False: no buffer is free. */
static bool query_range(struct blk_request *req, enum co_kind kind, uint64_t offset, uint64_t end)
{
	size_t bytes = kind == CO_MAP ? XBD_OP_BLOCKS : CO_RUNS * sizeof(struct co_run);
	struct blk_part *part = blk_part_new(req, kind, offset, (uint32_t)(end - offset), bytes);

	if (!part)
		return false;
	part->req.older = req->list->older;
	req->list->queries++;
	blk_part_send(part);
	return true;
}

/* A range within one chunk needs no CO_EXTENTS. */
static bool query_runs(struct blk_request *req)
{
	uint64_t offset = req->list->known_to & ~BLK_BLOCK_MASK;
	uint64_t end = (req->end + BLK_BLOCK_MASK) & ~BLK_BLOCK_MASK;
	uint64_t most = RUNS_BYTES;

	/* Changes take work to find, and a single extent often ends soon. */
	if (req->list->older && req->list->max == 1)
		most = min_u64(most, CO_CHUNK << min_u64(2ull * req->list->queries + 1, 20));
	if (req->list->older || offset / CO_CHUNK != (end - 1) / CO_CHUNK)
		return query_range(req, CO_EXTENTS, offset, min_u64(end, offset + most));
	begin_single_run(req->list, offset, end - offset, CO_MAP_ASK);
	return true;
}

/* False: no buffer is free, and there was no progress. */
static bool query_blocks(struct blk_request *req)
{
	struct blk_extent_list *l = req->list;
	/* For a single extent the first reply is often enough, so start small. */
	uint32_t depth = l->max > 1 || l->queries >= QUERY_DEPTH ? QUERY_DEPTH : l->queries ?: 1;
	uint32_t state;
	uint64_t end;

	while (req->outstanding < depth && peek_run(l, &l->queried, &end, &state)) {
		if (state & CO_MAP_ASK && !query_range(req, CO_MAP, l->queried.offset, end))
			break;
		advance_to(l, &l->queried, end);
	}
	return l->queried.offset > l->merged.offset;
}

bool blk_extents_step(struct blk_request *req)
{
	XBD_ASSERT(!req->outstanding);
	while (!merge_replies(req))
		if (!(req->list->runs ? query_blocks(req) : query_runs(req)) || req->outstanding)
			return false;
	if (req->list->count) /* what precedes a failure is still a valid result */
		req->result = 0;
	XBD_ASSERT(req->list->count || req->result);
	return true;
}

void blk_extents_start(struct blk_request *req)
{
	struct blk_extent_list *l = req->list;

	XBD_ASSERT(l->max > 0 && req->len > 0);
	*l = (struct blk_extent_list){
		.extents = l->extents, .max = l->max, .older = l->older, .known_to = req->offset};
}
