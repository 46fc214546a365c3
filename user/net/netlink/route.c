/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/netlink/route.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "io/netlink.h"

/* An address in the kernel's format. */
struct ip_address {
	uint8_t b[16];
	size_t len; /* 4 or 16 */
};

struct lookup {
	struct route *out;
	int err;
	struct ip_address hop; /* the gateway, or the destination itself */
};

static struct ip_address address_of(const struct peer_key *host)
{
	struct ip_address a = {.len = peer_key_is_ipv4(host) ? 4 : 16};

	memcpy(a.b, &host->addr.s6_addr[16 - a.len], a.len);
	return a;
}

static uint8_t family_of(const struct ip_address *a)
{
	return a->len == 4 ? AF_INET : AF_INET6;
}

static int call_neighbor(uint16_t type, int ifindex, const struct ip_address *a, netlink_fn *fn,
			 void *ctx)
{
	union netlink_request r;
	struct ndmsg *nd = netlink_start(&r, type, 0, sizeof(*nd));

	nd->ndm_family = family_of(a);
	nd->ndm_ifindex = ifindex;
	mnl_attr_put(&r.h, NDA_DST, a->len, a->b);
	return netlink_call_route(&r, fn, ctx);
}

static void read_route(void *ctx, const struct nlmsghdr *h)
{
	const struct rtmsg *rt = mnl_nlmsg_get_payload(h);
	const struct nlattr *gateway = netlink_attr(h, sizeof(*rt), RTA_GATEWAY);
	struct {
		sa_family_t family;
		uint8_t address[16];
	} via; /* a gateway of the other family */
	size_t via_len = netlink_copy(&via, sizeof(via), netlink_attr(h, sizeof(*rt), RTA_VIA));
	struct lookup *l = ctx;

	if (rt->rtm_type != RTN_UNICAST || netlink_attr(h, sizeof(*rt), RTA_ENCAP))
		return;
	l->err = 0;
	netlink_copy(&l->out->ifindex, sizeof(l->out->ifindex),
		     netlink_attr(h, sizeof(*rt), RTA_OIF));
	netlink_copy(&l->out->mtu, sizeof(l->out->mtu),
		     netlink_nested(netlink_attr(h, sizeof(*rt), RTA_METRICS), RTAX_MTU));
	if (gateway) {
		l->hop.len = netlink_copy(l->hop.b, sizeof(l->hop.b), gateway);
	} else if (via_len > sizeof(via.family)) {
		l->hop.len = via_len - sizeof(via.family);
		memcpy(l->hop.b, via.address, l->hop.len);
	}
}

/* The kernel reports the link-layer address only while it would use it itself. */
static void read_neighbor(void *ctx, const struct nlmsghdr *h)
{
	const struct nlattr *mac = netlink_attr(h, sizeof(struct ndmsg), NDA_LLADDR);
	struct lookup *l = ctx;

	if (!mac || mnl_attr_get_payload_len(mac) != sizeof(l->out->next_hop))
		return;
	netlink_copy(l->out->next_hop, sizeof(l->out->next_hop), mac);
	l->err = 0;
}

int route_find(struct route *out, const struct peer_key *from, const struct peer_key *to)
{
	struct lookup l = {.out = out, .err = -EOPNOTSUPP, .hop = address_of(to)};
	union netlink_request r;
	struct rtmsg *rt = netlink_start(&r, RTM_GETROUTE, 0, sizeof(*rt));
	int err;

	memset(out, 0, sizeof(*out));
	rt->rtm_family = family_of(&l.hop);
	rt->rtm_dst_len = rt->rtm_src_len = (uint8_t)(l.hop.len * 8);
	mnl_attr_put(&r.h, RTA_DST, l.hop.len, l.hop.b);
	mnl_attr_put(&r.h, RTA_SRC, l.hop.len, &from->addr.s6_addr[16 - l.hop.len]);
	/* policy rules and multipath routes may depend on these */
	mnl_attr_put_u8(&r.h, RTA_IP_PROTO, IPPROTO_UDP);
	mnl_attr_put_u16(&r.h, RTA_SPORT, from->port);
	mnl_attr_put_u16(&r.h, RTA_DPORT, to->port);
	if (to->scope)
		mnl_attr_put_u32(&r.h, RTA_OIF, to->scope);
	err = netlink_call_route(&r, read_route, &l) ?: l.err;
	if (err)
		return err;
	l.err = -EAGAIN;
	(void)call_neighbor(RTM_GETNEIGH, (int)out->ifindex, &l.hop, read_neighbor, &l);
	return l.err;
}

static void delete_if_learned(void *ctx, const struct nlmsghdr *h)
{
	const struct ndmsg *nd = mnl_nlmsg_get_payload(h);
	const struct ip_address *a = ctx;
	struct ip_address dst;

	if (h->nlmsg_type != RTM_NEWNEIGH || nd->ndm_state & (NUD_PERMANENT | NUD_NOARP))
		return;
	dst.len = netlink_copy(dst.b, sizeof(dst.b), netlink_attr(h, sizeof(*nd), NDA_DST));
	if (dst.len == a->len && !memcmp(dst.b, a->b, a->len))
		(void)call_neighbor(RTM_DELNEIGH, nd->ndm_ifindex, a, NULL, NULL);
}

void route_forget_neighbor(const struct peer_key *host)
{
	struct ip_address a = address_of(host);
	union netlink_request r;
	struct ndmsg *nd = netlink_start(&r, RTM_GETNEIGH, NLM_F_DUMP, sizeof(*nd));

	nd->ndm_family = family_of(&a);
	(void)netlink_call_route(&r, delete_if_learned, &a);
}
