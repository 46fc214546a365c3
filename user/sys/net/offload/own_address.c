/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/own_address.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/container.h"
#include "base/minmax.h"
#include "sys/net/af_xdp/ports.h"
#include "sys/net/netlink/link.h"
#include "sys/net/netlink/netlink_watch.h"
#include "sys/net/netlink/route.h"
#include "sys/net/offload/offload.h"

/* The worker's view of the network. */
struct survey {
	struct loop_job job;
	bool is_open; /* its result is not applied yet */
	unsigned count;
	struct sockaddr_storage to[XBD_SENDERS_MAX * XBD_ADDRESSES_MAX];
	struct iface iface;
	struct ifaces ifaces;
	struct local_addresses local;
	bool gone;
};

struct own_address {
	struct survey survey;
	bool is_outdated; /* something has changed since the last survey began */
	struct netlink_watch *watch;
	struct loop_timer timer;
	struct net *n;
	struct sockaddr_storage listen; /* that the user chose; a wildcard = none */
	char interface[IF_NAMESIZE];	/* the same */
	bool gone;			/* no interface has the address of `listen` */
};

/* Address that packets to `to` would leave from. False = no route. */
static bool find_source_address(const struct sockaddr_storage *to, struct sockaddr_storage *from)
{
	socklen_t len = to->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6)
						  : sizeof(struct sockaddr_in);
	int fd = socket(to->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t from_len = sizeof(*from);
	bool ok;

	if (fd < 0)
		return false;
	memset(from, 0, sizeof(*from));
	ok = !connect(fd, (const struct sockaddr *)to, len) &&
	     !getsockname(fd, (struct sockaddr *)from, &from_len);
	close(fd);
	return ok;
}

/*
 * The interface that all routes to these nodes lead to. Nodes without a route are left out.
 * -ENODEV: there is none, or several.
 */
static int find_by_routes(struct iface *out, const struct sockaddr_storage *to, unsigned n)
{
	struct sockaddr_storage from;
	struct iface one, all = {0};

	for (unsigned i = 0; i < n; i++) {
		if (!find_source_address(&to[i], &from) ||
		    iface_find(&one, NULL, (struct sockaddr *)&from))
			continue;
		if (all.index && all.index != one.index)
			return -ENODEV;
		all = one;
	}
	if (!all.index)
		return -ENODEV;
	*out = all;
	return 0;
}

int own_interface_find(struct iface *out, const struct net_config *cfg)
{
	if (cfg->nnodes && !cfg->interface && address_is_any(&cfg->listen))
		return find_by_routes(out, cfg->nodes, cfg->nnodes);
	return iface_find(out, cfg->interface, (const struct sockaddr *)&cfg->listen);
}

/* The interface that the user names, else all that lead to a node. */
static void find_interfaces(struct own_address *h, const struct sockaddr_storage *to,
			    unsigned count)
{
	struct ifaces *set = &h->survey.ifaces;
	struct peer_key from = {0}, key;

	set->n = 0;
	(void)peer_key_of(&from, (const struct sockaddr *)&h->listen);
	for (unsigned i = 0; i < count && !h->interface[0]; i++)
		if (!peer_key_of(&key, (const struct sockaddr *)&to[i]))
			route_add_interfaces(set, &from, &key);
	if (!set->n && h->survey.iface.index)
		(void)ifaces_add(set, h->survey.iface.index);
}

/* Another interface becomes relevant by an address or route, or by taking the configured name. */
static void limit_watch(const struct own_address *h)
{
	const struct ifaces *set = &h->survey.ifaces;
	struct watched links = h->interface[0] && !set->n ? WATCHED_ALL : (struct watched){0};

	for (unsigned i = 0; i < set->n; i++)
		watched_add(&links, set->at[i].index, false);
	netlink_watch_limit(h->watch, &links);
}

/* Index 0 = there is none, or several. */
static struct iface find_interface(const struct own_address *h, const struct sockaddr_storage *to,
				   unsigned count)
{
	struct iface found = {0};

	if (h->interface[0] || !address_is_any(&h->listen))
		(void)iface_find(&found, h->interface[0] ? h->interface : NULL,
				 (const struct sockaddr *)&h->listen);
	else
		(void)find_by_routes(&found, to, count);
	return found;
}

static void find_local(const struct own_address *h, struct local_addresses *out)
{
	out->n = iface_listen_addresses(&h->listen, NULL, out->at);
}

