/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/offload.h"

#include <errno.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/bits.h"
#include "base/plural.h"
#include "sys/net/offload/ackagg.h"
#include "sys/net/offload/fanout.h"
#include "sys/net/peer/frag_len.h"
#include "proto/relay.h"

void offload_describe(const struct net *n, struct offload_config *out)
{
	*out = (struct offload_config){.ifaces = n->ifaces,
				       .has_local = n->has_local,
				       .local = &n->local,
				       .kr = &n->kr,
				       .socket = udp_cookie(n->udp, 0)};
	FOR_BITS (socket, n->offloaded_sockets) {
		udp_address(n->udp, (uint8_t)socket, &out->listen);
		out->more_ports[socket - 1] = address_endpoint(&out->listen).port;
		out->more_sockets[socket - 1] = udp_cookie(n->udp, (uint8_t)socket);
	}
	udp_address(n->udp, 0, &out->listen);
}

void offload_follow(struct net *n)
{
	struct offload_config oc;

	offload_describe(n, &oc);
	if (n->ackagg)
		(void)ackagg_follow(n->ackagg, &oc, &n->info.ackagg_why);
	if (n->fanout)
		(void)fanout_follow(n->fanout, &oc, &n->info.fanout_why);
}

void offload_set_socket(struct net *n, uint8_t socket, bool is_used)
{
	if (!socket || (n->offloaded_sockets >> socket & 1) == is_used)
		return;
	n->offloaded_sockets ^= 1u << socket;
	offload_follow(n);
}

void offload_remove_sender(struct net *n, uint32_t peer)
{
	if (n->ackagg)
		(void)ackagg_del_sender(n->ackagg, &n->peers.peer[peer].key);
}

void offload_add_sender(struct net *n, uint32_t peer)
{
	const struct peer *p = &n->peers.peer[peer];

	if (n->ackagg && p->sender)
		(void)ackagg_add_sender(n->ackagg, &p->key, p->sender - 1);
}

void offload_forget_hop(struct net *n, uint32_t peer)
{
	if (n->fanout)
		fanout_forget_hop(n->fanout, &n->peers, peer);
}

struct xbd_ackagg_op *net_ackagg_table(const struct net *n)
{
	return n->ackagg ? ackagg_table(n->ackagg) : NULL;
}

/* The lowest that is free, plus one; 0 = none is. */
static uint32_t choose_sender(const struct net *n)
{
	bool is_taken[XBD_SENDERS_MAX + 1] = {false};

	for (uint32_t i = 0; i < n->peers.count; i++)
		is_taken[n->peers.peer[i].sender] = true;
	for (uint32_t sender = 1; sender <= XBD_SENDERS_MAX; sender++)
		if (!is_taken[sender])
			return sender;
	return 0;
}

uint8_t net_ackagg_add_sender(struct net *n, uint32_t peer)
{
	struct peer *p = &n->peers.peer[peer];

	XBD_ASSERT(peer < n->peers.count && p->added);
	if (!p->sender) {
		p->sender = choose_sender(n);
		offload_add_sender(n, peer);
	}
	return p->sender ? (uint8_t)(p->sender - 1) : XBD_SLOT_NONE;
}

int net_set_places(struct net *n, const struct net_place *rows, uint32_t count)
{
	if (!n->fanout)
		return 0;
	udp_flush(n->udp); /* one row decides for a whole send, which other shards have joined */
	return fanout_set_places(n->fanout, &n->peers, rows, count);
}

/* Send what the plan puts together; the others are left in peers. */
static unsigned send_shared(struct net *n, const struct fanout_plan *plan, uint32_t *peers,
			    unsigned count, const struct xbd_send *s)
{
	const struct peer *to[FANOUT_PEERS_MAX];
	struct xbd_send all = *s;
	unsigned left = 0, k = 0;
	uint32_t frag_len;
	uint64_t packets;

	all.ver2 = plan->slots;
	all.stamp = xbd_mark_stamp(s->stamp, XBD_SENT_SHARED);
	to[k++] = &n->peers.peer[peers[plan->first]];
	for (unsigned i = 0; i < count; i++) {
		if (!(plan->together >> i & 1))
			peers[left++] = peers[i];
		else if (i != plan->first)
			to[k++] = &n->peers.peer[peers[i]];
	}
	frag_len = frag_len_for(&n->frag, to, k);
	udp_send_shared(n->udp, to[0], plan->group, &all, &n->kr, frag_len);
	packets = (uint64_t)s->count * xbd_frags_per_block(frag_len);
	n->shared_packets += to[0]->is_local ? 0 : packets;
	n->cloned_packets += packets * (k - 1);
	return left;
}

