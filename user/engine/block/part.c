/* SPDX-License-Identifier: BSD-2-Clause */
/* Splits a request into parts that follow the rules of coordinator/request.h, and completes it. */
#include <string.h>

#include "base/minmax.h"
#include "base/probe.h"
#include "engine/block/private.h"

/* Arguments: the part, the channel's ctx. */
XBD_PROBE_DEFINE(nbd_request);
/* Arguments: the part, the key of its reply, and kind | failed << 8 | shard << 16 | block << 32. */
XBD_PROBE_DEFINE(nbd_outcome);

static const uint8_t latency_of[] = {
	[BLK_READ] = LATENCY_read,   [BLK_WRITE] = LATENCY_write,
	[BLK_TRIM] = LATENCY_trim,   [BLK_ZERO] = LATENCY_zero,
	[BLK_FLUSH] = LATENCY_flush, [BLK_EXTENTS] = LATENCY_OPERATION_END,
};

_Static_assert((int)BLK_READ == CO_READ && (int)BLK_WRITE == CO_WRITE && (int)BLK_TRIM == CO_TRIM &&
		       (int)BLK_ZERO == CO_ZERO && (int)BLK_FLUSH == CO_FLUSH &&
		       (int)BLK_EXTENTS == CO_MAP,
	       "operations convert to kinds");

enum direction { SKIP, FROM_CLIENT, TO_CLIENT };

static void move_data(struct blk_iov_cursor *c, uint8_t *data, size_t len, enum direction dir)
{
	while (len) {
		size_t rest = c->iov->iov_len - c->skip, n = min_u64(rest, len);

		if (n && dir == FROM_CLIENT)
			memcpy(data, (uint8_t *)c->iov->iov_base + c->skip, n);
		else if (n && dir == TO_CLIENT)
			memcpy((uint8_t *)c->iov->iov_base + c->skip, data, n);
		data += n;
		len -= n;
		c->skip += n;
		if (n == rest)
			*c = (struct blk_iov_cursor){c->iov + 1, 0};
	}
}

void blk_account(struct blk_channel *ch, enum blk_op op, uint64_t begin_ns)
{
	if (ch->stats)
		latency_count(&ch->stats->whole, latency_of[op], *ch->blk->cfg.now_ns - begin_ns);
}

void blk_count_request(struct blk_counters *n, const struct blk_request *req)
{
	uint64_t *const requests[] = {[BLK_READ] = &n->reads,
				      [BLK_WRITE] = &n->writes,
				      [BLK_TRIM] = &n->trims,
				      [BLK_ZERO] = &n->zeroes,
				      [BLK_FLUSH] = &n->flushes};

	if (req->result) {
		n->errors += !req->cancelled;
	} else if (req->op != BLK_EXTENTS) {
		++*requests[req->op];
		n->read_bytes += req->op == BLK_READ ? req->len : 0;
		n->write_bytes += req->op == BLK_WRITE ? req->len : 0;
	}
}

void blk_complete(struct blk_request *req)
{
	XBD_ASSERT(!req->outstanding && !list_is_linked(&req->link));
	if (!req->streams && req->channel->stats) {
		blk_account(req->channel, req->op, req->begin_ns);
		blk_count_request(&req->channel->stats->count, req);
	}
	req->channel->ops->done(req);
}

static void keep_part(struct blk_request *req, struct blk_part *part)
{
	struct list_node *after = req->parts.ends.prev;

	while (after != &req->parts.ends &&
	       container_of(after, struct blk_part, link)->offset > part->offset)
		after = after->prev;
	list_insert_before(after->next, &part->link);
}

struct blk_part *blk_take_part(struct blk_request *req, uint64_t offset)
{
	struct blk_part *part = LIST_FIRST(struct blk_part, &req->parts, link);

	if (!part || (offset != BLK_ANY_OFFSET && part->offset != offset))
		return NULL;
	list_remove(&part->link);
	return part;
}

static inline uint32_t find_shard_number(const struct blk *b, const struct co_req *r)
{
	return b->cfg.shard_number ? b->cfg.shard_number(b->cfg.ctx, r->shard) : 0;
}

