/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/relay_peers.h"

#include <string.h>

#include "engine/coordinator/state/effects.h"

#define ASK_MAX_NS (2000 * NS_MS)

void co_set_node_address(struct co *co, uint32_t node, const struct xbd_endpoint *at)
{
	XBD_ASSERT(node < CO_NODES_MAX);
	read_paths_set_local(&co->read_paths, node, !at->port);
	if (!memcmp(&co->relay.address[node], at, sizeof(*at)))
		return;
	co->relay.address[node] = *at;
	co->relay.generation++;
}

/* Confirmations count for one epoch, one set of nodes and one set of addresses. */
static void forget_outdated(struct co_shard *sh)
{
	struct co_relay_peers *p = &sh->peers;
	struct co_relay_peers fresh = {.generation = sh->co->relay.generation,
				       .backoff_ns = CTL_FIRST_NS};

	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		fresh.node[i] = sh->replica[i].node;
	if (XBD_VER_EPOCH(p->since) == sh->epoch && p->generation == fresh.generation &&
	    !memcmp(p->node, fresh.node, sizeof(p->node)))
		return;
	fresh.since = co_new_request_number(sh);
	*p = fresh;
}

static void send_peer(struct co_shard *sh, uint8_t head, uint8_t target)
{
	const struct xbd_endpoint *at = &sh->co->relay.address[sh->replica[target].node];
	struct xbd_send s = {
		.type = XBD_T_PEER,
		.shard = sh->id,
		.block = target,
		.count = __builtin_bswap16(at->port),
		.ver = co_new_request_number(sh),
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	memcpy(&s.ver2, &at->a.b[0], sizeof(s.ver2));
	memcpy(&s.commit, &at->a.b[8], sizeof(s.commit));
	co_send_optional(sh, bit8(head), &s);
}

uint8_t co_relay_peers_announce(struct co_shard *sh, uint8_t slots)
{
	struct co_relay_peers *p = &sh->peers;
	const struct co *co = sh->co;
	uint8_t remote = 0;
	bool sent = false;

	FOR_BITS (i, slots)
		if (co->relay.address[sh->replica[i].node].port)
			remote |= bit8(i);
	if (count_bits(remote) < 2)
		return 0;
	forget_outdated(sh);
	if (co->now < p->ask_at)
		return remote;
	FOR_BITS (head, remote) {
		FOR_BITS (target, remote & ~p->known[head] & ~bit8(head)) {
			send_peer(sh, head, target);
			sent = true;
		}
	}
	if (sent) {
		p->ask_at = co->now + p->backoff_ns;
		p->backoff_ns = backoff_next(p->backoff_ns, CTL_FIRST_NS, ASK_MAX_NS);
	}
	return remote;
}

uint8_t co_relay_peers_known(const struct co_shard *sh, uint8_t head)
{
	return sh->peers.known[head];
}

void co_relay_peers_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	if (slot < XBD_REPLICAS_MAX && m->h.block < XBD_REPLICAS_MAX && m->h.ver > sh->peers.since)
		sh->peers.known[slot] |= bit8(m->h.block);
}