unsigned offload_send(struct net *n, uint32_t *peers, unsigned count, struct xbd_send *s)
{
	struct fanout_plan plan = {0};
	bool again = s->flags & XBD_F_RETRY;

	if (!n->fanout || s->type != XBD_T_WRITE || s->relayed)
		return count;
	if (s->body_len && !again && count > 1 && count <= FANOUT_PEERS_MAX &&
	    !udp_shared_refused(n->udp))
		plan = fanout_plan(n->fanout, &n->peers, s->shard, peers, count, loop_now(n->l));
	if (plan.slots)
		count = send_shared(n, &plan, peers, count, s);
	s->stamp = xbd_mark_stamp(s->stamp, again ? XBD_SENT_AGAIN : XBD_SENT_ALONE);
	return count;
}

/*
 * Sent again, and this packet alone is there: of what was sent before, nothing arrived. A write
 * that has more packets may have been short of one only; a store that is asked about such a write
 * says what it has.
 */
static bool is_only_packet_there(const struct net *n, const struct xbd_msg *m)
{
	const struct peer *from = &n->peers.peer[m->from];
	uint32_t packet = frag_len_for(&n->frag, &from, 1);
	struct xbd_units have;

	if (!(m->h.flags & XBD_F_PARTIAL))
		return m->h.count * XBD_BLOCK_SIZE == packet;
	codec_copy_body(&have, m);
	return (uint32_t)(__builtin_popcountll(have.bits[0]) + __builtin_popcountll(have.bits[1])) *
		       XBD_UNIT <=
	       packet;
}

static void report_fanout(struct net *n, uint32_t peer, bool arrives)
{
	if (n->ops->fanout_changed)
		n->ops->fanout_changed(n->ctx, peer, arrives);
}

void offload_acked(struct net *n, const struct xbd_msg *m)
{
	uint64_t now = loop_now(n->l), age = (now - m->h.stamp) & XBD_STAMP_MASK;

	if (!n->fanout || !n->peers.peer[m->from].added)
		return;
	switch (m->h.stamp & XBD_SENT_BITS) {
	case XBD_SENT_SHARED:
		if (fanout_arrived(n->fanout, m->from, now))
			report_fanout(n, m->from, true);
		break;
	case XBD_SENT_AGAIN:
		if (is_only_packet_there(n, m) && fanout_lost(n->fanout, m->from, now, now - age))
			report_fanout(n, m->from, false);
		break;
	}
}

/* Packets for several replicas do not get through to some: are there two left that they reach? */
static void info_unreached(const struct net *n, struct net_info *out)
{
	struct fanout_cut c = fanout_cut(n->fanout);
	char text[XBD_ADDR_TEXT];

	if (!c.cut)
		return;
	out->fanout = c.peers - c.cut > 1;
	peer_text(text, &n->peers.peer[c.first].key);
	EXPLAIN(&out->fanout_why, FAN_OUT_DROPPED,
		"packets cloned by TC do not arrive at %u of %u node%s (%s), but unicast does",
		c.cut, c.peers, PLURAL(c.peers), text);
}

/* A program can be detached behind our back: then it is not in use, and nothing else happens. */
void offload_info(const struct net *n, struct net_info *out)
{
	out->ackagg = n->ackagg && ackagg_attached(n->ackagg);
	out->fanout = n->fanout && fanout_attached(n->fanout);
	if (n->ackagg && !out->ackagg) {
		EXPLAIN(&out->ackagg_why, BPF_DETACHED, "its program was detached");
		if (out->ackagg_xdp)
			out->ackagg_xdp_why = out->ackagg_why;
		out->ackagg_xdp = false;
	}
	if (udp_shared_refused(n->udp)) {
		out->fanout = false;
		EXPLAIN(&out->fanout_why, NONE, "fragments exceed the path MTU");
	} else if (n->fanout && !out->fanout) {
		EXPLAIN(&out->fanout_why, BPF_DETACHED, "its program was detached");
	} else if (n->fanout) {
		info_unreached(n, out);
	}
}

void offload_counters(const struct net *n, struct net_counters *out)
{
	if (n->ackagg)
		ackagg_counters(n->ackagg, out->ackagg);
	if (n->fanout)
		fanout_counters(n->fanout, out->fanout);
}
