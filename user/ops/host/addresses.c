/* SPDX-License-Identifier: BSD-2-Clause */
/* Where stores can listen in this network namespace, and which cards their packets come through. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <string.h>

#include "sys/config/nets.h"
#include "sys/config/text.h"
#include "ops/host/inventory.h"
#include "sys/net/af_xdp/ports.h"
#include "sys/net/netlink/steering.h"

/* "fe80::1%eth0" and 127.0.0.1 lead nowhere that others could come from. */
static bool is_reachable(const struct sockaddr *sa)
{
	const struct sockaddr_in6 *in6 = (const void *)sa;

	if (!sa)
		return false;
	if (sa->sa_family == AF_INET)
		return ntohl(((const struct sockaddr_in *)sa)->sin_addr.s_addr) >> 24 != 127;
	return sa->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&in6->sin6_addr) &&
	       !IN6_IS_ADDR_LOOPBACK(&in6->sin6_addr);
}

void inventory_address_text(const struct sockaddr *sa, char text[SERVER_ADDRESS_MAX])
{
	const void *addr = sa->sa_family == AF_INET
				   ? (const void *)&((const struct sockaddr_in *)sa)->sin_addr
				   : (const void *)&((const struct sockaddr_in6 *)sa)->sin6_addr;

	if (!inet_ntop(sa->sa_family, addr, text, SERVER_ADDRESS_MAX))
		text[0] = 0;
}

static int find_card(const struct inventory *inv, const char *name)
{
	for (size_t i = 0; i < inv->cards; i++)
		if (!strcmp(inv->card[i].name, name))
			return (int)i;
	return -1;
}

/* What its driver says about flow rules. One queue leaves nothing to steer. */
static void ask_driver(struct server_card *c)
{
	struct steering s;
	int err = steering_read(c->name, &s);

	c->steers = !err && c->queues > 1;
	if (c->steers)
		return;
	snprintf(c->why, sizeof(c->why), "%s",
		 !err		      ? "it has one queue"
		 : err == -EOPNOTSUPP ? "its driver does not support flow rules"
				      : strerror(-err));
}

/* /sys may show the cards of another network namespace. */
static void leave_out_foreign_cards(struct inventory *inv)
{
	size_t n = 0;

	for (size_t i = 0; i < inv->cards; i++)
		if (if_nametoindex(inv->card[i].name))
			inv->card[n++] = inv->card[i];
	inv->cards = n;
}

/* A port that is no card, such as a container's end of a veth pair, has no NUMA node. */
static uint32_t add_card(struct inventory *inv, const struct iface *port)
{
	int found = find_card(inv, port->name);
	struct server_card *c;

	if (found >= 0)
		return (uint32_t)found;
	inv->card = inventory_grow(inv->card, inv->cards, sizeof(*inv->card));
	c = &inv->card[inv->cards];
	snprintf(c->name, sizeof(c->name), "%s", port->name);
	steering_driver(port->name, c->driver, sizeof(c->driver));
	c->queues = port->queues;
	c->numa = -1;
	ask_driver(c);
	return (uint32_t)inv->cards++;
}

static bool leads_to_card(const struct inventory *inv, const struct ports *ports)
{
	for (unsigned i = 0; i < ports->n; i++)
		if (find_card(inv, ports->port[i].name) < 0)
			return false;
	return true;
}

static const struct server_address *find_interface(const struct inventory *inv, const char *name)
{
	for (size_t i = 0; i < inv->addresses; i++)
		if (!strcmp(inv->address[i].interface, name))
			return &inv->address[i];
	return NULL;
}

/* any: also one that leads to no network card. further: the interface may have one already. */
static void add_address(struct inventory *inv, const struct ifaddrs *it, bool any, bool further)
{
	struct server_address a = {.further = further};
	struct ports ports;
	struct iface top;

	if ((!further && find_interface(inv, it->ifa_name)) || iface_find(&top, it->ifa_name, NULL))
		return;
	ports_find(&ports, &top, true);
	if (!any && !leads_to_card(inv, &ports))
		return;
	inventory_address_text(it->ifa_addr, a.text);
	snprintf(a.interface, sizeof(a.interface), "%s", it->ifa_name);
	for (unsigned i = 0; i < ports.n && i < SERVER_LOWER_MAX; i++)
		a.card[a.cards++] = add_card(inv, &ports.port[i]);
	inv->address = inventory_grow(inv->address, inv->addresses, sizeof(*inv->address));
	inv->address[inv->addresses++] = a;
}

static void add_family(struct inventory *inv, const struct ifaddrs *list, int family, bool any)
{
	for (const struct ifaddrs *it = list; it; it = it->ifa_next)
		if (is_reachable(it->ifa_addr) && it->ifa_addr->sa_family == family)
			add_address(inv, it, any, false);
}

static void add_only(struct inventory *inv, const struct ifaddrs *list, const char *only,
		     bool further)
{
	struct sockaddr_storage want;
	char text[SERVER_ADDRESS_MAX], own[SERVER_ADDRESS_MAX];

	if (text_addr(only, XBD_PORT, &want, NULL, NULL, 0))
		return;
	inventory_address_text((const struct sockaddr *)&want, text);
	for (const struct ifaddrs *it = list; it; it = it->ifa_next) {
		if (!it->ifa_addr || it->ifa_addr->sa_family != want.ss_family)
			continue;
		inventory_address_text(it->ifa_addr, own);
		if (!strcmp(own, text))
			add_address(inv, it, true, further);
	}
}

void inventory_read_addresses(struct inventory *inv, const char *only)
{
	struct ifaddrs *list;

	leave_out_foreign_cards(inv);
	for (size_t i = 0; i < inv->cards; i++)
		ask_driver(&inv->card[i]);
	if (getifaddrs(&list))
		return;
	if (*only)
		add_only(inv, list, only, false);
	/* cards first: what leads only to containers is for those who have nothing else */
	for (int any = 0; any < 2 && !inv->addresses; any++) {
		add_family(inv, list, AF_INET, any);
		add_family(inv, list, AF_INET6, any);
	}
	freeifaddrs(list);
}

void inventory_add_address(struct inventory *inv, const char *address)
{
	struct ifaddrs *list;

	for (size_t i = 0; i < inv->addresses; i++)
		if (!strcmp(inv->address[i].text, address))
			return;
	if (!*address || getifaddrs(&list))
		return;
	add_only(inv, list, address, true);
	freeifaddrs(list);
}
