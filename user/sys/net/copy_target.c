/* SPDX-License-Identifier: BSD-2-Clause */
/* Nodes do not know each other: the owner names the target of each COPY as it sees that node. */
#include <string.h>

#include "sys/net/path_switch.h"

static const struct peer *find_peer(const struct net *n, uint32_t handle)
{
	return handle < n->peers.count && n->peers.peer[handle].used ? &n->peers.peer[handle]
								     : NULL;
}

/* Of the addresses that work, the one that is most likely on the subnet of `from`. */
static const struct peer_key *find_nearest(const struct net *n, const struct peer *to,
					   const struct peer_key *from)
{
	const struct peer_key *best = &to->key;

	for (uint8_t a = 0; to->paths && a < to->paths->choice.naddresses; a++) {
		const struct peer_key *key = &n->peers.peer[to->paths->handle[a]].key;

		if (path_get_state(&to->paths->choice, a) == PATH_GOOD &&
		    to->paths->choice.address[a].home_since &&
		    peer_key_common_bits(key, from) > peer_key_common_bits(best, from))
			best = key;
	}
	return best;
}

bool net_describe_copy_target(const struct net *n, uint32_t source, uint32_t target,
			      struct xbd_copy_target *out)
{
	const struct peer *both[] = {find_peer(n, source), find_peer(n, target)};
	const struct peer_key *from, *to;

	if (!both[0] || !both[1])
		return false;
	from = &both[0]->key;
	to = find_nearest(n, both[1], from);
	/* elsewhere, a loopback or link-local address means another host */
	if (peer_key_is_ipv4(from) != peer_key_is_ipv4(to) ||
	    peer_key_is_loopback(from) != peer_key_is_loopback(to) || from->scope != to->scope)
		return false;
	*out = (struct xbd_copy_target){.port = to->port,
					.frag_len = (uint16_t)frag_len_for(&n->frag, both, 2)};
	memcpy(out->addr, &to->addr, sizeof(out->addr));
	return true;
}

uint32_t net_find_copy_target(struct net *n, uint32_t owner, const struct xbd_copy_target *to)
{
	const struct peer *asker = find_peer(n, owner);
	struct peer_key key = {.port = to->port};
	uint32_t handle;
	uint8_t key_id;

	if (!asker || !to->port || !frag_len_is_valid(to->frag_len))
		return PEER_NONE;
	memcpy(&key.addr, to->addr, sizeof(key.addr));
	if (IN6_IS_ADDR_LINKLOCAL(&key.addr))
		key.scope = asker->key.scope;
	key_id = asker->asks_with;
	n->peers.now_ns = loop_now(n->l);
	handle = peers_get(&n->peers, &key, false);
	if (handle == PEER_NONE)
		return PEER_NONE;
	/* The target accepts the owner's key at every step of a key rotation. */
	n->peers.peer[handle].asks_with = key_id;
	n->peers.peer[handle].socket = udp_find_nearest(n->udp, &key);
	n->peers.peer[handle].frag_len = to->frag_len;
	return handle;
}
