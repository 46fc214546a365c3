/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/netlink/route.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <string.h>

#include "base/assert.h"
#include "net/netlink/netlink.h"

struct request {
	struct nlmsghdr h;
	union {
		struct rtmsg route;
		struct ndmsg neighbour;
	};
	uint8_t attrs[96];
};

struct lookup {
	struct route *out;
	int err;
	uint8_t hop[16]; /* the gateway, or the destination itself */
	size_t hop_len;
};

static void add_attr(struct request *r, unsigned short type, const void *value, size_t len)
{
	struct rtattr a = {.rta_len = (unsigned short)RTA_LENGTH(len), .rta_type = type};
	uint8_t *at = (uint8_t *)r + r->h.nlmsg_len;

	XBD_ASSERT(r->h.nlmsg_len + RTA_SPACE(len) <= sizeof(*r));
	memcpy(at, &a, sizeof(a));
	memcpy(at + sizeof(a), value, len);
	r->h.nlmsg_len += (uint32_t)RTA_SPACE(len);
}

static void set_hop(struct lookup *l, const void *address, size_t len)
{
	l->hop_len = len < sizeof(l->hop) ? len : sizeof(l->hop);
	memcpy(l->hop, address, l->hop_len);
}

static uint32_t number_of(const struct rtattr *a)
{
	uint32_t n = 0;

	if (a && RTA_PAYLOAD(a) == sizeof(n))
		memcpy(&n, RTA_DATA(a), sizeof(n));
	return n;
}

static void read_route(void *ctx, const struct nlmsghdr *h)
{
	const struct rtmsg *rt = NLMSG_DATA(h);
	const void *attrs = RTM_RTA(rt);
	size_t bytes = RTM_PAYLOAD(h);
	const struct rtattr *gateway = netlink_find(attrs, bytes, RTA_GATEWAY);
	const struct rtattr *via = netlink_find(attrs, bytes, RTA_VIA); /* of the other family */
	const struct rtattr *metrics = netlink_find(attrs, bytes, RTA_METRICS);
	struct lookup *l = ctx;

	if (rt->rtm_type != RTN_UNICAST || netlink_find(attrs, bytes, RTA_ENCAP))
		return;
	l->err = 0;
	l->out->ifindex = number_of(netlink_find(attrs, bytes, RTA_OIF));
	if (metrics)
		l->out->mtu =
			number_of(netlink_find(RTA_DATA(metrics), RTA_PAYLOAD(metrics), RTAX_MTU));
	if (gateway)
		set_hop(l, RTA_DATA(gateway), RTA_PAYLOAD(gateway));
	else if (via)
		set_hop(l, ((const struct rtvia *)RTA_DATA(via))->rtvia_addr,
			RTA_PAYLOAD(via) - sizeof(struct rtvia));
}

/* The kernel reports the link-layer address only while it would use it itself. */
static void read_neighbour(void *ctx, const struct nlmsghdr *h)
{
	size_t head = NLMSG_SPACE(sizeof(struct ndmsg));
	const struct rtattr *mac =
		netlink_find((const uint8_t *)h + head, h->nlmsg_len - head, NDA_LLADDR);
	struct lookup *l = ctx;

	if (!mac || RTA_PAYLOAD(mac) != sizeof(l->out->next_hop))
		return;
	memcpy(l->out->next_hop, RTA_DATA(mac), sizeof(l->out->next_hop));
	l->err = 0;
}

static int find_neighbour(struct lookup *l)
{
	struct request r = {
		.h = {.nlmsg_len = NLMSG_SPACE(sizeof(r.neighbour)),
		      .nlmsg_type = RTM_GETNEIGH,
		      .nlmsg_flags = NLM_F_REQUEST},
		.neighbour = {.ndm_family = l->hop_len == 4 ? AF_INET : AF_INET6,
			      .ndm_ifindex = (int)l->out->ifindex},
	};

	add_attr(&r, NDA_DST, l->hop, l->hop_len);
	l->err = -EAGAIN;
	(void)netlink_request(&r.h, read_neighbour, l);
	return l->err;
}

int route_find(struct route *out, const struct peer_key *from, const struct peer_key *to)
{
	uint8_t len = peer_key_is_ipv4(to) ? 4 : 16, protocol = IPPROTO_UDP;
	struct lookup l = {.out = out, .err = -EOPNOTSUPP};
	struct request r = {
		.h = {.nlmsg_len = NLMSG_SPACE(sizeof(r.route)),
		      .nlmsg_type = RTM_GETROUTE,
		      .nlmsg_flags = NLM_F_REQUEST},
		.route = {.rtm_family = len == 4 ? AF_INET : AF_INET6,
			  .rtm_dst_len = len * 8,
			  .rtm_src_len = len * 8},
	};
	int err;

	memset(out, 0, sizeof(*out));
	set_hop(&l, &to->addr.s6_addr[16 - len], len);
	add_attr(&r, RTA_DST, l.hop, len);
	add_attr(&r, RTA_SRC, &from->addr.s6_addr[16 - len], len);
	/* policy rules and multipath routes may depend on these */
	add_attr(&r, RTA_IP_PROTO, &protocol, sizeof(protocol));
	add_attr(&r, RTA_SPORT, &from->port, sizeof(from->port));
	add_attr(&r, RTA_DPORT, &to->port, sizeof(to->port));
	if (to->scope)
		add_attr(&r, RTA_OIF, &to->scope, sizeof(to->scope));
	err = netlink_request(&r.h, read_route, &l);
	if (err || l.err)
		return err ? err : l.err;
	return find_neighbour(&l);
}
