/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Read leases, and what travels with them: the commit point to the replica, damaged blocks and free
 * space to the owner.
 */
#include "engine/core/record.h"
#include "engine/replica/crash.h"
#include "engine/replica/internal.h"

#define STATE_EVERY_NS (1000 * NS_MS) /* commit points are made durable that often */
#define RESERVE_EVERY  8u /* replies: it shares a field with damage, which may never be repaired */

static void save_commit_point(struct replica *r, struct replica_shard *sh)
{
	struct replica_request *req;

	if (!sh->commit_point_dirty || sh->promise.phase != PROMISE_NONE)
		return;
	req = replica_begin_state(r, sh, NULL);
	if (!req)
		return;
	req->type = XBD_T_LEASE;
	sh->commit_point_dirty = false;
	replica_write_state(r, sh, req, replica_end_state_change);
}

/* The message may carry a newer commit point. It counts for content that is in sync only. */
static void take_commit_point(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);

	if (state->synced != XBD_VER_EPOCH(m->h.ver) ||
	    XBD_VER_EPOCH(m->h.commit) != state->synced || m->h.commit <= sh->commit_point)
		return;
	sh->commit_point = m->h.commit;
	sh->commit_point_dirty = true;
}

/*
 * An owner without a standby may skip renewals. The shard stays in use for longer, so that neither
 * a command nor a standby that starts meanwhile takes a short stall for the owner's death.
 */
static uint64_t allow_skipping(struct replica *r, struct replica_shard *sh)
{
	if (r->now < sh->watched_until && XBD_RULE(S11_POLLED))
		return 0;
	if (XBD_RULE(S12_IN_USE))
		sh->rests_until = r->now + XBD_UNWATCHED_LEASES * NS_MS * r->cfg.lease_ms;
	return XBD_LEASED_UNWATCHED;
}

static void answer_lease(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m,
			 uint8_t status)
{
	bool reserves = r->ops.find_room && !r->cfg.witness;
	struct xbd_send s = {
		.type = XBD_T_LEASED,
		.sender = replica_get_slot(r, sh->id),
		.status = status,
		.shard = sh->id,
		.count = XBD_LEASES_MAX,
		.ver = m->h.ver,
		.commit = XBD_KNOWS_REST | disk_report_encode(r->disk),
		.stamp = m->h.stamp,
	};

	XBD_ASSERT(m->h.shard == sh->id);
	if (status == XBD_S_OK && (!reserves || sh->leases++ % RESERVE_EVERY))
		replica_report_damage(r, sh, &s);
	if (status == XBD_S_OK && !s.flags)
		s.ver2 = replica_take_comparison_request(r, sh);
	if (status == XBD_S_OK && !s.flags && !m->h.ver2)
		s.ver2 |= allow_skipping(r, sh);
	if (!r->cfg.witness) {
		struct replica_space space = replica_find_space(r, sh->id);

		if (!s.flags) {
			s.block = space.reserve;
			s.ver2 |= replica_report_expendable(r, space.blocks);
		}
		s.commit |= space.blocks * XBD_BLOCK_SIZE | XBD_ROOM_SAID | XBD_FORWARDS;
		s.commit |= store_is_full(r->store) ? XBD_ROOM_NOSPACE : 0;
		if (space.reserve == XBD_LEASED_RESERVED || !store_free_space(r->store))
			replica_report(r, REPLICA_EVENT_DISK, sh->id, ENOSPC);
	}
	replica_send(r, m->from, &s);
}

void replica_handle_lease(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	XBD_ASSERT(m->h.type == XBD_T_LEASE && m->h.shard == sh->id);
	if (!replica_set_owner_peer(sh, m->h.ver, m->from))
		return;
	take_commit_point(r, sh, m);
	sh->keeps_cuts = m->h.block & XBD_LEASE_KEEPS_CUTS;
	if (sh->lease_epoch != XBD_VER_EPOCH(m->h.ver))
		sh->leases = 0;
	replica_extend_lease(r, sh, m);
	if (r->now - sh->state_written_at >= STATE_EVERY_NS)
		save_commit_point(r, sh);
	answer_lease(r, sh, m,
		     r->cfg.witness || replica_get_state(r, sh->id)->synced == sh->lease_epoch
			     ? XBD_S_OK
			     : XBD_S_NOTSYNCED);
}

void replica_handle_release(struct replica *r, const struct xbd_msg *m)
{
	struct replica_shard *sh = replica_find_shard(r, m->h.shard);
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver);
	uint64_t parked_until = 0;

	XBD_ASSERT(sh);
	replica_note_use(r, sh, m);
	/* An owner that parks its clients sends an idle LEASE next, which may arrive first. */
	if (m->h.ver < sh->owner_ver && sh->lease_epoch == epoch && r->now < sh->rests_until &&
	    XBD_VER_EPOCH(sh->owner_ver) == epoch)
		parked_until = sh->rests_until;
	if (sh->lease_epoch == epoch && !sh->closed)
		sh->leased_at = r->now;
	if (replica_get_state(r, sh->id)->prom == epoch && !parked_until) { /* else it is owned */
		sh->rests_until = 0;
		sh->closed = true;
		sh->owner_ver = max_u64(sh->owner_ver, m->h.ver);
	}
	/* No lease of this epoch has arrived since the start, so any other one runs on. */
	if (sh->lease_epoch != epoch)
		return;
	sh->lease_until = 0;
	sh->rests_until = parked_until;
	sh->keeps_cuts = m->h.block & XBD_LEASE_KEEPS_CUTS;
	take_commit_point(r, sh, m);
	sh->commit_point_dirty |= replica_was_open(replica_get_state(r, sh->id));
	save_commit_point(r, sh);
	replica_answer(r, m, m->from, XBD_T_RELEASED, XBD_S_OK);
	replica_continue_promise(r, sh);
}

/* A standby does not know where the owner is. The store keeps nothing of it. */
void replica_handle_want(struct replica *r, const struct xbd_msg *m)
{
	const struct replica_shard *sh = replica_find_shard(r, m->h.shard);
	struct xbd_send s = {
		.type = XBD_T_WANTED,
		.sender = replica_get_slot(r, m->h.shard),
		.shard = m->h.shard,
		.ver = m->h.ver,
		.ver2 = m->h.ver2,
		.commit = m->h.commit,
	};

	XBD_ASSERT(m->h.type == XBD_T_WANT);
	if (sh && m->h.commit == XBD_WANT_DONE) /* its sender polls too rarely to know the epoch */
		s.ver = XBD_VER(XBD_VER_EPOCH(sh->owner_ver), 0);
	if (sh && sh->owner_peer != NO_PEER && !sh->closed &&
	    XBD_VER_EPOCH(sh->owner_ver) == XBD_VER_EPOCH(s.ver))
		replica_send(r, sh->owner_peer, &s);
}
