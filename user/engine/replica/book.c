/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * BOOK: any host reads a volume's book without taking the volume from its owner. One store may lag
 * or hold a write that is not complete, so the reply says how new its content is.
 */
#include "engine/replica/crash.h"
#include "engine/replica/internal.h"

static void handle_read(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	const struct xbd_state *state = replica_get_state(r, req->shard);
	bool is_list = op->kind == STORE_LIST;
	struct xbd_send s = {
		.type = XBD_T_BOOK_R,
		.sender = XBD_SLOT_NONE,
		.status = replica_status_of(op->res),
		.shard = req->shard,
		.block = req->block,
		.count = (uint16_t)req->count,
		.ver = req->ver,
		.commit = state ? state->synced : 0,
		.stamp = req->stamp,
	};

	if (!op->res && !is_list && req->u.blocks[0].flags & XBD_F_BAD) {
		s.status = XBD_S_IO;
		s.ver2 = req->u.blocks[0].ver; /* a failed disk names none */
	}
	if (s.status == XBD_S_OK) {
		if (replica_has_crashed(r, replica_find_shard(r, req->shard)))
			s.block |= XBD_PROMISED_CRASHED;
		s.ver2 = is_list ? 0 : req->u.blocks[0].ver;
		s.body = is_list ? (void *)req->u.list
				 : op->buf + (size_t)req->count * XBD_BOOK_PART;
		s.body_len = XBD_BOOK_PART;
	}
	replica_send(r, req->peer, &s);
	replica_put_request(r, req);
}

static uint8_t check_book(const struct xbd_state *state, const struct xbd_msg *m)
{
	if (!state || state->retired || m->h.ver2 != rec_volume_tag(&state->rec.volume))
		return XBD_S_NOSHARD;
	return state->synced ? XBD_S_OK : XBD_S_NOTSYNCED;
}

void replica_handle_book(struct replica *r, const struct xbd_msg *m)
{
	uint8_t status = check_book(replica_get_state(r, m->h.shard), m);
	bool is_list = m->h.count == XBD_BOOK_LIST;
	struct replica_request *req;

	if (status != XBD_S_OK) {
		replica_answer(r, m, m->from, XBD_T_BOOK_R, status);
		return;
	}
	req = replica_get_request(r);
	if (!req || (!is_list && !replica_get_buffer(r, req, 1))) {
		r->counters.no_buffer++;
		if (req)
			replica_put_request(r, req);
		return;
	}
	req->shard = req->op.shard = m->h.shard;
	req->block = m->h.block;
	req->count = m->h.count;
	req->ver = m->h.ver;
	req->stamp = m->h.stamp;
	req->peer = m->from;
	req->op.kind = is_list ? STORE_LIST : STORE_READ;
	req->op.block = XBD_BOOK_AT + m->h.block - (is_list ? m->h.block % XBD_REGION_BLOCKS : 0);
	req->op.count = is_list ? XBD_REGION_BLOCKS : 1;
	if (is_list)
		req->op.list = req->u.list;
	else
		req->op.blocks = req->u.blocks;
	req->op.done = handle_read;
	req->op.owner = r;
	store_submit(r->store, &req->op);
}
