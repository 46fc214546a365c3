/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/pmtu.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/time.h"
#include "sys/net/peer/frag_len.h"
#include "sys/net/padding.h"
#include "sys/net/send.h"

#define ROUTE_NS NS_S /* between looks at the route's MTU */
/* A daemon that has not turned its loop for that long hangs, and does not answer probes. */
#define HUNG_NS (300 * NS_MS)

/* Each probe is a PING of its own: its answer says only that this length gets through. */
static void send_probe(struct net *n, uint32_t peer, uint8_t step)
{
	struct xbd_send s = {.type = XBD_T_PING,
			     .sender = XBD_SLOT_NONE,
			     .stamp = loop_now(n->l) & XBD_STAMP_MASK,
			     .body_stays = true};

	if (step != PMTU_NONE) {
		s.body = padding_get();
		s.body_len = pmtu_step_bytes(step);
	}
	send_message(n, &peer, 1, &s);
}

static bool thirds_fit(const struct peer *p, uint32_t mtu, uint8_t key)
{
	return codec_thirds_fit(mtu, IN6_IS_ADDR_V4MAPPED(&p->key.addr), key & XBD_KEY_SEALS);
}

static uint8_t max_step(const struct net *n, const struct peer *p, uint32_t mtu)
{
	uint8_t step = pmtu_step_of(codec_frag_len(mtu));

	return step == PMTU_1K && thirds_fit(p, mtu, n->signs) ? PMTU_THIRD : step;
}

/* If the length in use has changed, use it and report it. */
static void apply_step(struct net *n, uint32_t i, uint8_t before)
{
	struct peer *p = &n->peers.peer[i];

	if (p->pmtu.use == before)
		return;
	p->frag_len = pmtu_step_bytes(p->pmtu.use);
	udp_shared_again(n->udp);
	n->ops->pmtu_changed(n->ctx, i, p->pmtu.use == PMTU_NONE ? 0 : p->frag_len);
}

static void check_route(struct net *n, uint32_t i)
{
	struct peer *p = &n->peers.peer[i];
	uint8_t before = p->pmtu.use;
	uint32_t mtu;

	if (loop_now(n->l) - p->mtu_at < ROUTE_NS)
		return;
	p->mtu_at = loop_now(n->l);
	mtu = iface_path_mtu((struct sockaddr *)&p->sa, p->sa_len);
	if (!mtu) /* no route just now */
		return;
	p->mtu = mtu;
	pmtu_search_set_max(&p->pmtu, loop_now(n->l), max_step(n, p, p->mtu));
	apply_step(n, i, before);
}

static void on_timer(struct loop_timer *t)
{
	struct net *n = container_of(t, struct net, pmtu_timer);
	uint64_t next = UINT64_MAX;

	for (uint32_t i = 1; i < n->peers.count; i++) {
		struct peer *p = &n->peers.peer[i];
		uint8_t ask;

		if (!p->added || p->alias_of)
			continue;
		if (loop_now(n->l) >= p->pmtu.at)
			check_route(n, i);
		ask = pmtu_search_next_probes(&p->pmtu, loop_now(n->l));
		for (uint8_t step = PMTU_STEPS; step-- > 0;)
			if (ask >> step & 1)
				send_probe(n, i, step);
		next = min_u64(p->pmtu.at, next);
	}
	if (next != UINT64_MAX)
		loop_timer_set(n->l, t, next);
}

/* Set the timer earlier if this search is due before all others. */
static void schedule_search(struct net *n, const struct pmtu_search *p)
{
	if (!n->pmtu_timer.heap_index || p->at < n->pmtu_timer.deadline_ns)
		loop_timer_set(n->l, &n->pmtu_timer, p->at);
}

void pmtu_open(struct net *n)
{
	if (n->ops->pmtu_changed && !n->frag.fixed)
		n->pmtu_timer.fn = on_timer;
}

void pmtu_add_peer(struct net *n, uint32_t peer, uint32_t mtu)
{
	struct peer *p = &n->peers.peer[peer];

	if (!n->pmtu_timer.fn || p->mtu_at)
		return;
	p->mtu = mtu ? mtu : n->iface.mtu;
	p->mtu_at = loop_now(n->l);
	pmtu_search_init(&p->pmtu, loop_now(n->l), max_step(n, p, p->mtu));
	p->frag_len = pmtu_step_bytes(p->pmtu.use);
	schedule_search(n, &p->pmtu);
}

void pmtu_restart(struct net *n, uint32_t peer)
{
	struct peer *p = &n->peers.peer[peer];
	uint8_t before = p->pmtu.use;

	if (!p->mtu_at)
		return;
	p->mtu_at = 0;
	pmtu_add_peer(n, peer, iface_path_mtu((struct sockaddr *)&p->sa, p->sa_len));
	apply_step(n, peer, before);
}

static bool is_searched(const struct net *n, uint32_t peer)
{
	return peer < n->peers.count && n->peers.peer[peer].mtu_at;
}

uint32_t pmtu_probe_len(const struct net *n, uint32_t node, uint32_t handle)
{
	const struct peer *p = &n->peers.peer[node], *at = &n->peers.peer[handle];
	uint8_t step;

	if (!is_searched(n, node) || !p->pmtu.has_answered)
		return 0;
	if (handle == node)
		return p->frag_len;
	step = max_step(n, at, iface_path_mtu((const struct sockaddr *)&at->sa, at->sa_len));
	return pmtu_step_bytes(step == PMTU_THIRD && !p->pmtu.thirds ? PMTU_1K : step);
}

