/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/af_xdp/xdp_ports.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "base/time.h"
#include "net/af_xdp/xdp_private.h"
#include "net/netlink/link.h"

/* The loop turns at least that often: XDP tells by its last turn whether the daemon hangs. */
#define TICK_NS	  (100 * NS_MS)
#define LOOK_NS	  (500 * NS_MS) /* between looks at the interfaces */
#define SETTLE_NS (300 * NS_MS) /* a port that changes may change again at once */
#define TRIES_MAX 20u		/* for queues whose last socket was closed just now */

static void close_ports(struct xdp_ports *s)
{
	for (unsigned i = 0; i < PORTS_MAX; i++) {
		struct xdp_port *port = &s->port[i];

		if (port->xdp)
			store_entry_counters(port->xdp->entry, s->closed);
		xdp_close(port->xdp, false);
		memset(port, 0, sizeof(*port));
		port->info.level = NET_LEVEL_UDP;
	}
}

static int open_port(struct xdp_ports *s, unsigned i, bool waits)
{
	struct xdp_port *port = &s->port[i];
	struct xdp_config cfg = s->cfg.port;
	int err;

	cfg.port = s->ports.port[i];
	cfg.number = (uint8_t)i;
	cfg.top = s->top;
	cfg.vlan = s->ports.vlan;
	cfg.waits = waits;
	cfg.best = s->best;
	cfg.keys = &s->keys;
	if (s->ports.generic && cfg.best < NET_LEVEL_XDP_GENERIC)
		cfg.best = NET_LEVEL_XDP_GENERIC;
	if (i) /* one set of maps is enough to look at */
		cfg.pin_dir = NULL;
	err = xdp_open(&port->xdp, s->l, &cfg, s->ops, s->ctx, s->count, &port->info);
	for (uint32_t shard = 0; !err && shard < XBD_SHARDS_MAX; shard++)
		if (s->epoch[shard])
			store_entry_raise_fence(port->xdp->entry, shard, s->epoch[shard]);
	return err;
}

/* Where packets arrive now. */
static int find_ports(const struct xdp_ports *s, struct ports *out, char *top, struct reason *why)
{
	struct iface i;
	int err = iface_find(&i, s->cfg.interface, (const struct sockaddr *)&s->cfg.port.listen);

	if (err)
		return FAIL_WITH(why, err, "%s%s",
				 s->cfg.interface ? s->cfg.interface : "no interface",
				 s->cfg.interface ? " does not exist" : " has the listen address");
	memcpy(top, i.name, IF_NAMESIZE);
	ports_find(out, &i);
	return 0;
}

static int open_ports(struct xdp_ports *s, bool waits)
{
	int err, one;

	s->opened_ns = loop_now(s->l);
	s->changed_ns = 0;
	s->ports.n = 0;
	err = find_ports(s, &s->ports, s->top, &s->why);
	if (err || s->best == NET_LEVEL_UDP)
		return err;
	for (unsigned i = 0; i < s->ports.n; i++) {
		one = open_port(s, i, waits);
		err = one && one != XDP_COSTS_MORE ? one : err;
	}
	return err;
}

/*
 * Opening the ports has failed: it is tried again. Soon if the kernel just needs time to release
 * old sockets, or another store of this machine to give up queues; else later. If others hold the
 * interface, trying costs little, and they may leave at any time: the pauses do not grow.
 */
static void plan_reopening(struct xdp_ports *s, int err)
{
	uint64_t now = loop_now(s->l);

	if (err == -EBUSY && ++s->tries < TRIES_MAX) {
		s->reopen_at = now + TICK_NS;
		return;
	}
	s->tries = 0;
	if (err == -EBUSY)
		s->retry.pause_ns = 0;
	level_failed(&s->retry, now, s->opened_ns);
}

