/* SPDX-License-Identifier: BSD-2-Clause */
/* The head of a relay: learns its peers' addresses from the owner, and forwards writes to them. */
#include "proto/relay.h"
#include "engine/replica/internal.h"

void replica_handle_peer(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct replica_peers *p = &sh->peers;
	uint32_t slot = m->h.block, epoch = XBD_VER_EPOCH(m->h.ver);
	struct xbd_send s = {
		.type = XBD_T_PEER_R,
		.sender = replica_get_slot(r, sh->id),
		.shard = sh->id,
		.block = slot,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
	};

	if (slot >= XBD_REPLICAS_MAX)
		return;
	if (p->epoch != epoch)
		*p = (struct replica_peers){.epoch = epoch};
	if (m->h.ver <= p->ver[slot]) /* late or replayed: the peer may have moved since */
		return;
	p->ver[slot] = m->h.ver;
	p->place.to[slot] = xbd_peer_address(&m->h);
	replica_send(r, m->from, &s);
}

void replica_forward(struct replica *r, const struct replica_shard *sh, const struct xbd_msg *m)
{
	uint8_t targets = xbd_relay_targets(&m->h);

	if (!targets || sh->peers.epoch != XBD_VER_EPOCH(m->h.ver))
		return;
	if (xbd_relay_head(&m->h) != replica_get_slot(r, sh->id) && XBD_RULE(RELAY_HEAD))
		return;
	/* A copy is the same packet. If a peer's address leads back here, it would loop. */
	if (m->from != sh->owner_peer && XBD_RULE(RELAY_ONCE))
		return;
	r->counters.forwarded += 1 + m->more;
	r->ops.forward(r->ctx, m, &sh->peers.place);
}
