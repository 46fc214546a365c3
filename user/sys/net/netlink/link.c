/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/link.h"

#include <errno.h>
#include <linux/if_bonding.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>

#include "sys/io/netlink.h"

#define LACP_DISTRIBUTING 0x20u
#define MARK_FORMAT	  "xbd-was-active-%u-%d" /* index and process */

struct link_list {
	struct link_info *out;
	unsigned max;
	int n; /* may be larger than max */
};

struct visit {
	link_fn *link;
	link_address_fn *address;
	void *ctx;
};

static bool is_kind(const struct nlattr *a, const char *kind)
{
	return a && !strncmp(mnl_attr_get_payload(a), kind, mnl_attr_get_payload_len(a));
}

static bool is_member_up(const struct nlattr *data)
{
	uint8_t mii = BOND_LINK_UP, lacp = LACP_DISTRIBUTING;

	netlink_copy(&mii, sizeof(mii), netlink_nested(data, IFLA_BOND_SLAVE_MII_STATUS));
	netlink_copy(&lacp, sizeof(lacp),
		     netlink_nested(data, IFLA_BOND_SLAVE_AD_ACTOR_OPER_PORT_STATE));
	return mii == BOND_LINK_UP && lacp & LACP_DISTRIBUTING;
}

static void read_kind(struct link_info *out, const struct nlattr *info)
{
	const struct nlattr *data = netlink_nested(info, IFLA_INFO_DATA);

	netlink_copy(out->kind, sizeof(out->kind) - 1, netlink_nested(info, IFLA_INFO_KIND));
	if (!strcmp(out->kind, "vlan"))
		netlink_copy(&out->vlan, sizeof(out->vlan), netlink_nested(data, IFLA_VLAN_ID));
	if (!strcmp(out->kind, "bond"))
		netlink_copy(&out->active, sizeof(out->active),
			     netlink_nested(data, IFLA_BOND_ACTIVE_SLAVE));
	if (is_kind(netlink_nested(info, IFLA_INFO_SLAVE_KIND), "bond"))
		out->is_up &= is_member_up(netlink_nested(info, IFLA_INFO_SLAVE_DATA));
	else
		out->bond = 0;
}

static pid_t read_mark(const struct nlattr *names)
{
	const struct nlattr *a;

	if (!names)
		return 0;
	mnl_attr_for_each_nested(a, names)
	{
		char name[64] = "";
		unsigned index;
		int pid;

		netlink_copy(name, sizeof(name) - 1, a);
		if (sscanf(name, MARK_FORMAT, &index, &pid) == 2 && pid > 0)
			return pid;
	}
	return 0;
}

static void read_link(struct link_info *out, const struct nlmsghdr *h)
{
	const struct ifinfomsg *link = mnl_nlmsg_get_payload(h);
	const size_t header = sizeof(*link);
	const struct nlattr *xdp = netlink_attr(h, header, IFLA_XDP);
	struct rtnl_link_stats64 stats = {0};
	uint8_t xdp_mode = XDP_ATTACHED_NONE, carrier = 0;

	*out = (struct link_info){.index = (unsigned)link->ifi_index};
	netlink_copy(out->name, sizeof(out->name) - 1, netlink_attr(h, header, IFLA_IFNAME));
	netlink_copy(out->mac, sizeof(out->mac),
		     netlink_attr(h, header, IFLA_PERM_ADDRESS)
			     ?: netlink_attr(h, header, IFLA_ADDRESS));
	netlink_copy(&out->mtu, sizeof(out->mtu), netlink_attr(h, header, IFLA_MTU));
	netlink_copy(&out->lower, sizeof(out->lower), netlink_attr(h, header, IFLA_LINK));
	netlink_copy(&out->bond, sizeof(out->bond), netlink_attr(h, header, IFLA_MASTER));
	netlink_copy(&carrier, sizeof(carrier), netlink_attr(h, header, IFLA_CARRIER));
	netlink_copy(&out->carrier_losses, sizeof(out->carrier_losses),
		     netlink_attr(h, header, IFLA_CARRIER_DOWN_COUNT));
	netlink_copy(&stats, sizeof(stats), netlink_attr(h, header, IFLA_STATS64));
	netlink_copy(&out->xdp_id, sizeof(out->xdp_id), netlink_nested(xdp, IFLA_XDP_PROG_ID));
	netlink_copy(&xdp_mode, sizeof(xdp_mode), netlink_nested(xdp, IFLA_XDP_ATTACHED));
	out->is_up = link->ifi_flags & IFF_UP && carrier;
	out->is_xdp_generic = xdp_mode == XDP_ATTACHED_SKB;
	out->marked_by = read_mark(netlink_attr(h, header, IFLA_PROP_LIST));
	out->rx_packets = stats.rx_packets;
	out->rx_missed = stats.rx_missed_errors + stats.rx_fifo_errors;
	read_kind(out, netlink_attr(h, header, IFLA_LINKINFO));
	if (netlink_attr(h, header, IFLA_LINK_NETNSID) || out->lower == out->index)
		out->lower = 0;
}

