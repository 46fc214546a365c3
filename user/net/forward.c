/* SPDX-License-Identifier: BSD-2-Clause */
/* Relayed writes: which nodes take part, and how a head's daemon forwards a packet. */
#include <string.h>

#include "base/assert.h"
#include "net/private.h"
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
	if (peer >= PEERS_MAX || !n->peers.peer[peer].used ||
	    is_this_host(&n->peers.peer[peer].key))
		return (struct xbd_endpoint){0};
	return peer_endpoint(&n->peers.peer[peer].key);
}

/* A link-local address is on the owner's link. NULL = the socket cannot send there. */
static const struct peer *find_target(struct net *n, const struct xbd_endpoint *at,
				      const struct peer *owner)
{
	struct peer_key key = {.port = at->port};
	uint32_t i;

	memcpy(&key.addr, at->a.b, sizeof(key.addr));
	if (IN6_IS_ADDR_LINKLOCAL(&key.addr))
		key.scope = owner->key.scope;
	i = at->port ? peers_get(&n->peers, &key, false) : PEER_NONE;
	return i == PEER_NONE ? NULL : &n->peers.peer[i];
}

void net_forward(struct net *n, const struct xbd_msg *m, const struct xbd_place *place)
{
	const struct peer *to[XBD_REPLICAS_MAX], *owner = &n->peers.peer[m->from];
	uint8_t targets = xbd_relay_targets(&m->h);
	unsigned count = 0;

	XBD_ASSERT(n->side == XBD_SIDE_STORE && m->from < PEERS_MAX);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		if (!(targets >> i & 1))
			continue;
		to[count] = find_target(n, &place->to[i], owner);
		if (to[count])
			count++;
		else
			n->count.tx_dropped++;
	}
	for (uint32_t i = 0; count && i <= m->more; i++) {
		struct xbd_msg one = run_fragment(m, i);

		udp_forward(n->udp, to, count, &one, &n->kr);
	}
}
