/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/route.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "sys/io/netlink.h"

#define PROBE_TICKS 10u /* of 10 ms: a live neighbor has replied by then */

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

static struct rtmsg *start_lookup(union netlink_request *r, const struct peer_key *from,
				  const struct peer_key *to)
{
	struct rtmsg *rt = netlink_start(r, RTM_GETROUTE, 0, sizeof(*rt));
	struct ip_address dst = address_of(to);

	rt->rtm_family = family_of(&dst);
	rt->rtm_dst_len = rt->rtm_src_len = (uint8_t)(dst.len * 8);
	mnl_attr_put(&r->h, RTA_DST, dst.len, dst.b);
	mnl_attr_put(&r->h, RTA_SRC, dst.len, &from->addr.s6_addr[16 - dst.len]);
	/* policy rules and multipath routes may depend on these */
	mnl_attr_put_u8(&r->h, RTA_IP_PROTO, IPPROTO_UDP);
	mnl_attr_put_u16(&r->h, RTA_SPORT, from->port);
	mnl_attr_put_u16(&r->h, RTA_DPORT, to->port);
	if (to->scope)
		mnl_attr_put_u32(&r->h, RTA_OIF, to->scope);
	return rt;
}

int route_find(struct route *out, const struct peer_key *from, const struct peer_key *to)
{
	struct lookup l = {.out = out, .err = -EOPNOTSUPP, .hop = address_of(to)};
	union netlink_request r;
	int err;

	memset(out, 0, sizeof(*out));
	(void)start_lookup(&r, from, to);
	err = netlink_call_route(&r, read_route, &l) ?: l.err;
	if (err)
		return err;
	l.err = -EAGAIN;
	(void)call_neighbor(RTM_GETNEIGH, (int)out->ifindex, &l.hop, read_neighbor, &l);
	return l.err;
}

static void add_next_hops(void *set, const struct nlmsghdr *h)
{
	const struct nlattr *all = netlink_attr(h, sizeof(struct rtmsg), RTA_MULTIPATH);
	const struct rtnexthop *hop = all ? mnl_attr_get_payload(all) : NULL;
	int left = all ? mnl_attr_get_payload_len(all) : 0;
	unsigned index;

	if (((const struct rtmsg *)mnl_nlmsg_get_payload(h))->rtm_type != RTN_UNICAST)
		return;
	if (netlink_copy(&index, sizeof(index), netlink_attr(h, sizeof(struct rtmsg), RTA_OIF)))
		(void)ifaces_add(set, index);
	for (; left >= (int)sizeof(*hop) && RTNH_OK(hop, left); hop = RTNH_NEXT(hop)) {
		(void)ifaces_add(set, (unsigned)hop->rtnh_ifindex);
		left -= RTNH_ALIGN(hop->rtnh_len);
	}
}

void route_add_interfaces(struct ifaces *set, const struct peer_key *from,
			  const struct peer_key *to)
{
	union netlink_request r;

	start_lookup(&r, from, to)->rtm_flags = RTM_F_FIB_MATCH;
	(void)netlink_call_route(&r, add_next_hops, set);
}

static void set_neighbor(const struct ndmsg *known, const struct ip_address *a, uint16_t state)
{
	union netlink_request r;
	struct ndmsg *nd = netlink_start(&r, RTM_NEWNEIGH, NLM_F_REPLACE, sizeof(*nd));

	*nd = *known;
	nd->ndm_state = state;
	mnl_attr_put(&r.h, NDA_DST, a->len, a->b);
	(void)netlink_call_route(&r, NULL, NULL);
}

/* NULL unless it is a learned and valid entry for that address. */
static const struct ndmsg *match_neighbor(const struct ip_address *a, const struct nlmsghdr *h)
{
	const struct ndmsg *nd = mnl_nlmsg_get_payload(h);
	struct ip_address dst;

	if (h->nlmsg_type != RTM_NEWNEIGH ||
	    !(nd->ndm_state & (NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE)))
		return NULL;
	dst.len = netlink_copy(dst.b, sizeof(dst.b), netlink_attr(h, sizeof(*nd), NDA_DST));
	return dst.len == a->len && !memcmp(dst.b, a->b, a->len) ? nd : NULL;
}

static void probe_or_delete(void *address, const struct nlmsghdr *h)
{
	const struct ndmsg *nd = match_neighbor(address, h);
	struct nda_cacheinfo age = {0};

	if (!nd)
		return;
	netlink_copy(&age, sizeof(age), netlink_attr(h, sizeof(*nd), NDA_CACHEINFO));
	if (age.ndm_updated < PROBE_TICKS)
		return;
	if (nd->ndm_state == NUD_PROBE)
		(void)call_neighbor(RTM_DELNEIGH, nd->ndm_ifindex, address, NULL, NULL);
	else
		set_neighbor(nd, address, NUD_PROBE);
}

static void end_probe(void *address, const struct nlmsghdr *h)
{
	const struct ndmsg *nd = match_neighbor(address, h);

	if (nd && nd->ndm_state == NUD_PROBE)
		set_neighbor(nd, address, NUD_REACHABLE);
}

static void visit_neighbors(const struct peer_key *host,
			    void (*visit)(void *address, const struct nlmsghdr *h))
{
	struct ip_address a = address_of(host);
	union netlink_request r;
	struct ndmsg *nd = netlink_start(&r, RTM_GETNEIGH, NLM_F_DUMP, sizeof(*nd));

	nd->ndm_family = family_of(&a);
	(void)netlink_call_route(&r, visit, &a);
}

void route_check_neighbor(const struct peer_key *host)
{
	visit_neighbors(host, probe_or_delete);
}

void route_keep_neighbor(const struct peer_key *host)
{
	visit_neighbors(host, end_probe);
}
