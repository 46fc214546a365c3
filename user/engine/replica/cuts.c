/* SPDX-License-Identifier: BSD-2-Clause */
/* CUT and CUTS: which snapshots the store keeps versions for, and for which it is whole. */
#include "engine/replica/internal.h"

#define FREE_SHARE 10u /* a new snapshot needs this part of the store free */

static void handle_changed(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	struct replica_shard *sh = replica_find_shard(r, req->shard);
	struct xbd_send s = {
		.type = XBD_T_CUT_R,
		.sender = replica_get_slot(r, req->shard),
		.status = replica_status_of(op->res),
		.shard = req->shard,
		.ver = req->ver,
		.stamp = req->stamp,
	};

	XBD_ASSERT(sh && sh->writing > 0 && sh->cut.is_busy);
	sh->writing--;
	sh->cut.is_busy = false;
	sh->cut.status = s.status;
	replica_send(r, req->peer, &s);
	replica_put_request(r, req);
	replica_continue_promise(r, sh);
}

/* By the figures that `xbd df` shows. */
static bool is_nearly_full(const struct replica *r)
{
	struct store_info info;

	store_info(r->store, &info);
	return info.slots_free < info.slots / FREE_SHARE || !store_free_space(r->store);
}

/* After a snapshot, overwrites would fail that succeed now. */
static bool has_only_reserved_space(struct replica *r, uint32_t shard)
{
	uint64_t free_blocks = store_free_space(r->store) / XBD_BLOCK_SIZE;

	return r->ops.find_room && XBD_RULE(O9_NO_CUT) &&
	       free_blocks < r->ops.find_room(r->store, shard).reserved + XBD_OP_BLOCKS;
}

static uint8_t check_cut(struct replica *r, const struct xbd_msg *m)
{
	if (r->cfg.witness || !rec_has_book(&replica_get_state(r, m->h.shard)->rec) || !m->h.ver2 ||
	    m->h.commit < XBD_CUT_ADD || m->h.commit > XBD_CUT_NEW)
		return XBD_S_INVALID;
	if (m->h.commit == XBD_CUT_NEW &&
	    (is_nearly_full(r) || has_only_reserved_space(r, m->h.shard)))
		return XBD_S_NOSPACE;
	return XBD_S_OK;
}

/* Each request is carried out once: a late ADD and SEAL would revive a cut without its view. */
void replica_handle_cut(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	uint32_t peer = replica_get_owner_peer(sh, m);
	struct replica_request *req;
	uint8_t status;

	if (sh->cut.is_busy || (m->h.ver < sh->cut.ver && XBD_RULE(K15_ORDER))) {
		r->counters.duplicates++;
		return;
	}
	status = m->h.ver == sh->cut.ver ? sh->cut.status : check_cut(r, m);
	if (m->h.ver == sh->cut.ver || status != XBD_S_OK) {
		sh->cut = (struct replica_cut){.ver = m->h.ver, .status = status};
		replica_answer(r, m, peer, XBD_T_CUT_R, status);
		return;
	}
	req = replica_get_request(r);
	if (!req) {
		r->counters.no_buffer++;
		return;
	}
	req->shard = sh->id;
	req->ver = m->h.ver;
	req->stamp = m->h.stamp;
	req->peer = peer;
	req->op = (struct store_op){.kind = STORE_CUT,
				    .shard = sh->id,
				    .cut = m->h.ver2,
				    .done = handle_changed,
				    .owner = r};
	if (m->h.commit == XBD_CUT_SEAL || m->h.commit == XBD_CUT_DROP)
		req->op.flags = m->h.commit == XBD_CUT_SEAL ? STORE_F_SEAL : STORE_F_DROP;
	sh->cut = (struct replica_cut){.ver = m->h.ver, .is_busy = true};
	sh->writing++;
	store_submit(r->store, &req->op);
}

void replica_handle_cuts(struct replica *r, const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, m->h.shard);
	struct xbd_cut cuts[XBD_CUTS_MAX + 1];
	struct xbd_send s = {
		.type = XBD_T_CUTS_R,
		.sender = replica_get_slot(r, m->h.shard),
		.shard = m->h.shard,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
		.body = cuts,
	};
	size_t n = 0;

	if (!state || state->retired || m->h.ver2 != rec_volume_tag(&state->rec.volume))
		s.status = XBD_S_NOSHARD;
	else
		n = store_list_cuts(r->store, m->h.shard, m->h.commit, cuts, XBD_CUTS_MAX + 1);
	s.flags = n > XBD_CUTS_MAX ? XBD_F_MORE : 0;
	s.count = (uint16_t)min_u64(n, XBD_CUTS_MAX);
	s.body_len = s.count * (uint32_t)sizeof(*cuts);
	replica_send(r, m->from, &s);
}
