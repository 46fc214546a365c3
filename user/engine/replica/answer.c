/* SPDX-License-Identifier: BSD-2-Clause */
/* What leaves the replica: answers to messages, and reports to the daemon. */
#include "engine/replica/internal.h"

#define REFUSE_EVERY_NS (1 * NS_MS) /* answers to messages of a wrong epoch, per shard */

/* A list has one figure of free space, but shards differ on a store that is short of it. */
static bool shares_space(const struct replica *r, const struct xbd_send *s)
{
	return !s->commit || !r->leased_space || s->commit == r->leased_space ||
	       !XBD_RULE(O9_OWN_REPLY);
}

void replica_send(struct replica *r, uint32_t peer, const struct xbd_send *s)
{
	XBD_ASSERT(s->type && s->shard < XBD_SHARDS_MAX);
	if (!r->gathers_leased || !shares_space(r, s) || !lease_list_add_answer(&r->leased, s)) {
		r->ops.send(r->ctx, peer, s);
		return;
	}
	if (s->commit)
		r->leased_space = s->commit;
	r->leased_unwatched &= s->ver2;
}

void replica_gather_leased(struct replica *r)
{
	XBD_ASSERT(!r->gathers_leased);
	r->gathers_leased = true;
	r->leased.count = 0;
	r->leased_space = 0;
	r->leased_unwatched = XBD_LEASED_UNWATCHED;
}

void replica_send_gathered(struct replica *r, const struct xbd_msg *m)
{
	struct xbd_send s;

	XBD_ASSERT(r->gathers_leased && m->h.type == XBD_T_LEASES);
	r->gathers_leased = false;
	if (!r->leased.count)
		return;
	s = lease_list_message(&r->leased, XBD_T_LEASES_R, m->h.stamp, r->leased_space);
	s.ver2 = r->leased_unwatched;
	replica_send(r, m->from, &s);
}

void replica_report(struct replica *r, enum replica_event what, uint32_t shard, uint64_t arg)
{
	if (r->ops.event)
		r->ops.event(r->ctx, what, shard, arg);
}

uint8_t replica_status_of(int err)
{
	XBD_ASSERT(err <= 0);
	switch (err) {
	case 0:
		return XBD_S_OK;
	case -ENOSPC:
		return XBD_S_NOSPACE;
	case -ESTALE:
		return XBD_S_CONFLICT;
	case -ENODATA:
		return XBD_S_NOTWHOLE;
	case -XBD_ENOTFOUND:
		return XBD_S_NOSHARD;
	default:
		return XBD_S_IO;
	}
}

void replica_answer(struct replica *r, const struct xbd_msg *m, uint32_t peer, uint8_t type,
		    uint8_t status)
{
	struct xbd_send s = {
		.type = type,
		.sender = replica_get_slot(r, m->h.shard),
		.status = status,
		.shard = m->h.shard,
		.block = m->h.block,
		.count = type == XBD_T_DATA	? m->h.count
			 : type == XBD_T_LIST_R ? XBD_REGION_BLOCKS
			 : type == XBD_T_LEASED ? XBD_LEASES_MAX
						: 0,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
	};

	replica_send(r, peer, &s);
}

void replica_answer_stale(struct replica *r, const struct xbd_msg *m, uint32_t promised)
{
	struct xbd_send s = {
		.type = XBD_T_STALE,
		.sender = replica_get_slot(r, m->h.shard),
		.shard = m->h.shard,
		.block = m->h.block,
		.ver = XBD_VER(promised, 0),
		.ver2 = m->h.ver,
		.stamp = m->h.stamp,
	};

	XBD_ASSERT(promised >= XBD_VER_EPOCH(m->h.ver));
	replica_send(r, m->from, &s);
}

bool replica_may_refuse(const struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	XBD_ASSERT(r->now >= sh->refused_at);
	if (m->h.type == XBD_T_REPAIR && m->h.flags & XBD_F_COPIED)
		return false;
	if (sh->refused_at && r->now - sh->refused_at < REFUSE_EVERY_NS)
		return false;
	sh->refused_at = r->now;
	return true;
}