static void visit_link(void *ctx, const struct nlmsghdr *h)
{
	const struct visit *v = ctx;
	struct link_info link;

	if (h->nlmsg_type != RTM_NEWLINK)
		return;
	read_link(&link, h);
	v->link(v->ctx, &link);
}

static void add_link(void *ctx, const struct link_info *link)
{
	struct link_list *l = ctx;

	if ((unsigned)l->n < l->max)
		l->out[l->n] = *link;
	l->n++;
}

int link_read(unsigned index, struct link_info *out)
{
	union netlink_request r;
	struct ifinfomsg *link = netlink_start(&r, RTM_GETLINK, 0, sizeof(*link));
	struct link_list l = {.out = out, .max = 1};

	link->ifi_index = (int)index;
	return netlink_call_route(&r, visit_link, &(struct visit){.link = add_link, .ctx = &l})
		       ?: l.n ? 0
			      : -ENODEV;
}

int link_visit_members(unsigned master, link_fn *fn, void *ctx)
{
	union netlink_request r;

	netlink_start(&r, RTM_GETLINK, NLM_F_DUMP, sizeof(struct ifinfomsg));
	mnl_attr_put_u32(&r.h, IFLA_MASTER, master);
	return netlink_call_route(&r, visit_link, &(struct visit){.link = fn, .ctx = ctx});
}

int link_members(unsigned master, struct link_info *out, unsigned max)
{
	struct link_list l = {.out = out, .max = max};

	return link_visit_members(master, add_link, &l) ?: l.n;
}

int link_set_active(unsigned bond, unsigned member)
{
	union netlink_request r;
	struct ifinfomsg *link = netlink_start(&r, RTM_NEWLINK, 0, sizeof(*link));
	struct nlattr *info, *data;

	link->ifi_index = (int)bond;
	info = mnl_attr_nest_start(&r.h, IFLA_LINKINFO);
	mnl_attr_put_strz(&r.h, IFLA_INFO_KIND, "bond");
	data = mnl_attr_nest_start(&r.h, IFLA_INFO_DATA);
	mnl_attr_put_u32(&r.h, IFLA_BOND_ACTIVE_SLAVE, member);
	mnl_attr_nest_end(&r.h, data);
	mnl_attr_nest_end(&r.h, info);
	return netlink_call_route(&r, NULL, NULL);
}

int link_mark(unsigned index, pid_t pid, bool is_set)
{
	union netlink_request r;
	struct ifinfomsg *link =
		netlink_start(&r, is_set ? RTM_NEWLINKPROP : RTM_DELLINKPROP, 0, sizeof(*link));
	struct nlattr *names = mnl_attr_nest_start(&r.h, IFLA_PROP_LIST);
	char name[64];

	link->ifi_index = (int)index;
	snprintf(name, sizeof(name), MARK_FORMAT, index, (int)pid);
	mnl_attr_put_strz(&r.h, IFLA_ALT_IFNAME, name);
	mnl_attr_nest_end(&r.h, names);
	return netlink_call_route(&r, NULL, NULL);
}

static void visit_address(void *ctx, const struct nlmsghdr *h)
{
	const struct ifaddrmsg *m = mnl_nlmsg_get_payload(h);
	const struct visit *v = ctx;
	struct xbd_address a = {.b = {[10] = 0xff, 0xff}};
	size_t len = m->ifa_family == AF_INET ? 4 : sizeof(a.b);

	if (h->nlmsg_type != RTM_NEWADDR || (m->ifa_family != AF_INET && m->ifa_family != AF_INET6))
		return;
	/* On a point-to-point link, IFA_ADDRESS is that of the peer. */
	if (netlink_copy(a.b + sizeof(a.b) - len, len,
			 netlink_attr(h, sizeof(*m), IFA_LOCAL)
				 ?: netlink_attr(h, sizeof(*m), IFA_ADDRESS)) == len)
		v->address(v->ctx, m->ifa_index, &a);
}

int link_visit_addresses(int family, link_address_fn *fn, void *ctx)
{
	union netlink_request r;
	struct ifaddrmsg *m = netlink_start(&r, RTM_GETADDR, NLM_F_DUMP, sizeof(*m));

	m->ifa_family = (uint8_t)family;
	return netlink_call_route(&r, visit_address, &(struct visit){.address = fn, .ctx = ctx});
}
