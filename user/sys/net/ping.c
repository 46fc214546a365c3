/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/ping.h"

#include "sys/net/path_switch.h"
#include "sys/net/probe.h"
#include "sys/net/pmtu.h"
#include "sys/net/padding.h"
#include "sys/net/send.h"
#include "sys/net/signing.h"
#include "proto/pong.h"

#define PING_LIFE_NS NS_S

static void on_port_unreachable(void *ctx, uint16_t port, const struct peer_key *to)
{
	struct net *n = ctx;
	uint32_t peer = peers_find(&n->peers, to);
	struct sockaddr_storage own;

	if (peer == PEER_NONE || n->peers.peer[peer].alias_of)
		return;
	udp_address(n->udp, n->peers.peer[peer].socket, &own);
	if (port != address_endpoint(&own).port) /* a firewall may reject other ports */
		return;
	if (n->peers.peer[peer].paths)
		path_note_refusal(&n->peers.peer[peer].paths->choice, loop_now(n->l));
	n->ops->host_alive(n->ctx, peer, NET_NO_DAEMON);
}

void ping_open(struct net *n)
{
	struct port_unreachable_config cfg = {
		.family = udp_family(n->udp), .fn = on_port_unreachable, .ctx = n};

	if (!n->ops->host_alive)
		return;
	/* refused: then only silence tells that there is no daemon, and that takes longer */
	(void)port_unreachable_open(&n->port_unreachable, n->l, &cfg);
}

static void send_ping(struct net *n, uint32_t peer, uint16_t count)
{
	struct xbd_send s = {.type = XBD_T_PING, .sender = XBD_SLOT_NONE, .count = count};
	struct peer *p;

	if (peer >= n->peers.count || !n->peers.peer[peer].used)
		return;
	p = &n->peers.peer[peer];
	s.stamp = p->last_pinged = loop_now(n->l) & XBD_STAMP_MASK;
	if (!p->pinged || ((s.stamp - p->pinged) & XBD_STAMP_MASK) > PING_LIFE_NS)
		p->pinged = s.stamp;
	send_message(n, &peer, 1, &s);
	path_switch_note_sent(n, peer, &s);
	probe_note_sent(n, peer, s.type);
}

void net_ping(struct net *n, uint32_t peer)
{
	send_ping(n, peer, 0);
}

void net_ping_path(struct net *n, uint32_t peer)
{
	send_ping(n, peer, XBD_PING_AT_ONCE);
}

/* The answer says that the event loop runs. It is as long as the PING, so that the sender learns
 * whether packets of that length get through both ways. */
static void answer_ping(struct net *n, const struct xbd_msg *m, bool is_damaged)
{
	struct xbd_send pong = {
		.type = XBD_T_PONG,
		.sender = XBD_SLOT_NONE,
		.count = (pmtu_offers_thirds(n, m) ? XBD_PONG_THIRDS : 0) |
			 (is_damaged ? XBD_PONG_DAMAGED : 0),
		.ver = m->h.ver,
		.ver2 = n->is_opening ? NET_NO_DAEMON : 0,
		.commit = XBD_FRAG_MAX,
		.stamp = m->h.stamp,
		.body = m->h.len ? padding_get() : NULL,
		.body_len = m->h.len,
		.body_stays = true,
	};

	signing_choose_key(n, m->from);
	send_message(n, &m->from, 1, &pong);
}

/* Several volumes may ask within one round trip. Each PING is answered once. */
static bool take_answer(struct peer *p, uint64_t stamp)
{
	if (!p->pinged || ((stamp - p->pinged) & XBD_STAMP_MASK) >
				  ((p->last_pinged - p->pinged) & XBD_STAMP_MASK))
		return false;
	p->pinged = stamp == p->last_pinged ? 0 : stamp + 1;
	return true;
}

void ping_take_message(struct net *n, const struct xbd_msg *m)
{
	struct peer *p = &n->peers.peer[m->from];
	bool is_damaged = padding_is_damaged(m), asked;

	if (is_damaged && m->h.ver != XBD_PING_TRIAL) /* then the sender's NIC is on trial */
		net_note_damage(n);
	if (probe_take_message(n, m))
		return;
	if (m->h.type == XBD_T_PING) {
		answer_ping(n, m, is_damaged);
		return;
	}
	asked = pmtu_take_answer(n, m);
	if (!m->h.len && take_answer(p, m->h.stamp & XBD_STAMP_MASK)) {
		if (n->ops->host_alive)
			n->ops->host_alive(n->ctx, m->from, m->h.ver2);
	} else if (!asked) {
		n->count.verdict[XBD_V_UNEXPECTED]++;
	}
}
