/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/probe.h"

#include <stdio.h>

#include "base/container.h"
#include "base/time.h"
#include "sys/net/padding.h"
#include "sys/net/send.h"
#include "sys/net/share.h"
#include "sys/net/signing.h"

/* A node uses an offload again when nobody has reported it for that long. */
#define AVOID_NS (30 * NS_S)

/* Does the way test what the node sends? */
static bool is_back(unsigned way)
{
	return way == OFFLOAD_SEGMENT_BACK || way == OFFLOAD_AF_XDP_BACK;
}

/* False = not all of it could leave by AF_XDP. */
static bool send_train_by_xdp(struct net *n, uint32_t peer, const struct xbd_send *s)
{
	for (unsigned i = 0; i < OFFLOAD_TRAIN; i++)
		if (send_by_xdp(n, &peer, 1, s, XBD_FRAG_MIN))
			return false;
	return true;
}

static void describe(const struct net *n, unsigned way, const struct peer_key *key, char *text)
{
	const char *offload = way >= OFFLOAD_AF_XDP_BACK ? "AF_XDP" : "UDP segmentation offload";
	bool ours = is_back(way) == (n->side == XBD_SIDE_STORE);
	char peer[XBD_ADDR_TEXT];

	peer_text(peer, key);
	snprintf(text, NET_OFFLOAD_WHY, "packets that %.60s sends by %s do not reach %.60s",
		 ours ? "this host" : peer, offload, ours ? peer : "this host");
}

/* blamed_by: a peer that the offload does not deliver to or from; NULL = there is none. */
static void set_broken(struct net *n, unsigned way, const struct peer_key *blamed_by)
{
	char *why = n->info.offload_why[way];
	bool ours =
		way == (n->side == XBD_SIDE_CLIENT ? OFFLOAD_SEGMENT_OUT : OFFLOAD_SEGMENT_BACK);

	if (!blamed_by == !why[0])
		return;
	if (blamed_by)
		describe(n, way, blamed_by, why);
	if (n->ops->offload_changed)
		n->ops->offload_changed(n->ctx, why, !blamed_by);
	if (!blamed_by)
		why[0] = 0;
	if (ours)
		udp_avoid_segmentation(n->udp, blamed_by);
}

/* ---- exporting host ---- */

static void send_train(struct net *n, uint32_t peer, uint8_t way)
{
	const struct peer *p = &n->peers.peer[peer];
	struct xbd_send s = {
		.type = XBD_T_PING,
		.sender = XBD_SLOT_NONE,
		.ver = way + 1u,
		.block = p->offloads.broken,
		.stamp = loop_now(n->l) & XBD_STAMP_MASK,
		.body = padding_get(),
		.body_len = frag_len_for(&n->frag, &p, 1),
		.body_stays = true,
	};

	if (way != OFFLOAD_AF_XDP_OUT)
		udp_send_train(n->udp, p, &s, &n->kr, is_back(way) ? 1 : OFFLOAD_TRAIN,
			       way == OFFLOAD_SEGMENT_OUT);
	else if (!n->data_by_xdp || !send_train_by_xdp(n, peer, &s))
		offload_check_skip(&n->peers.peer[peer].offloads, way);
}

static void on_timer(struct loop_timer *t)
{
	struct net *n = container_of(t, struct net, probe_timer);
	const struct peer_key *blamed_by[OFFLOAD_WAYS] = {0};
	uint64_t next = UINT64_MAX;

	share_advance(n);
	for (uint32_t i = 1; i < n->peers.count; i++) {
		struct peer *p = &n->peers.peer[i];
		uint8_t ways;

		if (!p->added || p->alias_of)
			continue;
		ways = offload_check_next(&p->offloads, loop_now(n->l));
		/* the control goes last, where a full queue is most likely to drop it */
		for (uint8_t way = OFFLOAD_WAYS; way-- > 0;) {
			if (ways >> way & 1)
				send_train(n, i, way);
			if (p->offloads.broken >> way & 1)
				blamed_by[way] = &p->key;
		}
		if (p->offloads.at && p->offloads.at < next)
			next = p->offloads.at;
	}
	for (unsigned way = 0; way < OFFLOAD_WAYS; way++)
		set_broken(n, way, blamed_by[way]);
	if (next != UINT64_MAX)
		loop_timer_set(n->l, t, next);
}