/* The ports are closed. */
static void reopen_ports(struct xdp_ports *s)
{
	int err = open_ports(s, false);

	s->reopen_at = 0;
	if (err)
		plan_reopening(s, err);
	else
		s->tries = 0;
	if (!s->reopen_at)
		s->cfg.changed(s->ctx);
}

/* The level in use has failed: use the next one, and try this one again after a while. */
static void give_up_level(struct xdp_ports *s, enum net_level from)
{
	level_failed(&s->retry, loop_now(s->l), s->opened_ns);
	close_ports(s);
	s->best = from + 1;
	reopen_ports(s);
}

static void restart_ports(struct xdp_ports *s)
{
	close_ports(s);
	s->best = 0;
	s->failed.text[0] = 0;
	s->retry.at_ns = 0;
	reopen_ports(s);
}

/* True = a level was given up, and all ports were opened anew. */
static bool check_port(struct xdp_ports *s, struct xdp_port *port, const struct iface *iface)
{
	uint64_t now = loop_now(s->l);
	struct link_info link;

	if (xdp_is_stuck(port->xdp)) {
		EXPLAIN(&s->failed, XDP_STALLED,
			"%s: packets that XDP gives to AF_XDP sockets do not arrive there",
			iface->name);
		give_up_level(s, port->info.level);
		return true;
	}
	/* a port is blind only if packets come by the UDP socket instead; most often none do, and
	 * the kernel need not be asked */
	if ((port->watch.since_ns && s->count->rx_udp == port->watch.by_udp) ||
	    link_read(iface->index, &link) ||
	    !port_is_blind(&port->watch, now, store_entry_seen(port->xdp->entry), link.rx_packets,
			   s->count->rx_udp))
		return false;
	EXPLAIN(&s->failed, XDP_BYPASSED, "%s: the driver does not show packets to XDP programs",
		iface->name);
	give_up_level(s, port->info.level < NET_LEVEL_XDP_GENERIC ? NET_LEVEL_XDP_COPY
								  : port->info.level);
	return true;
}

/* Somebody took our program off a port that is still there. */
static bool is_detached(const struct xdp_ports *s)
{
	struct link_info link;

	for (unsigned i = 0; i < s->ports.n; i++)
		if (s->port[i].xdp && !xdp_prog_attached(s->port[i].xdp->prog))
			return !link_read(s->ports.port[i].index, &link);
	return s->detached;
}

static void check_ports(struct xdp_ports *s)
{
	s->detached = is_detached(s);
	if (s->detached)
		return;
	for (unsigned i = 0; i < s->ports.n; i++)
		if (s->port[i].xdp && check_port(s, &s->port[i], &s->ports.port[i]))
			return;
}

static bool is_same_port(const struct iface *a, const struct iface *b)
{
	return a->index == b->index && a->mtu == b->mtu && a->queues == b->queues;
}

/*
 * The receive queues of a port are divided anew when stores of this machine come and go. A store
 * that has none left goes on by the UDP socket, and tries again later. True = all ports were
 * closed.
 */
static bool share_queues(struct xdp_ports *s)
{
	bool gave_up = false;
	struct reason why;

	for (unsigned i = 0; i < s->ports.n; i++) {
		struct xdp_port *port = &s->port[i];

		if (!port->xdp)
			continue;
		gave_up |= xdp_share_queues(port->xdp);
		port->info.queues = port->xdp->nqueues;
		if (port->info.queues)
			continue;
		xdp_explain_no_queue(port->xdp, &why);
		close_ports(s);
		port->info.why = why;
		s->retry.at_ns = loop_now(s->l) + LEVEL_PAUSE_MIN_NS;
		s->cfg.changed(s->ctx);
		return true;
	}
	if (gave_up)
		s->cfg.queues_changed(s->ctx);
	return false;
}

/* What the stores of a machine do for each other, and for whoever looks at them. */
static void look_after_queues(struct xdp_ports *s)
{
	for (unsigned i = 0; i < s->ports.n; i++) {
		struct xdp_port *port = &s->port[i];

		if (!port->xdp)
			continue;
		xdp_remove_dead(port->xdp);
		xdp_find_steering(port->xdp, port->info.steering, sizeof(port->info.steering));
	}
}

