/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/signing.h"

#include <string.h>

#include "base/time.h"
#include "sys/keys/keys.h"
#include "sys/net/send.h"

#define REFUSE_NS NS_MS /* between answers to senders without a key */

static bool is_key_in_use(const struct net *n, unsigned id)
{
	return loop_now(n->l) < n->key_use[id].until_ns;
}

static void note_key_use(struct net *n, const struct xbd_msg *m)
{
	bool rests = (m->h.type == XBD_T_LEASE || m->h.type == XBD_T_LEASES) && m->h.ver2;
	uint64_t until = loop_now(n->l) + (rests ? XBD_HEARD_REST_MS : XBD_HEARD_MS) * NS_MS;
	struct net_key_use *use = &n->key_use[m->h.key];

	use->from = m->from;
	if (until > use->until_ns)
		use->until_ns = until;
}

static void fill_keys(const struct net *n, struct xbd_keys *k)
{
	memset(k, 0, sizeof(*k));
	k->known = (uint8_t)n->kr.live;
	for (unsigned id = 0; id < XBD_KEYS; id++) {
		k->fingerprint[id] = n->kr.fingerprint[id];
		if (!is_key_in_use(n, id))
			continue;
		k->heard |= (uint8_t)(1u << id);
		memcpy(k->from[id], &n->peers.peer[n->key_use[id].from].key.addr,
		       sizeof(k->from[id]));
	}
}

/*
 * Answers the question which keys are known here. A sender that has one of them gets the whole
 * list. Any other sender is only told that its key is wrong; that answer is no longer than the
 * question, and rare, so that nobody can flood a third host with it.
 */
static void answer_keys(struct net *n, const struct xbd_msg *m)
{
	bool has_key = n->kr.live >> m->h.key & 1;
	struct xbd_keys keys;
	struct xbd_send s = {
		.type = XBD_T_KEYS_R,
		.sender = XBD_SLOT_NONE,
		.status = has_key ? XBD_S_OK : XBD_S_INVALID,
		.shard = m->h.shard,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
		.body = has_key ? &keys : NULL,
		.body_len = has_key ? sizeof(keys) : 0,
	};

	if (!has_key && loop_now(n->l) - n->refused_ns < REFUSE_NS)
		return;
	if (!has_key)
		n->refused_ns = loop_now(n->l);
	fill_keys(n, &keys);
	n->kr.use = m->h.key;
	send_message(n, &m->from, 1, &s);
}

int signing_check(struct net *n, struct xbd_msg *m)
{
	if (n->side == XBD_SIDE_CLIENT && m->h.key != n->signs && !xbd_type_open(m->h.type))
		return XBD_V_KEY;
	return seal_open(n->sealer, &n->kr, m);
}

bool signing_is_stranger(const struct net *n, const struct xbd_msg *m)
{
	return xbd_type_open(m->h.type) && !(n->kr.live >> m->h.key & 1);
}

bool signing_take_message(struct net *n, const struct xbd_msg *m)
{
	struct peer *p = &n->peers.peer[m->from];
	uint8_t id = m->h.key;

	if (m->h.type == XBD_T_KEYS)
		answer_keys(n, m);
	/* With the public key anybody can send this in any name: it must change nothing. */
	if (xbd_type_open(m->h.type))
		return true;
	if (n->kr.live >> p->asks_with & 1 && keys_follows(id, p->asks_with))
		return false; /* the peer has a newer key: this is an old packet, or a copy of one
			       */
	p->asks_with = id;
	note_key_use(n, m);
	return false;
}

void signing_choose_key(struct net *n, uint32_t peer)
{
	uint8_t id = peer < n->peers.count ? n->peers.peer[peer].asks_with : 0;

	n->kr.use = n->kr.live >> id & 1 ? id : n->signs;
}

void signing_info(const struct net *n, struct net_info *out)
{
	struct xbd_keys keys;

	fill_keys(n, &keys);
	for (unsigned id = 0; id < XBD_KEYS; id++) {
		struct net_key *k = &out->key[id];

		*k = (struct net_key){
			.known = keys.known >> id & 1,
			.signs = id == n->signs,
			.fingerprint = keys.fingerprint[id],
			.in_use = keys.heard >> id & 1,
		};
		memcpy(k->from.b, keys.from[id], sizeof(k->from.b));
	}
}
