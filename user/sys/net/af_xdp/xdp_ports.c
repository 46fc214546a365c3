/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/xdp_ports.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "base/time.h"
#include "sys/net/af_xdp/xdp_private.h"
#include "sys/net/netlink/link.h"

/* The loop turns at least that often: XDP tells by its last turn whether the daemon hangs. */
#define TICK_NS	  (100 * NS_MS)
#define LOOK_NS	  (500 * NS_MS) /* between looks at the interfaces */
#define SETTLE_NS (300 * NS_MS) /* a port that changes may change again at once */
#define TRIES_MAX 20u		/* for queues whose last socket was closed just now */

static void close_port(struct xdp_ports *s, struct xdp_port *port)
{
	if (port->xdp)
		store_entry_counters(port->xdp->entry, s->closed);
	xdp_close(port->xdp, false);
	*port = (struct xdp_port){.info.level = NET_LEVEL_UDP};
}

static int open_port(struct xdp_ports *s, unsigned i, bool waits)
{
	struct xdp_port *port = &s->port[i];
	const struct entry_port *at = &s->ports.at[i];
	struct xdp_config cfg = s->cfg.port;
	int err;

	cfg.port = at->port;
	cfg.number = (uint8_t)i;
	cfg.top = at->top;
	cfg.vlan = at->vlan;
	cfg.listen = s->cfg.listen.at[at->address];
	if (at->address) /* the queues were chosen for the NIC of the first address */
		cfg.queues = 0;
	cfg.waits = waits;
	cfg.best = s->best;
	cfg.keys = &s->keys;
	if (at->generic && cfg.best < NET_LEVEL_XDP_GENERIC)
		cfg.best = NET_LEVEL_XDP_GENERIC;
	if (i) /* one set of maps is enough to look at */
		cfg.pin_dir = NULL;
	err = xdp_open(&port->xdp, s->l, &cfg, s->ops, s->ctx, s->count, &port->info);
	for (uint32_t shard = 0; !err && shard < XBD_SHARDS_MAX; shard++)
		if (s->epoch[shard])
			store_entry_raise_fence(port->xdp->entry, shard, s->epoch[shard]);
	return err;
}

static bool is_same_port(const struct entry_port *a, const struct entry_port *b)
{
	return a->port.index == b->port.index && a->port.mtu == b->port.mtu &&
	       a->port.queues == b->port.queues && a->vlan == b->vlan && !strcmp(a->top, b->top);
}

/* Its index in `list`; list->n = it is not there. */
static unsigned find_entry(const struct entries *list, const struct entry_port *e)
{
	unsigned i = 0;

	while (i < list->n && !is_same_port(&list->at[i], e))
		i++;
	return i;
}

static bool is_outdated(const struct xdp_ports *s, unsigned i, const struct entries *now)
{
	return s->ports.at[i].port.index &&
	       (find_entry(now, &s->ports.at[i]) == now->n ||
		(s->port[i].xdp && xdp_prog_lost_maps(s->port[i].xdp->prog)));
}

static void add_entry(struct xdp_ports *s, const struct entry_port *e)
{
	unsigned i = 0;

	while (i < s->ports.n && s->ports.at[i].port.index)
		i++;
	s->ports.n += i == s->ports.n;
	s->ports.at[i] = *e;
	close_port(s, &s->port[i]);
}

/* Ports that work stay as they are: attaching or detaching XDP may reset a NIC. */
static int open_ports(struct xdp_ports *s, bool waits)
{
	struct entries now;
	int err = xdp_find_entries(s, &now, &s->why), one;

	s->opened_ns = loop_now(s->l);
	s->changed_ns = 0;
	s->ports.why = now.why;
	for (unsigned i = 0; i < s->ports.n; i++) {
		if (!is_outdated(s, i, &now))
			continue;
		close_port(s, &s->port[i]);
		s->ports.at[i] = (struct entry_port){0};
	}
	for (unsigned i = 0; i < now.n; i++)
		if (find_entry(&s->ports, &now.at[i]) == s->ports.n)
			add_entry(s, &now.at[i]);
	for (unsigned i = 0; i < s->ports.n && s->best < NET_LEVEL_UDP; i++) {
		struct xdp_port *port = &s->port[i];

		if (port->xdp || !s->ports.at[i].port.index)
			continue;
		port->best = s->best;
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
static void give_up_level(struct xdp_ports *s, struct xdp_port *port, enum net_level from)
{
	level_failed(&s->retry, loop_now(s->l), s->opened_ns);
	close_port(s, port);
	s->best = from + 1;
	reopen_ports(s);
}

static void restart_ports(struct xdp_ports *s)
{
	for (unsigned i = 0; i < s->ports.n; i++)
		if (s->port[i].best)
			close_port(s, &s->port[i]);
	s->best = 0;
	s->failed.text[0] = 0;
	s->retry.at_ns = 0;
	reopen_ports(s);
}

/* True = a level was given up, and the port was opened anew. */
static bool check_port(struct xdp_ports *s, struct xdp_port *port, const struct iface *iface)
{
	uint64_t now = loop_now(s->l);
	struct link_info link;

	if (xdp_is_stuck(port->xdp)) {
		EXPLAIN(&s->failed, XDP_STALLED,
			"%s: packets that XDP gives to AF_XDP sockets do not arrive there",
			iface->name);
		give_up_level(s, port, port->info.level);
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
	give_up_level(s, port,
		      port->info.level < NET_LEVEL_XDP_GENERIC ? NET_LEVEL_XDP_COPY
							       : port->info.level);
	return true;
}

static void check_ports(struct xdp_ports *s)
{
	s->detached = xdp_ports_is_detached(s);
	if (s->detached)
		return;
	for (unsigned i = 0; i < s->ports.n; i++)
		if (s->port[i].xdp && check_port(s, &s->port[i], &s->ports.at[i].port))
			return;
}

/*
 * The receive queues of a port are divided anew when stores of this machine come and go. A store
 * that has none left goes on by the UDP socket, and tries again later. True = a port was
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
		close_port(s, port);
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
	struct reason why;
	struct entries now;

	(void)xdp_find_entries(s, &now, &why);
	for (unsigned i = 0; i < s->ports.n; i++)
		if (is_outdated(s, i, &now))
			return true;
	for (unsigned i = 0; i < now.n; i++)
		if (find_entry(&s->ports, &now.at[i]) == s->ports.n)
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
		if (now >= s->reopen_at)
			reopen_ports(s);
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
	s->carriers[0] = cfg->carriers;
	err = open_ports(s, true);
	s->denied = err == -EPERM || err == -EACCES;
	xdp_ports_info(s, &info);
	memcpy(why, info.why.text, NET_WHY);
	if (err == -ENOLINK) /* the first packets will show the ports */
		err = 0;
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