void probe_note_sent(struct net *n, uint32_t peer, uint8_t type)
{
	struct peer *p;

	if (type != XBD_T_WRITE && type != XBD_T_READ && type != XBD_T_REPAIR &&
	    type != XBD_T_KEEP && type != XBD_T_LIST && type != XBD_T_PING && type != XBD_T_PEEK)
		return;
	if (peer >= n->peers.count || !n->ops->offload_changed)
		return;
	p = &n->peers.peer[peer];
	offload_check_want(&p->offloads, loop_now(n->l));
	if (p->offloads.at != loop_now(n->l))
		return;
	n->probe_timer.fn = on_timer;
	loop_timer_set(n->l, &n->probe_timer, p->offloads.at);
}

/* A node that cannot use the offload replies once, with `block` 0. */
static void take_answer(struct net *n, const struct xbd_msg *m, uint8_t way)
{
	struct offload_check *c = &n->peers.peer[m->from].offloads;

	if (!((m->h.stamp ^ c->sent_ns) & XBD_STAMP_MASK))
		offload_check_take_answer(c, loop_now(n->l), way, !is_back(way) || m->h.block);
}

/* ---- node ---- */

static void follow_reports(struct net *n, const struct xbd_msg *m)
{
	for (unsigned way = OFFLOAD_SEGMENT_BACK; is_back(way); way++) {
		if (m->h.ver && m->h.block >> way & 1) {
			n->avoid_until_ns[way] = loop_now(n->l) + AVOID_NS;
			set_broken(n, way, &n->peers.peer[m->from].key);
		} else if (loop_now(n->l) >= n->avoid_until_ns[way]) {
			set_broken(n, way, NULL);
		}
	}
}

static void answer_train(struct net *n, const struct xbd_msg *m, uint8_t way)
{
	struct peer *p = &n->peers.peer[m->from];
	struct xbd_send pong = {
		.type = XBD_T_PONG,
		.sender = XBD_SLOT_NONE,
		.ver = m->h.ver,
		.block = 1,
		.commit = XBD_FRAG_MAX,
		.stamp = m->h.stamp,
		.body = padding_get(),
		.body_len = m->h.len,
		.body_stays = true,
	};

	signing_choose_key(n, m->from);
	if (way == OFFLOAD_AF_XDP_BACK) {
		if (send_train_by_xdp(n, m->from, &pong))
			return;
		pong.block = 0;
	}
	udp_send_train(n->udp, p, &pong, &n->kr, way == OFFLOAD_SEGMENT_BACK ? OFFLOAD_TRAIN : 1,
		       way == OFFLOAD_SEGMENT_BACK);
}

bool probe_take_message(struct net *n, const struct xbd_msg *m)
{
	if (m->h.type == XBD_T_PING && m->h.len)
		follow_reports(n, m);
	if (!m->h.len || !m->h.ver || m->h.ver > OFFLOAD_WAYS)
		return false;
	if (m->h.type == XBD_T_PING)
		answer_train(n, m, (uint8_t)(m->h.ver - 1));
	else
		take_answer(n, m, (uint8_t)(m->h.ver - 1));
	return true;
}

void probe_info(const struct net *n, struct net_info *out)
{
	if (udp_segmentation_refused(n->udp))
		snprintf(out->offload_why[OFFLOAD_NONE], NET_OFFLOAD_WHY,
			 "the kernel rejects UDP segmentation offload on this host's route");
}
