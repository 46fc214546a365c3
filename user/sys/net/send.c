/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/send.h"

#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/probe.h"
#include "sys/net/host_stack.h"
#include "sys/net/offload/offload.h"
#include "sys/net/peer/frag_len.h"
#include "proto/relay.h"

#define PEERS_PER_SEND 16u

/* What is to be sent: type, flags << 8, shard << 16, block << 32; version; body and its length. */
XBD_PROBE_DEFINE(net_send);

/* Probes of length and delay go the way that data does. An export retransmits by its socket. */
static bool suits_xdp(const struct net *n, const struct xbd_send *s)
{
	bool is_long = s->crc || (s->type == XBD_T_PONG && s->body_len);

	if (n->side == XBD_SIDE_CLIENT)
		return n->data_by_xdp && !n->info.offload_why[OFFLOAD_AF_XDP_OUT][0] &&
		       (s->type == XBD_T_WRITE || s->type == XBD_T_READ ||
			(s->type == XBD_T_PING && s->count)) &&
		       !(s->flags & XBD_F_RETRY);
	return (!is_long || n->data_by_xdp) && !n->info.offload_why[OFFLOAD_AF_XDP_BACK][0];
}

struct xdp *send_find_xdp(struct net *n, struct peer *to, uint32_t body_len)
{
	return n->uses_xdp && host_stack_may_bypass(n, to, body_len)
		       ? xdp_ports_get(n->xdp, to->link.port)
		       : NULL;
}

unsigned send_by_xdp(struct net *n, uint32_t *peers, unsigned count, const struct xbd_send *s,
		     uint32_t frag_len)
{
	bool is_encoded = false;
	struct codec_iter it;
	unsigned left = 0;

	for (unsigned i = 0; i < count; i++) {
		struct peer *p = &n->peers.peer[peers[i]];
		struct xdp *x = send_find_xdp(n, p, s->crc ? frag_len : s->body_len);

		if (x && !is_encoded) {
			codec_begin(&it, s, &n->kr, frag_len);
			is_encoded = true;
		}
		if (!x || !xdp_send(x, p, &it, &n->kr))
			peers[left++] = peers[i];
	}
	return left;
}

/*
 * To at most PEERS_PER_SEND peers. The ways, best first: AF_XDP; one packet for several replicas,
 * which a BPF program copies; the UDP socket, for all that are left.
 */
static void send_to_some(struct net *n, const uint32_t *all, unsigned listed,
			 const struct xbd_send *s)
{
	const struct peer *to[PEERS_PER_SEND];
	uint32_t peers[PEERS_PER_SEND], frag_len;
	bool to_head = s->relayed && s->commit;
	struct xbd_send own = *s;
	unsigned count = 0, left;

	XBD_ASSERT(listed <= PEERS_PER_SEND);
	for (unsigned i = 0; i < listed; i++) {
		if (all[i] >= n->peers.count || !n->peers.peer[all[i]].used) {
			n->count.tx_dropped++;
			continue;
		}
		to[count] = &n->peers.peer[all[i]];
		peers[count++] = all[i];
	}
	frag_len = s->crc ? frag_len_for(&n->frag, to, count) : XBD_FRAG_MIN;
	left = to_head ? min_u64(count, 1) : count;
	if (n->uses_xdp && suits_xdp(n, s)) {
		if (s->type == XBD_T_WRITE && !s->relayed)
			own.stamp = xbd_mark_stamp(s->stamp, XBD_SENT_ALONE);
		left = send_by_xdp(n, peers, left, &own, frag_len);
		own.stamp = s->stamp;
	}
	for (unsigned i = 0; i < left; i++)
		n->peers.peer[peers[i]].flow.socket_next = false;
	left = left ? offload_send(n, peers, left, &own) : 0;
	for (unsigned i = 0; i < left; i++)
		to[i] = &n->peers.peer[peers[i]];
	if (left)
		udp_send(n->udp, to, left, &own, &n->kr, frag_len);
}

/* One send for the local replica too. AF_XDP is cheaper for the others. Returns those left. */
static unsigned share_with_local(struct net *n, uint32_t *peers, unsigned count,
				 const struct xbd_send *s)
{
	struct xbd_send own = *s;

	if (s->type != XBD_T_WRITE || (n->uses_xdp && suits_xdp(n, s)))
		return count;
	for (unsigned i = 0; i < count; i++)
		if (peers[i] < n->peers.count)
			n->peers.peer[peers[i]].flow.socket_next = false;
	return offload_send(n, peers, count, &own);
}

/* Else peers on this host get their own message: it takes longer fragments, and another batch. */
static void send_by_locality(struct net *n, const uint32_t *all, unsigned listed,
			     const struct xbd_send *s)
{
	uint32_t peers[2][PEERS_PER_SEND] = {0}, left[PEERS_PER_SEND];
	unsigned count[2] = {0};

	memcpy(left, all, listed * sizeof(*all));
	listed = share_with_local(n, left, listed, s);
	for (unsigned i = 0; i < listed; i++) {
		bool is_local = left[i] < n->peers.count && n->peers.peer[left[i]].is_local;

		peers[is_local][count[is_local]++] = left[i];
	}
	for (unsigned i = 0; i < 2; i++)
		if (count[i])
			send_to_some(n, peers[i], count[i], s);
}

void send_message(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s)
{
	XBD_PROBE(net_send,
		  s->type | (uint32_t)s->flags << 8 | s->shard << 16 | (uint64_t)s->block << 32,
		  s->ver, s->body, s->body_len);
	for (unsigned at = 0; at < count; at += PEERS_PER_SEND) {
		unsigned some = min_u64(count - at, PEERS_PER_SEND);

		if (n->has_local && some > 1 && !s->relayed)
			send_by_locality(n, peers + at, some, s);
		else
			send_to_some(n, peers + at, some, s);
	}
}
