/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * COPY: this store is the source of a resync. It sends the target exactly the REPAIRs that the
 * owner would have sent, and decides nothing. The target replies to the owner; this store replies
 * only for blocks that it cannot send.
 */
#include <string.h>

#include "base/bits.h"
#include "engine/replica/internal.h"

/* `blocks`: a bitmap of the request's blocks. */
static void report_unsent(struct replica *r, const struct replica_request *req, uint64_t blocks,
			  uint8_t flags, uint8_t status)
{
	struct xbd_send s = {
		.type = XBD_T_COPY_R,
		.flags = flags,
		.sender = replica_get_slot(r, req->shard),
		.status = status,
		.shard = req->shard,
		.block = req->block - req->block % XBD_REGION_BLOCKS,
		.ver = req->ver,
		.commit = blocks << req->block % XBD_REGION_BLOCKS,
		.stamp = req->stamp,
	};

	if (blocks)
		replica_send(r, req->peer, &s);
}

static void send_repairs(struct replica *r, const struct replica_request *req, uint64_t blocks)
{
	const struct xbd_copy *order = &req->u.copy.order;
	uint32_t target = r->ops.find_target(r->ctx, req->peer, &order->target);

	if (target == NO_PEER) {
		report_unsent(r, req, blocks, 0, XBD_S_INVALID);
		return;
	}
	FOR_BITS (i, blocks) {
		struct xbd_send s = {
			.type = XBD_T_REPAIR,
			.flags = XBD_F_COPIED | (blocks >> i > 1 ? XBD_F_MORE : 0),
			.sender = order->target.slot,
			.count = 1,
			.shard = req->shard,
			.block = req->block + i,
			.ver = req->ver,
			.ver2 = order->block[i].expect,
			.commit = order->block[i].ver,
			.stamp = req->stamp + replica_get_held_us(r, req->active_at) * 1000ull,
			.body = req->op.buf + (size_t)i * XBD_BLOCK_SIZE,
			.body_len = XBD_BLOCK_SIZE,
			.crc = &req->u.copy.held[i].crc,
		};

		r->counters.repairs_sent++;
		replica_send(r, target, &s);
	}
}

static void send_blocks(struct replica *r, const struct replica_request *req)
{
	uint64_t good = 0, damaged = 0, changed = 0;

	for (uint32_t i = 0; i < req->count; i++) {
		const struct store_block *b = &req->u.copy.held[i];

		if (b->flags & XBD_F_BAD) {
			damaged |= bit64(i);
			replica_report(r, REPLICA_EVENT_BAD_BLOCK, req->shard, req->block + i);
		} else if (b->ver != req->u.copy.order.block[i].ver || !b->crc) {
			changed |= bit64(i);
		} else {
			good |= bit64(i);
		}
	}
	report_unsent(r, req, damaged, XBD_F_BAD, XBD_S_OK);
	report_unsent(r, req, changed, 0, XBD_S_CONFLICT);
	if (good)
		send_repairs(r, req, good);
}

static void handle_read(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	uint8_t status = replica_status_of(op->res);

	r->counters.disk_errors += status == XBD_S_IO;
	if (status == XBD_S_OK)
		send_blocks(r, req);
	else
		report_unsent(r, req, bit_range(0, req->count), 0, status);
	replica_remove_request(r, req);
}

/* Each range of adjacent blocks is one read from the store. */
void replica_handle_copy(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct xbd_msg part = *m;
	struct xbd_copy order;
	uint32_t taken = 0;

	codec_copy_body(&order, m);
	if (count_bits(m->h.commit) != m->h.count || order.target.slot >= XBD_REPLICAS_MAX) {
		replica_answer(r, m, replica_get_owner_peer(sh, m), XBD_T_COPY_R, XBD_S_INVALID);
		return;
	}
	for (uint64_t left = m->h.commit; left; taken += part.h.count) {
		uint64_t range = take_bit_range(&left);
		struct replica_request *req;

		part.h.block = m->h.block + first_bit(range);
		part.h.count = (uint16_t)count_bits(range);
		req = replica_prepare_read(r, sh, &part);
		if (!req)
			continue;
		req->u.copy.order.target = order.target;
		memcpy(req->u.copy.order.block, &order.block[taken],
		       req->count * sizeof(*order.block));
		req->op.blocks = req->u.copy.held;
		req->op.done = handle_read;
		replica_submit_shared(r, sh, req);
	}
}
