/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/own_address.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/container.h"
#include "sys/net/netlink/netlink_watch.h"
#include "sys/net/netlink/route.h"
#include "sys/net/offload/offload.h"

struct own_address {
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
	struct ifaces *set = &h->n->ifaces;
	struct peer_key from = {0}, key;

	set->n = 0;
	(void)peer_key_of(&from, (const struct sockaddr *)&h->listen);
	for (unsigned i = 0; i < count && !h->interface[0]; i++)
		if (!peer_key_of(&key, (const struct sockaddr *)&to[i]))
			route_add_interfaces(set, &from, &key);
	if (!set->n && h->n->iface.index)
		(void)ifaces_add(set, h->n->iface.index);
}

/* Another interface becomes relevant by an address or route, or by taking the configured name. */
static void limit_watch(const struct own_address *h)
{
	const struct ifaces *set = &h->n->ifaces;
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

static void check_listen(struct own_address *h)
{
	struct iface any;
	bool gone;

	if (address_is_any(&h->listen))
		return;
	gone = iface_find(&any, NULL, (struct sockaddr *)&h->listen) == -EADDRNOTAVAIL;
	if (gone == h->gone)
		return;
	h->gone = gone;
	if (h->n->ops->address_changed)
		h->n->ops->address_changed(h->n->ctx, !gone);
}

static void on_network_change(void *ctx, bool only_routes)
{
	struct own_address *h = ctx;
	struct sockaddr_storage to[XBD_SENDERS_MAX * XBD_ADDRESSES_MAX];
	struct net *n = h->n;
	unsigned count = 0;
	struct iface now;

	check_listen(h);
	for (uint32_t i = 1; i < n->peers.count && count < sizeof(to) / sizeof(*to); i++)
		if (n->peers.peer[i].added)
			peer_sockaddr(&n->peers.peer[i].key, &to[count++]);
	now = find_interface(h, to, count);
	if (now.index && now.index != n->iface.index) {
		n->iface = now;
		n->info.mtu = now.mtu;
		snprintf(n->info.interface, sizeof(n->info.interface), "%s", now.name);
	}
	find_interfaces(h, to, count);
	limit_watch(h);
	offload_follow(n);
	if (n->xdp)
		xdp_ports_set_carriers(n->xdp, &n->ifaces);
}

static void on_timer(struct loop_timer *t)
{
	on_network_change(container_of(t, struct own_address, timer), false);
}

void own_address_follow(struct net *n)
{
	if (n->own_address && (n->ackagg || n->fanout || n->xdp))
		loop_timer_set(n->l, &n->own_address->timer, loop_now(n->l));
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
	if (!n->no_bpf)
		find_interfaces(h, cfg->nodes, cfg->nnodes);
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