static void record_outcome(struct blk_part *part)
{
	const struct co_req *r = &part->req;
	struct blk_request *req = part->request;
	struct blk_channel *ch = req->channel;

	XBD_ASSERT(req->outstanding > 0 && ch->outstanding >= req->outstanding);
	XBD_PROBE(nbd_outcome, r, r->kind == CO_READ ? (void *)part->scratch : (void *)req,
		  r->kind | (r->res < 0) << 8 | r->shard << 16 | (uint64_t)r->block << 32,
		  find_shard_number(ch->blk, r));
	if (ch->stats && r->kind <= CO_FLUSH)
		latency_count(&ch->stats->replicas, latency_of[r->kind],
			      *ch->blk->cfg.now_ns - part->begin_ns);
	if (ch->stats && r->res)
		ch->stats->failed_parts++;
	part->result = r->res;
	req->result = req->result ? req->result : r->res;
	req->outstanding--;
	ch->outstanding--;
}

/* The memory of a client that has left may be unmapped. */
static void deliver_block(struct co_req *r, uint32_t idx, const uint8_t *block)
{
	struct blk_part *part = container_of(r, struct blk_part, req);
	struct blk_iov_cursor at = *(struct blk_iov_cursor *)part->scratch;

	if (part->request->cancelled)
		return;
	move_data(&at, part->data, (size_t)idx * XBD_BLOCK_SIZE, SKIP);
	move_data(&at, (uint8_t *)block, XBD_BLOCK_SIZE, TO_CLIENT);
}

static void deliver_rest(struct blk_part *part)
{
	struct blk_iov_cursor *at = (struct blk_iov_cursor *)part->scratch;

	if (!part->req.delivered)
		move_data(at, part->data, part->len, TO_CLIENT);
	for (uint32_t i = 0; part->req.delivered && i < part->len / XBD_BLOCK_SIZE; i++)
		move_data(at, part->data + (size_t)i * XBD_BLOCK_SIZE, XBD_BLOCK_SIZE,
			  part->req.delivered >> i & 1 ? SKIP : TO_CLIENT);
}

static void handle_completion(struct co_req *r)
{
	struct blk_part *part = container_of(r, struct blk_part, req);
	struct blk_request *req = part->request;
	bool is_read = r->kind == CO_READ && !req->cancelled;

	if (blk_hold_if_fenced(part))
		return;
	record_outcome(part);
	if (is_read && req->streams) {
		keep_part(req, part);
		req->channel->ops->done(req);
		return;
	}
	if (req->op == BLK_EXTENTS && !req->cancelled) {
		keep_part(req, part);
		if (!req->outstanding)
			blk_schedule(req->channel);
		return;
	}
	if (is_read && !r->res && r->buf == part->buffer)
		deliver_rest(part);
	blk_part_put(part);
	if (!req->outstanding && req->next == req->end && !list_is_linked(&req->link))
		blk_complete(req);
}

struct blk_part *blk_part_new(struct blk_request *req, enum co_kind kind, uint64_t offset,
			      uint32_t len, size_t bytes)
{
	struct blk *b = req->channel->blk;
	struct blk_part *part;

	if (b->turns.favored == req->channel) {
		b->turns.favored = NULL;
	} else if (b->turns.credit <= 0) {
		blk_yield(req->channel);
		return NULL;
	}
	part = blk_pool_get(&b->pool, &req->channel->share, bytes);
	if (!part)
		return NULL;
	b->turns.credit -= (int64_t)(bytes + BLK_PART_COST);
	part->request = req;
	part->req.kind = (uint8_t)kind;
	part->req.offset = part->offset = offset;
	part->req.len = part->len = len;
	part->req.buf = bytes ? part->buffer : NULL;
	part->req.done = handle_completion;
	part->data = part->buffer + (offset & BLK_BLOCK_MASK);
	return part;
}