static void run_survey(struct loop_job *job)
{
	struct own_address *h = container_of(job, struct own_address, survey.job);
	struct survey *s = &h->survey;
	struct iface now = find_interface(h, s->to, s->count), any;

	s->gone = !address_is_any(&h->listen) &&
		  iface_find(&any, NULL, (struct sockaddr *)&h->listen) == -EADDRNOTAVAIL;
	if (now.index)
		s->iface = now;
	find_interfaces(h, s->to, s->count);
	limit_watch(h);
	find_local(h, &s->local);
}

/* Not applied here: net_close() also completes the job. */
static void end_survey(struct loop_job *job)
{
	struct own_address *h = container_of(job, struct own_address, survey.job);

	loop_timer_set(h->n->l, &h->timer, loop_now(h->n->l));
}

static void begin_survey(struct own_address *h)
{
	const struct peers *peers = &h->n->peers;
	struct survey *s = &h->survey;

	h->is_outdated = false;
	s->is_open = true;
	s->count = 0;
	for (uint32_t i = 1; i < peers->count && s->count < sizeof(s->to) / sizeof(*s->to); i++)
		if (peers->peer[i].added)
			peer_sockaddr(&peers->peer[i].key, &s->to[s->count++]);
	s->job = (struct loop_job){.run = run_survey, .done = end_survey};
	loop_worker_submit(h->n->worker, &s->job);
}

/* This blocks only if the programs have to move to another interface. */
static void apply_survey(struct own_address *h)
{
	struct survey *s = &h->survey;
	struct net *n = h->n;

	s->is_open = false;
	if (s->gone != h->gone) {
		h->gone = s->gone;
		if (n->ops->address_changed)
			n->ops->address_changed(n->ctx, !h->gone);
	}
	if (s->iface.index != n->iface.index) {
		n->iface = s->iface;
		n->info.mtu = s->iface.mtu;
		snprintf(n->info.interface, sizeof(n->info.interface), "%s", s->iface.name);
	}
	n->ifaces = s->ifaces;
	n->local = s->local;
	offload_follow(n);
	if (n->xdp)
		xdp_ports_set_carriers(n->xdp, &n->ifaces);
}

static void on_timer(struct loop_timer *t)
{
	struct own_address *h = container_of(t, struct own_address, timer);

	if (h->survey.job.is_pending)
		return;
	if (h->survey.is_open)
		apply_survey(h);
	if (h->is_outdated)
		begin_survey(h);
}

static void on_network_change(void *ctx, bool only_routes)
{
	struct own_address *h = ctx;

	h->is_outdated = true;
	loop_timer_set(h->n->l, &h->timer, loop_now(h->n->l));
}

void own_address_follow(struct net *n)
{
	if (n->own_address && (n->ackagg || n->fanout || n->xdp))
		on_network_change(n->own_address, false);
}

void own_address_open(struct net *n, const struct net_config *cfg)
{
	struct own_address *h = calloc(1, sizeof(*h));

	if (!h)
		return;
	h->n = n;
	h->listen = cfg->listen;
	snprintf(h->interface, sizeof(h->interface), "%s", cfg->interface ? cfg->interface : "");
	h->watch = netlink_watch_open(n->l, on_network_change, h);
	h->timer.fn = on_timer;
	n->own_address = h;
	h->survey.iface = n->iface;
	if (!n->no_bpf) {
		find_interfaces(h, cfg->nodes, cfg->nnodes);
		find_local(h, &n->local);
	}
	n->ifaces = h->survey.ifaces;
	limit_watch(h);
}

void own_address_close(struct net *n)
{
	struct own_address *h = n->own_address;

	if (!h)
		return;
	loop_timer_cancel(n->l, &h->timer);
	netlink_watch_close(h->watch);
	free(h);
	n->own_address = NULL;
}

static unsigned count_links(const struct iface *top)
{
	struct link_info link;
	struct ports ports;

	ports_find(&ports, top, true);
	if (ports.n < 2 || link_read(ports.port[0].index, &link) || link_read(link.bond, &link))
		return 1;
	return link.active ? 1 : ports.n;
}

unsigned net_count_links(const struct net *n)
{
	unsigned most = n->iface.index ? count_links(&n->iface) : 1;

	for (unsigned i = 0; i < n->ifaces.n; i++)
		most = max_u64(most, count_links(&n->ifaces.at[i]));
	return most;
}

void own_address_info(const struct net *n, struct net_info *out)
{
	char text[XBD_ADDR_TEXT];

	if (!n->own_address || !n->own_address->gone)
		return;
	text_addr_format((struct sockaddr *)&n->own_address->listen, text, sizeof(text));
	if (strrchr(text, ':')) /* without the port */
		*strrchr(text, ':') = 0;
	snprintf(out->address_why, sizeof(out->address_why),
		 "the configured address %s is no longer on any interface of this host", text);
}