/* Have the network ports changed since they were opened? */
static bool have_ports_changed(const struct xdp_ports *s)
{
	char top[IF_NAMESIZE];
	struct reason why;
	struct ports now;

	if (find_ports(s, &now, top, &why))
		return s->ports.n != 0;
	if (now.n != s->ports.n || now.vlan != s->ports.vlan || strcmp(top, s->top))
		return true;
	for (unsigned i = 0; i < now.n; i++)
		if (!is_same_port(&now.port[i], &s->ports.port[i]) ||
		    (s->port[i].xdp && xdp_prog_lost_maps(s->port[i].xdp->prog)))
			return true;
	return false;
}

static void follow_ports(struct xdp_ports *s)
{
	uint64_t now = loop_now(s->l);

	if (!have_ports_changed(s))
		s->changed_ns = 0;
	else if (!s->changed_ns)
		s->changed_ns = now;
	if (s->changed_ns) {
		s->look_at = s->changed_ns + SETTLE_NS;
		if (now >= s->look_at)
			restart_ports(s);
		return;
	}
	if (s->retry.at_ns && now >= s->retry.at_ns)
		restart_ports(s);
}

static void on_timer(struct loop_timer *t)
{
	struct xdp_ports *s = container_of(t, struct xdp_ports, timer);
	uint64_t now = loop_now(s->l);

	loop_timer_set(s->l, t, now + TICK_NS);
	if (s->detached || s->denied)
		return;
	if (s->reopen_at) {
		if (now >= s->reopen_at) {
			close_ports(s);
			reopen_ports(s);
		}
		return;
	}
	check_ports(s);
	if (s->detached || share_queues(s) || now < s->look_at)
		return;
	s->look_at = now + LOOK_NS;
	look_after_queues(s);
	follow_ports(s);
}

int xdp_ports_open(struct xdp_ports **out, struct loop *l, const struct xdp_ports_config *cfg,
		   const struct xdp_ops *ops, void *ctx, struct net_counters *count, char *why)
{
	struct xdp_ports *s = calloc(1, sizeof(*s));
	struct xdp_info info;
	int err;

	XBD_ASSERT(cfg->changed);
	if (s)
		s->epoch = calloc(XBD_SHARDS_MAX, sizeof(*s->epoch));
	if (!s || !s->epoch) {
		free(s);
		return text_why(why, NET_WHY, -ENOMEM, "out of memory");
	}
	s->l = l;
	s->cfg = *cfg;
	s->ops = ops;
	s->ctx = ctx;
	s->count = count;
	s->keys = *cfg->port.keys;
	err = open_ports(s, true);
	s->denied = err == -EPERM || err == -EACCES;
	xdp_ports_info(s, &info);
	memcpy(why, info.why.text, NET_WHY);
	if (err)
		plan_reopening(s, err);
	/* Not called from here: it may run callbacks, and the caller does not have *out yet. */
	s->timer.fn = on_timer;
	loop_timer_set(l, &s->timer, loop_now(l));
	*out = s;
	return err;
}

void xdp_ports_close(struct xdp_ports *s)
{
	if (!s)
		return;
	loop_timer_cancel(s->l, &s->timer);
	for (unsigned i = 0; i < PORTS_MAX; i++)
		xdp_close(s->port[i].xdp, true);
	free(s->epoch);
	free(s);
}

#define EACH_PORT(s, p)                                                                            \
	for (struct xdp_port *p = (struct xdp_port *)(s)->port; p < (s)->port + (s)->ports.n; p++) \
		if (p->xdp)

struct xdp *xdp_ports_get(const struct xdp_ports *s, unsigned port)
{
	XBD_ASSERT(port < PORTS_MAX);
	return s->port[port].xdp;
}

