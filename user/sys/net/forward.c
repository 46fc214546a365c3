/* SPDX-License-Identifier: BSD-2-Clause */
/* Relayed writes: which nodes take part, and how a head's daemon forwards a packet. */
#include <string.h>

#include "base/assert.h"
#include "base/bits.h"
#include "sys/net/send.h"
#include "proto/relay.h"

static bool is_this_host(const struct peer_key *key)
{
	struct sockaddr_storage sa;
	struct iface any;

	if (peer_key_is_ipv4(key) && key->addr.s6_addr[12] == IN_LOOPBACKNET)
		return true;
	peer_sockaddr(key, &sa);
	return !iface_find(&any, NULL, (struct sockaddr *)&sa);
}

struct xbd_endpoint net_remote_address(const struct net *n, uint32_t peer)
{
	if (peer >= n->peers.count || !n->peers.peer[peer].used ||
	    is_this_host(&n->peers.peer[peer].key))
		return (struct xbd_endpoint){0};
	return peer_endpoint(&n->peers.peer[peer].key);
}

/* A link-local address is on the owner's link. NULL = the socket cannot send there. */
static struct peer *find_target(struct net *n, const struct xbd_endpoint *at,
				const struct peer *owner)
{
	struct peer_key key = {.port = at->port};
	uint32_t i;

	memcpy(&key.addr, at->a.b, sizeof(key.addr));
	if (IN6_IS_ADDR_LINKLOCAL(&key.addr))
		key.scope = owner->key.scope;
	i = at->port ? peers_get(&n->peers, &key, false) : PEER_NONE;
	if (i == PEER_NONE)
		return NULL;
	n->peers.peer[i].socket = udp_find_nearest(n->udp, &key);
	return &n->peers.peer[i];
}

static bool forward_by_xdp(struct net *n, struct peer *to, const struct xbd_msg *m)
{
	bool suits = n->data_by_xdp && !n->info.offload_why[OFFLOAD_AF_XDP_BACK][0];
	struct xdp *x = suits ? send_find_xdp(n, to, m->body_len) : NULL;

	return x && xdp_forward(x, to, m, &n->kr);
}

void net_forward(struct net *n, const struct xbd_msg *m, const struct xbd_place *place)
{
	const struct peer *to[XBD_REPLICAS_MAX], *owner = &n->peers.peer[m->from];
	uint8_t targets = xbd_relay_targets(&m->h);
	unsigned count = 0;

	XBD_ASSERT(n->side == XBD_SIDE_STORE && m->from < n->peers.count);
	FOR_BITS (i, targets) {
		struct peer *p = find_target(n, &place->to[i], owner);

		if (!p) {
			n->count.tx_dropped += 1 + m->more;
		} else if (!forward_by_xdp(n, p, m)) {
			p->flow.socket_next = false;
			to[count++] = p;
		}
	}
	for (uint32_t i = 0; count && i <= m->more; i++) {
		struct xbd_msg one = run_fragment(m, i);

		udp_forward(n->udp, to, count, &one, &n->kr);
	}
}
