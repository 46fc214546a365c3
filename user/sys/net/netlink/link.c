/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/link.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "sys/io/netlink.h"

struct link_list {
	struct link_info *out;
	unsigned max;
	int n; /* may be larger than max */
};

static void read_link(struct link_info *out, const struct nlmsghdr *h)
{
	const struct ifinfomsg *link = mnl_nlmsg_get_payload(h);
	const size_t header = sizeof(*link);
	const struct nlattr *info = netlink_attr(h, header, IFLA_LINKINFO);

	*out = (struct link_info){.index = (unsigned)link->ifi_index};
	netlink_copy(out->name, sizeof(out->name) - 1, netlink_attr(h, header, IFLA_IFNAME));
	netlink_copy(out->kind, sizeof(out->kind) - 1, netlink_nested(info, IFLA_INFO_KIND));
	netlink_copy(&out->lower, sizeof(out->lower), netlink_attr(h, header, IFLA_LINK));
	netlink_copy(&out->rx_packets, sizeof(out->rx_packets),
		     netlink_attr(h, header, IFLA_STATS64));
	if (!strcmp(out->kind, "vlan"))
		netlink_copy(&out->vlan, sizeof(out->vlan),
			     netlink_nested(netlink_nested(info, IFLA_INFO_DATA), IFLA_VLAN_ID));
	if (netlink_attr(h, header, IFLA_LINK_NETNSID) || out->lower == out->index)
		out->lower = 0;
}

static void add_link(void *ctx, const struct nlmsghdr *h)
{
	struct link_list *l = ctx;

	if (h->nlmsg_type != RTM_NEWLINK)
		return;
	if ((unsigned)l->n < l->max)
		read_link(&l->out[l->n], h);
	l->n++;
}

int link_read(unsigned index, struct link_info *out)
{
	union netlink_request r;
	struct ifinfomsg *link = netlink_start(&r, RTM_GETLINK, 0, sizeof(*link));
	struct link_list l = {.out = out, .max = 1};

	link->ifi_index = (int)index;
	return netlink_call_route(&r, add_link, &l) ?: l.n ? 0 : -ENODEV;
}

int link_members(unsigned master, struct link_info *out, unsigned max)
{
	union netlink_request r;
	struct link_list l = {.out = out, .max = max};

	netlink_start(&r, RTM_GETLINK, NLM_F_DUMP, sizeof(struct ifinfomsg));
	mnl_attr_put_u32(&r.h, IFLA_MASTER, master);
	return netlink_call_route(&r, add_link, &l) ?: l.n;
}
