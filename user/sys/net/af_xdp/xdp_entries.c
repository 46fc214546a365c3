/* SPDX-License-Identifier: BSD-2-Clause */
/* On which network ports do the packets for a process's addresses arrive? For xdp_ports.c. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "sys/net/af_xdp/port_owner.h"
#include "sys/net/af_xdp/xdp_private.h"

/* A port serves one address; packets for a second one there come by the UDP socket. */
static void add_ports(struct entries *out, const struct iface *top, uint8_t address)
{
	struct ports below;

	ports_find(&below, top, false);
	if (below.why.code == FINDING_XDP_VLAN_STRIPPED && port_owner_runs())
		ports_find(&below, top, true);
	if (below.why.text[0])
		out->why = below.why;
	for (unsigned i = 0; i < below.links.n && i < WATCHED_MAX; i++)
		watched_add(&out->links, below.links.at[i].index, below.links.at[i].has_members);
	for (unsigned i = 0; i < below.n && out->n < PORTS_MAX; i++) {
		struct entry_port *e = out->at;

		while (e < out->at + out->n && e->port.index != below.port[i].index)
			e++;
		if (e < out->at + out->n)
			continue;
		*e = (struct entry_port){
			.port = below.port[i],
			.vlan = below.vlan,
			.address = address,
			.generic = below.generic,
			.strips_vlan = below.vlan && iface_strips_vlan(below.port[i].name),
		};
		memcpy(e->top, top->name, sizeof(e->top));
		out->n++;
	}
}

static bool is_routed(const struct xdp_ports *s, uint8_t address)
{
	const struct sockaddr *sa = (const struct sockaddr *)&s->cfg.listen.at[address];
	struct ifaces own = {0};
	struct iface any;

	ifaces_add_by_address(&own, sa);
	return !own.n && (address || !s->cfg.interface) && !iface_find(&any, NULL, sa);
}

static void find_tops(const struct xdp_ports *s, uint8_t address, struct ifaces *out)
{
	const struct ifaces *carriers = &s->survey.carriers[address];

	*out = (struct ifaces){0};
	if (!address && s->cfg.interface) {
		out->n = !iface_find(out->at, s->cfg.interface, NULL);
		return;
	}
	ifaces_add_by_address(out, (const struct sockaddr *)&s->cfg.listen.at[address]);
	if (s->cfg.port.side == XBD_SIDE_STORE && out->n)
		return;
	for (unsigned i = 0; i < carriers->n; i++)
		(void)ifaces_add(out, carriers->at[i].index);
}

int xdp_find_entries(const struct xdp_ports *s, struct entries *out, struct reason *why)
{
	*out = (struct entries){0};
	for (unsigned a = 0; a < s->cfg.listen.n; a++) {
		struct ifaces tops;

		find_tops(s, a, &tops);
		for (unsigned i = 0; i < tops.n; i++)
			add_ports(out, &tops.at[i], a);
		if (!a && s->cfg.interface && !tops.n) /* any link may get that name */
			out->links = WATCHED_ALL;
	}
	if (out->n)
		return 0;
	if (s->cfg.interface)
		return FAIL_WITH(why, -ENODEV, "%s does not exist", s->cfg.interface);
	if (xdp_ports_are_routed(s))
		return FAIL_WITH(why, -ENOLINK, "no packet has arrived from another host yet");
	return FAIL_WITH(why, -EADDRNOTAVAIL, "no interface has the listen address");
}

bool xdp_ports_are_routed(const struct xdp_ports *s)
{
	for (unsigned a = 0; a < s->cfg.listen.n; a++)
		if (is_routed(s, a))
			return true;
	return false;
}

void xdp_ports_note_arrival(struct xdp_ports *s, unsigned ifindex, uint8_t address)
{
	struct ifaces *set = &s->carriers[address], before;

	if (!ifindex || ifindex == s->last_arrival || ifaces_have(set, ifindex))
		return;
	s->last_arrival = ifindex; /* one that cannot be added, such as lo, is not tried again */
	before = *set;
	set->n = 0;
	for (unsigned i = 0; i < before.n; i++) /* without those that are gone */
		(void)ifaces_add(set, before.at[i].index);
	if (ifaces_add(set, ifindex))
		s->follow_at = loop_now(s->l);
}

void xdp_ports_set_carriers(struct xdp_ports *s, const struct ifaces *carriers)
{
	s->carriers[0] = *carriers;
	if (!s->follow_at)
		s->follow_at = loop_now(s->l) + TICK_NS;
}

uint8_t xdp_ports_find_address(const struct xdp_ports *s, unsigned port)
{
	return s->port[port].at.address;
}
