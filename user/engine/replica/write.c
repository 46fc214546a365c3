/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * WRITE, REPAIR and KEEP: once an operation is complete (assembly.c) it goes to the store as a
 * whole, and it is acknowledged when it is durable.
 */
#include <string.h>

#include "base/crc32c.h"
#include "engine/replica/internal.h"

/* A range's expected version is an upper limit. A block without a version may have lost its table
 * entry, and with it a newer write. */
static bool is_within_limit(const struct replica_request *req)
{
	return req->is_of_range && req->op.res == -ESTALE && req->op.expect &&
	       (req->op.expect < req->expect || !XBD_RULE(B3_LIMIT));
}

static bool is_full_write(const struct store_op *op)
{
	return op->count == XBD_OP_BLOCKS && op->kind == STORE_WRITE;
}

static void handle_written(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	struct replica_shard *sh = replica_find_shard(r, req->shard);
	uint8_t status = replica_status_of(op->res);

	XBD_ASSERT(sh && sh->writing > 0 && req->on_disk);
	if (is_within_limit(req)) {
		store_submit(r->store, op); /* it now expects the version that it found */
		return;
	}
	sh->writing--;
	if (is_full_write(op))
		replica_end_part(r);
	if (status == XBD_S_IO || status == XBD_S_NOSPACE) {
		r->counters.disk_errors++;
		replica_report(r, REPLICA_EVENT_DISK, req->shard, (uint64_t)-op->res);
	}
	if (req->type == XBD_T_WRITE) {
		if (status == XBD_S_OK) {
			r->counters.writes++;
			if (req->block < XBD_BOOK_AT)
				sh->written_at = r->now;
			replica_remember_done(r, req);
		}
		replica_queue_ack(r, req, status);
	} else {
		r->counters.repairs += status == XBD_S_OK;
		replica_answer_repair(r, req, status);
	}
	replica_remove_request(r, req);
	replica_continue_promise(r, sh);
}

/* The operation stays in the table of requests, so that messages that come again find it there. */
static void submit_request(struct replica *r, struct replica_shard *sh, struct replica_request *req,
			   const struct xbd_msg *m)
{
	struct store_op *op = &req->op;
	bool zero = req->flags & (XBD_F_ZERO | XBD_F_TRIM);

	XBD_ASSERT(!req->on_disk && !list_is_linked(&req->assembly));
	req->on_disk = true;
	op->kind = req->type == XBD_T_REPAIR ? STORE_REPAIR : zero ? STORE_ZERO : STORE_WRITE;
	op->flags = (req->flags & XBD_F_TRIM ? STORE_F_TRIM : 0) | (zero ? STORE_F_ZERO : 0);
	op->count = (uint16_t)req->count;
	op->shard = req->shard;
	op->block = req->block;
	op->ver = req->content;
	op->expect = req->expect;
	if (req->type == XBD_T_KEEP) {
		op->kind = STORE_KEEP;
		op->cut = req->expect;
	}
	if (req->flags & XBD_F_BAD)
		op->flags = STORE_F_BAD;
	op->urgency = replica_find_urgency(sh, req);
	op->crc = req->crc;
	op->done = handle_written;
	op->owner = r;
	sh->writing++;
	if (is_full_write(op))
		replica_begin_part(r);
	if (req->type == XBD_T_REPAIR)
		replica_submit_repair(r, sh, req, m->h.flags & XBD_F_MORE);
	else
		replica_submit_shared(r, sh, req);
}

/* A message without data: the blocks become zeroes. */
static void handle_zeroes(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m,
			  bool is_of_range)
{
	struct replica_request *req;

	if (replica_find_request(r, &m->h)) {
		r->counters.duplicates++;
		return;
	}
	req = replica_add_request(r, sh, m);
	if (!req)
		return;
	req->is_of_range = is_of_range;
	submit_request(r, sh, req, m);
}

/* The store gets the same write as if the zeroes had been sent, so replicas may get either form. */
static __attribute__((noinline)) void handle_allocation(struct replica *r, struct replica_shard *sh,
							const struct xbd_msg *m)
{
	struct replica_request *req = replica_find_request(r, &m->h);

	if (req && req->on_disk) {
		r->counters.duplicates++;
		return;
	}
	if (req) /* stray fragments, which were meant for an older store */
		replica_remove_request(r, req);
	req = replica_add_request(r, sh, m);
	if (!req)
		return;
	if (!replica_get_buffer(r, req, req->count)) {
		r->counters.no_buffer++;
		replica_remove_request(r, req);
		return;
	}
	req->flags = 0;
	memset(req->op.buf, 0, (size_t)req->count * XBD_BLOCK_SIZE);
	for (uint32_t i = 0; i < req->count; i++)
		req->crc[i] = crc32c_block(req->shard, req->block + i, req->ver, req->op.buf);
	submit_request(r, sh, req, m);
}

static void handle_operation(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct replica_request *req;

	XBD_ASSERT(m->h.shard == sh->id && m->h.count && m->h.count <= XBD_RANGE_BLOCKS);
	if (m->h.nfrag == 0) {
		if (xbd_is_allocation(&m->h))
			handle_allocation(r, sh, m);
		else
			handle_zeroes(r, sh, m, false);
		return;
	}
	req = replica_assemble(r, sh, m);
	if (req)
		submit_request(r, sh, req, m);
}

void replica_handle_write(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	if (replica_is_done(r, &m->h)) {
		r->counters.duplicates += 1 + m->more;
		if ((m->h.flags & XBD_F_RETRY) || m->h.nfrag == 0)
			replica_repeat_ack(r, sh, m);
		return;
	}
	handle_operation(r, sh, m);
}

/* The store repairs one block at a time. All blocks share one reply. */
static void handle_range(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct xbd_msg one = *m;

	one.h.count = 1;
	for (uint32_t left = m->h.count; left--; one.h.block++) {
		one.h.flags = m->h.flags | (left ? XBD_F_MORE : 0);
		handle_zeroes(r, sh, &one, true);
	}
}

void replica_handle_repair(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	if (m->h.count > 1)
		handle_range(r, sh, m);
	else
		handle_operation(r, sh, m);
}
