/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/ports.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "sys/net/netlink/link.h"

static bool is_kind(const struct link_info *l, const char *kind)
{
	return !strcmp(l->kind, kind);
}

/* Leads out of this machine, unlike the links of guests and containers beside it on a bridge. */
static bool is_uplink(const struct link_info *l)
{
	return !l->kind[0] || is_kind(l, "bond") || is_kind(l, "vlan");
}

struct uplinks {
	unsigned members, n;
	struct link_info last; /* uplink, or else member */
};

static void add_member(void *ctx, const struct link_info *member)
{
	struct uplinks *u = ctx;

	u->members++;
	u->n += is_uplink(member);
	if (is_uplink(member) || !u->n)
		u->last = *member;
}

/* The only link of a bridge that others can be reached by. */
static bool find_uplink(unsigned bridge, struct link_info *out)
{
	struct uplinks u = {0};

	if (link_visit_members(bridge, add_member, &u) || (u.n != 1 && u.members != 1))
		return false;
	*out = u.last;
	return true;
}

bool port_strips_vlan(const char *name, struct reason *why)
{
	if (!iface_strips_vlan(name))
		return false;
	EXPLAIN(why, XDP_VLAN_STRIPPED, "%s strips VLAN tags (ethtool -K %s rxvlan off)", name,
		name);
	return true;
}

bool port_is_virtual(const struct iface *port, struct reason *why)
{
	struct link_info link;

	if (link_read(port->index, &link) || !link.kind[0])
		return false;
	EXPLAIN(why, XDP_NO_GAIN,
		"XDP costs more CPU time than UDP on %s, a virtual interface (%s)", link.name,
		link.kind);
	return true;
}

static bool add_port(struct ports *out, const struct link_info *l)
{
	XBD_ASSERT(out->n < PORTS_MAX);
	watched_add(&out->links, l->index, false);
	return !iface_find(&out->port[out->n], l->name, NULL) && ++out->n;
}

static bool add_bond(struct ports *out, const struct link_info *bond)
{
	struct link_info member[PORTS_MAX];
	int n = link_members(bond->index, member, PORTS_MAX);

	watched_add(&out->links, bond->index, true);
	if (n <= 0 || n > (int)PORTS_MAX) {
		EXPLAIN(&out->why, NONE, "%s has %s ports", bond->name, n <= 0 ? "no" : "too many");
		return false;
	}
	for (int is_active = 0; is_active < 2; is_active++)
		for (int i = 0; i < n; i++)
			if ((member[i].index == bond->active) == is_active &&
			    !add_port(out, &member[i]))
				return false;
	return true;
}

/* One step down from a VLAN. */
static bool leave_vlan(struct ports *out, struct link_info *l)
{
	uint16_t vlan = l->vlan;

	if (out->vlan) {
		EXPLAIN(&out->why, NONE, "%s has two VLAN tags", l->name);
		return false;
	}
	if (!l->lower || link_read(l->lower, l))
		return false;
	out->vlan = vlan;
	return true;
}

/* From *l to the ports; false = not possible. */
static bool find_ports_below(struct ports *out, struct link_info *l)
{
	for (unsigned depth = 0; depth < 4; depth++) {
		if (!is_kind(l, "bridge")) /* that changes with its guests */
			watched_add(&out->links, l->index, false);
		if (is_kind(l, "bond"))
			return add_bond(out, l);
		if (is_kind(l, "vlan")) {
			if (!leave_vlan(out, l))
				return false;
		} else if (is_kind(l, "macvlan")) {
			if (!l->lower || link_read(l->lower, l))
				return false;
		} else if (is_kind(l, "bridge")) {
			unsigned bridge = l->index;

			if (!find_uplink(bridge, l)) {
				watched_add(&out->links, bridge, true);
				EXPLAIN(&out->why, XDP_NO_UPLINK,
					"%s has no or several links to other machines", l->name);
				return false;
			}
		} else {
			return add_port(out, l);
		}
	}
	return false;
}

static bool hides_tags(struct ports *p)
{
	for (unsigned i = 0; p->vlan && i < p->n; i++)
		if (port_strips_vlan(p->port[i].name, &p->why))
			return true;
	return false;
}

void ports_find(struct ports *out, const struct iface *top, bool may_strip)
{
	struct link_info l;

	memset(out, 0, sizeof(*out));
	if (!link_read(top->index, &l) && find_ports_below(out, &l) &&
	    (may_strip || !hides_tags(out)))
		return;
	out->port[0] = *top;
	out->n = 1;
	out->vlan = 0;
	out->generic = !link_read(top->index, &l) && is_kind(&l, "bond");
}