void blk_part_send(struct blk_part *part)
{
	struct blk_channel *ch = part->request->channel;

	XBD_ASSERT(!part->request->cancelled && list_is_linked(&ch->link));
	XBD_PROBE(nbd_request, &part->req, ch->ctx);
	part->begin_ns = *ch->blk->cfg.now_ns;
	part->request->outstanding++;
	ch->outstanding++;
	if (ch->stats)
		ch->stats->parts++;
	blk_dispatch(part);
}

/* Bytes from `at` to `end`, or to the next multiple of `unit` if that comes first. */
static uint32_t bytes_within(uint64_t at, uint64_t end, uint64_t unit)
{
	uint64_t rest = end - at, unit_rest = unit - at % unit;

	return (uint32_t)min_u64(rest, unit_rest);
}

/* Partial blocks are writes, as is everything if the space is to stay allocated. */
static struct blk_part *next_zero_part(struct blk_request *req)
{
	uint64_t at = req->next, blocks_end = req->end & ~BLK_BLOCK_MASK;
	bool is_whole = !(at & BLK_BLOCK_MASK) && at < blocks_end;
	uint32_t len = is_whole ? bytes_within(at, blocks_end, CO_CHUNK)
				: bytes_within(at, req->end, XBD_BLOCK_SIZE);
	struct blk_part *part;

	if (is_whole && !(req->flags & BLK_KEEP_SPACE))
		return blk_part_new(req, CO_ZERO, at, bytes_within(at, blocks_end, CO_RANGE), 0);
	part = blk_part_new(req, CO_WRITE, at, len, (at & BLK_BLOCK_MASK) + len);
	if (!part)
		return NULL;
	memset(part->data, 0, len);
	part->req.is_zeroes = is_whole;
	return part;
}

/* The volume reads whole blocks only, so the client's memory must be aligned and contiguous. */
static uint8_t *find_direct_buffer(const struct blk_request *req, uint32_t len)
{
	const struct blk_iov_cursor *c = &req->data;
	uint8_t *data;

	if (req->op != BLK_READ || req->streams || !req->channel->blk->cfg.direct_reads ||
	    req->channel->shares_memory || c->iov->iov_len - c->skip < len)
		return NULL;
	data = (uint8_t *)c->iov->iov_base + c->skip;
	return ((uintptr_t)data | req->next | len) & BLK_BLOCK_MASK ? NULL : data;
}

static struct blk_part *next_data_part(struct blk_request *req)
{
	uint32_t len = bytes_within(req->next, req->end, CO_CHUNK);
	uint8_t *direct = find_direct_buffer(req, len);
	struct blk_part *part = blk_part_new(req, (enum co_kind)req->op, req->next, len,
					     direct ? 0 : (req->next & BLK_BLOCK_MASK) + len);

	if (!part || req->streams)
		return part;
	if (direct)
		part->req.buf = part->data = direct;
	else if (req->op == BLK_READ && !((req->next | len) & BLK_BLOCK_MASK))
		part->req.deliver = deliver_block;
	*(struct blk_iov_cursor *)part->scratch = req->data;
	move_data(&req->data, part->data, len, req->op == BLK_WRITE ? FROM_CLIENT : SKIP);
	return part;
}

struct blk_part *blk_next_part(struct blk_request *req)
{
	/* Even a request without a range asks the volume, so that it fails once that is fenced. */
	if (req->empty)
		return blk_part_new(req, CO_FLUSH, 0, 0, 0);
	XBD_ASSERT(req->next < req->end);
	if (req->op == BLK_TRIM)
		return blk_part_new(req, CO_TRIM, req->next,
				    bytes_within(req->next, req->end, CO_RANGE), 0);
	return req->op == BLK_ZERO ? next_zero_part(req) : next_data_part(req);
}

bool blk_issue_part(struct blk_part *part)
{
	struct blk_request *req = part->request;

	req->next += part->len;
	req->empty = false;
	XBD_ASSERT(req->next <= req->end);
	blk_part_send(part);
	return req->next == req->end;
}

bool blk_issue(struct blk_request *req)
{
	struct blk_part *part;

	XBD_ASSERT(!req->streams || req->op != BLK_WRITE || req->empty);
	while ((part = blk_next_part(req)))
		if (blk_issue_part(part))
			return true;
	return false;
}
