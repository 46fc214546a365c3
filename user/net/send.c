/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/send.h"

#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/probe.h"
#include "net/host_stack.h"
#include "net/offload/offload.h"
#include "net/peer/frag_len.h"

#define PEERS_PER_SEND 16u

/* What is to be sent: type, flags << 8, shard << 16, block << 32; version; body and its length. */
XBD_PROBE_DEFINE(net_send);

/*
 * Data leaves by AF_XDP only without copies. Else it goes by the UDP socket, where all data of a
 * turn for one peer is one large send (GSO): on veth that takes as long as AF_XDP in copy mode for
 * 2 packets, and a sixth of that for 128. Probes of a length go the way that data does.
 */
static bool suits_xdp(const struct net *n, const struct xbd_send *s)
{
	bool is_long = s->crc || (s->type == XBD_T_PONG && s->body_len);

	return (n->zerocopy || !is_long) && !n->info.offload_why[OFFLOAD_AF_XDP_BACK][0];
}

bool send_by_xdp(struct net *n, struct peer *to, const struct xbd_send *s)
{
	const struct peer *one = to;
	uint32_t frag_len;

	if (!n->uses_xdp || n->side == XBD_SIDE_CLIENT) /* fan-out and relay need the socket */
		return false;
	frag_len = frag_len_for(&n->frag, &one, 1);
	return host_stack_may_bypass(n, to, s->crc ? frag_len : s->body_len) &&
	       xdp_ports_send(n->xdp, to, s, &n->kr, frag_len);
}

/*
 * To at most PEERS_PER_SEND peers. The ways, best first: one packet for several replicas, which a
 * BPF program copies; AF_XDP, for each peer by itself; the UDP socket, for all that are left.
 */
static void send_to_some(struct net *n, const uint32_t *all, unsigned count,
			 const struct xbd_send *s)
{
	const struct peer *to[PEERS_PER_SEND];
	uint32_t peers[PEERS_PER_SEND];
	struct xbd_send own = *s;
	unsigned left = 0;

	XBD_ASSERT(count <= PEERS_PER_SEND);
	memcpy(peers, all, count * sizeof(*peers));
	count = offload_send(n, peers, count, &own);
	for (unsigned i = 0; i < count; i++) {
		struct peer *p;

		if (peers[i] >= PEERS_MAX || !n->peers.peer[peers[i]].used) {
			n->count.tx_dropped++;
			continue;
		}
		p = &n->peers.peer[peers[i]];
		if (suits_xdp(n, s) && send_by_xdp(n, p, &own))
			continue;
		p->flow.socket_next = false;
		to[left++] = p;
	}
	if (left)
		udp_send(n->udp, to, s->relayed && s->commit ? 1 : left, &own, &n->kr,
			 frag_len_for(&n->frag, to, left));
}

void send_message(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s)
{
	XBD_PROBE(net_send,
		  s->type | (uint32_t)s->flags << 8 | s->shard << 16 | (uint64_t)s->block << 32,
		  s->ver, s->body, s->body_len);
	for (unsigned at = 0; at < count; at += PEERS_PER_SEND) {
		unsigned left = count - at;

		send_to_some(n, peers + at, min_u64(left, PEERS_PER_SEND), s);
	}
}
