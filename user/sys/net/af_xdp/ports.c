/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/ports.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "sys/net/netlink/link.h"

#define MEMBERS_MAX 64u

static bool is_kind(const struct link_info *l, const char *kind)
{
	return !strcmp(l->kind, kind);
}

/* Leads out of this machine, unlike the links of guests and containers beside it on a bridge. */
static bool is_uplink(const struct link_info *l)
{
	return !l->kind[0] || is_kind(l, "bond") || is_kind(l, "vlan");
}

/* The only link of a bridge that others can be reached by. */
static bool find_uplink(unsigned bridge, struct link_info *out)
{
	struct link_info member[MEMBERS_MAX];
	int n = link_members(bridge, member, MEMBERS_MAX), found = 0;

	if (n <= 0 || n > (int)MEMBERS_MAX)
		return false;
	for (int i = 0; i < n; i++)
		if (is_uplink(&member[i]) || n == 1) {
			*out = member[i];
			found++;
		}
	return found == 1;
}

static bool add_port(struct ports *out, const struct link_info *l)
{
	XBD_ASSERT(out->n < PORTS_MAX);
	if (out->vlan && iface_strips_vlan(l->name)) {
		EXPLAIN(&out->why, XDP_VLAN_STRIPPED,
			"%s strips VLAN tags (ethtool -K %s rxvlan off)", l->name, l->name);
		return false;
	}
	return !iface_find(&out->port[out->n], l->name, NULL) && ++out->n;
}

static bool add_bond(struct ports *out, const struct link_info *bond)
{
	struct link_info member[PORTS_MAX];
	int n = link_members(bond->index, member, PORTS_MAX);

	if (n <= 0 || n > (int)PORTS_MAX) {
		EXPLAIN(&out->why, NONE, "%s has %s ports", bond->name, n <= 0 ? "no" : "too many");
		return false;
	}
	for (int i = 0; i < n; i++)
		if (!add_port(out, &member[i]))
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

void ports_find(struct ports *out, const struct iface *top)
{
	struct link_info l;

	memset(out, 0, sizeof(*out));
	if (!link_read(top->index, &l) && find_ports_below(out, &l))
		return;
	out->port[0] = *top;
	out->n = 1;
	out->vlan = 0;
	out->generic = !link_read(top->index, &l) && is_kind(&l, "bond");
}