void pmtu_keys_changed(struct net *n)
{
	for (uint32_t i = 1; i < n->peers.count; i++) {
		struct peer *p = &n->peers.peer[i];
		uint8_t before = p->pmtu.use;

		if (!p->added || !is_searched(n, i))
			continue;
		pmtu_search_set_max(&p->pmtu, loop_now(n->l), max_step(n, p, p->mtu));
		apply_step(n, i, before);
		schedule_search(n, &p->pmtu);
	}
}

static void note_data_sent(struct net *n, uint32_t peer, uint8_t type)
{
	struct pmtu_search *p;

	if (type != XBD_T_WRITE && type != XBD_T_READ && type != XBD_T_REPAIR &&
	    type != XBD_T_PEEK && type != XBD_T_KEEP)
		return;
	if (!is_searched(n, peer))
		return;
	p = &n->peers.peer[peer].pmtu;
	pmtu_search_note_data(p, loop_now(n->l));
	if (p->at <= loop_now(n->l))
		schedule_search(n, p);
}

static uint32_t longest_fragment(const struct net *n, uint32_t peer)
{
	return is_searched(n, peer) ? n->peers.peer[peer].frag_len : 0;
}

void pmtu_send(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s)
{
	struct xbd_send read;

	for (unsigned i = 0; i < count; i++)
		note_data_sent(n, peers[i], s->type);
	if (s->type == XBD_T_READ && count == 1 && longest_fragment(n, peers[0])) {
		read = *s;
		read.commit = longest_fragment(n, peers[0]);
		s = &read;
	} else if (s->type == XBD_T_PEEK && count == 1) {
		read = *s;
		read.stamp |= longest_fragment(n, peers[0]);
		s = &read;
	}
	send_message(n, peers, count, s);
}

/* The time at which a packet was sent, from its stamp, which has no room for the top byte. */
static uint64_t restore_time(uint64_t now, uint64_t stamp)
{
	uint64_t t = (now & ~XBD_STAMP_MASK) | (stamp & XBD_STAMP_MASK);

	return t <= now ? t : t - XBD_STAMP_MASK - 1;
}

bool pmtu_take_answer(struct net *n, const struct xbd_msg *m)
{
	struct peer *p = &n->peers.peer[m->from];
	uint64_t now = loop_now(n->l);
	uint8_t before = p->pmtu.use;

	if (!n->pmtu_timer.fn || !p->mtu_at)
		return false;
	if (!m->h.len && m->h.ver2 >= HUNG_NS)
		return false;
	if (!pmtu_search_take_answer(&p->pmtu, now, restore_time(now, m->h.stamp),
				     pmtu_step_of(m->h.len), m->h.count & XBD_PONG_THIRDS))
		return false;
	apply_step(n, m->from, before);
	schedule_search(n, &p->pmtu);
	return true;
}

bool pmtu_offers_thirds(const struct net *n, const struct xbd_msg *m)
{
	return !n->iface.mtu || thirds_fit(&n->peers.peer[m->from], n->iface.mtu, m->h.key);
}

void pmtu_note_read(struct net *n, const struct xbd_msg *m)
{
	uint8_t step = pmtu_step_of((uint32_t)(m->h.type == XBD_T_PEEK ? m->h.stamp : m->h.commit));

	XBD_ASSERT(m->from < n->peers.count);
	n->peers.peer[m->from].frag_len = step == PMTU_NONE ? 0 : pmtu_step_bytes(step);
}

static enum net_limit limit_of(const struct net *n, const struct peer *p)
{
	if (n->frag.fixed)
		return NET_LIMIT_SET;
	if (p->pmtu.use == PMTU_NONE)
		return NET_LIMIT_ALL_LOST;
	if (!p->pmtu.has_answered)
		return NET_LIMIT_UNHEARD;
	if (p->pmtu.use == PMTU_4K)
		return NET_LIMIT_NONE;
	if (p->pmtu.top == PMTU_THIRD && !p->pmtu.thirds)
		return NET_LIMIT_NO_THIRDS;
	if (p->pmtu.use < p->pmtu.top)
		return pmtu_search_loses_longer(&p->pmtu) ? NET_LIMIT_LOST : NET_LIMIT_UNTESTED;
	return NET_LIMIT_ROUTE;
}

void net_get_pmtu(const struct net *n, uint32_t peer, struct net_pmtu *out)
{
	static const char *const text[] = {
#define X(name, text) text,
		NET_LIMITS(X)
#undef X
	};
	/* A node has no handle while another one has its address. */
	static const struct peer none = {.pmtu.use = PMTU_1K};
	const struct peer *p = peer < n->peers.count ? &n->peers.peer[peer] : &none;

	*out = (struct net_pmtu){.limit = limit_of(n, p)};
	if (out->limit != NET_LIMIT_ALL_LOST)
		out->frag_len = frag_len_for(&n->frag, &p, 1);
	snprintf(out->why, sizeof(out->why), text[out->limit], p->mtu);
}

/* The length that fits all nodes: that of a write which goes to all of them. */
void pmtu_info(const struct net *n, struct net_info *out)
{
	const struct peer *nodes[PEERS_MAX];
	unsigned count = 0;

	for (uint32_t i = 1; i < n->peers.count; i++)
		if (is_searched(n, i))
			nodes[count++] = &n->peers.peer[i];
	if (count)
		out->frag_len = frag_len_for(&n->frag, nodes, count);
}