void xdp_ports_report_sockets(const struct xdp_ports *s)
{
	EACH_PORT(s, port)
	for (unsigned i = 0; i < port->xdp->nqueues; i++)
		s->ops->opened(s->ctx, xskq_fd(port->xdp->queue[i]->q));
}

void xdp_ports_receive(struct xdp_ports *s)
{
	if (!s)
		return;
	EACH_PORT(s, port)
	{
		store_entry_turned(port->xdp->entry, loop_now(s->l));
		xdp_receive(port->xdp);
	}
}

bool xdp_ports_flush(struct xdp_ports *s)
{
	bool stalled = false;

	if (!s)
		return false;
	EACH_PORT(s, port)
	stalled |= xdp_flush(port->xdp);
	return stalled;
}

bool xdp_ports_busy(struct xdp_ports *s)
{
	if (!s)
		return false;
	EACH_PORT(s, port)
	if (xdp_busy(port->xdp))
		return true;
	return false;
}

void xdp_ports_raise_fence(struct xdp_ports *s, uint32_t shard, uint32_t epoch)
{
	XBD_ASSERT(shard < XBD_SHARDS_MAX);
	if (!s || epoch <= s->epoch[shard])
		return;
	s->epoch[shard] = epoch;
	EACH_PORT(s, port)
	store_entry_raise_fence(port->xdp->entry, shard, epoch);
}

void xdp_ports_set_flow(struct xdp_ports *s, const struct peer_key *from,
			const struct xbd_flow *flow)
{
	EACH_PORT(s, port)
	store_entry_set_flow(port->xdp->entry, from, flow);
}

void xdp_ports_set_keys(struct xdp_ports *s, const struct xbd_keyring *kr)
{
	if (!s)
		return;
	s->keys = *kr;
	EACH_PORT(s, port) /* the map exists and its keys are in range: this cannot fail */
	(void)store_entry_set_keys(port->xdp->entry, kr);
}

int xdp_ports_update_sources(struct xdp_ports *s)
{
	int err = 0;

	EACH_PORT(s, port)
	err = store_entry_set_sources(port->xdp->entry, s->cfg.port.allow) ?: err;
	return err;
}

void xdp_ports_counters(const struct xdp_ports *s, uint64_t *out)
{
	for (unsigned v = 0; v < XBD_V_END; v++)
		out[v] += s->closed[v];
	EACH_PORT(s, port)
	store_entry_counters(port->xdp->entry, out);
}

/* A level that has failed lately: how, and when it is tried again. */
static void explain_failure(const struct xdp_ports *s, struct xdp_info *out)
{
	uint64_t now = loop_now(s->l), left = s->retry.at_ns > now ? s->retry.at_ns - now : 0;
	struct reason *why = &out->level_why[s->best - 1];

	EXPLAIN(why, NONE, "%.180s; retrying in %llu s", s->failed.text,
		(unsigned long long)(left / NS_S));
	why->code = s->failed.code;
	out->why = *why;
}

void xdp_ports_info(const struct xdp_ports *s, struct xdp_info *out)
{
	memset(out, 0, sizeof(*out));
	out->level = NET_LEVEL_UDP;
	out->why = s->why;
	for (unsigned i = 0; i < s->ports.n; i++) {
		const struct xdp_info *one = &s->port[i].info;

		if (!i || one->level > out->level)
			*out = *one;
	}
	for (enum net_level m = 0; m < NET_LEVEL_XDP_GENERIC && s->ports.why.text[0]; m++)
		out->level_why[m] = s->ports.why;
	if (out->level == NET_LEVEL_XDP_GENERIC && s->ports.why.text[0])
		out->why = s->ports.why;
	if (s->failed.text[0])
		explain_failure(s, out);
	if (!is_detached(s))
		return;
	out->level = NET_LEVEL_UDP;
	out->multibuf = false;
	EXPLAIN(&out->why, BPF_DETACHED,
		"the XDP program was detached: a restart attaches it again");
}
