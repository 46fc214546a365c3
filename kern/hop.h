/* SPDX-License-Identifier: GPL-2.0-only */
/* Sending a packet elsewhere from TC, with an Ethernet header learnt from the kernel's packets. */
#ifndef XBD_KERN_HOP_H
#define XBD_KERN_HOP_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>
#include <stdbool.h>

#include "parse.h"

#define HOP_UNIT_SHIFT 24 /* a hop is written at most once in 2^24 ns */

/* The destination of a packet, and where it stands in it. */
struct destination {
	struct xbd_endpoint now; /* destination */
	struct xbd_endpoint from;
	__u32 udp; /* offset */
	bool ip6;
};

/* An ordinary packet. If it goes to a replica, which has a hop, keep its Ethernet header and its
 * source for later copies. */
static __always_inline void learn_hop(struct __sk_buff *skb, const struct destination *s,
				      struct xbd_hop *hop)
{
	__u64 now = bpf_ktime_get_boot_ns();

	if (!hop || hop->seen_ns >> HOP_UNIT_SHIFT == now >> HOP_UNIT_SHIFT)
		return;
	if (bpf_skb_load_bytes(skb, 0, hop->mac, sizeof(hop->mac)))
		return;
	hop->from = s->from;
	hop->ifindex = skb->ifindex;
	hop->seen_ns = now;
}

static __always_inline bool is_same_endpoint(const struct xbd_endpoint *a,
					     const struct xbd_endpoint *b)
{
	const __u32 *x = (const __u32 *)a, *y = (const __u32 *)b;

	return x[0] == y[0] && x[1] == y[1] && x[2] == y[2] && x[3] == y[3] && x[4] == y[4];
}

/* RFC 1624: the checksum after the sum of the bytes under it has changed by diff. */
static __always_inline __u16 correct_checksum(__u16 check, __u32 diff)
{
	__u64 sum = (__u16)~check + (__u64)diff;

	sum = (sum & 0xffff) + (sum >> 16 & 0xffff) + (sum >> 32);
	sum = (sum & 0xffff) + (sum >> 16);
	return ~((sum & 0xffff) + (sum >> 16));
}

static __always_inline bool readdress4(struct __sk_buff *skb, const struct xbd_endpoint *to,
				       const struct xbd_hop *hop, __u32 diff)
{
	struct ethhdr *eth = (void *)(long)skb->data;
	struct iphdr *ip = (void *)(eth + 1);
	struct udphdr *udp = (void *)(ip + 1);

	if ((void *)(udp + 1) > (void *)(long)skb->data_end)
		return false;
	__builtin_memcpy(eth, hop->mac, sizeof(hop->mac));
	ip->check = correct_checksum(ip->check, diff);
	__builtin_memcpy(&ip->daddr, &to->a.b[12], 4);
	udp->dest = to->port;
	return true;
}

static __always_inline bool readdress6(struct __sk_buff *skb, const struct xbd_endpoint *to,
				       const struct xbd_hop *hop)
{
	struct ethhdr *eth = (void *)(long)skb->data;
	struct ipv6hdr *ip = (void *)(eth + 1);
	struct udphdr *udp = (void *)(ip + 1);

	if ((void *)(udp + 1) > (void *)(long)skb->data_end)
		return false;
	__builtin_memcpy(eth, hop->mac, sizeof(hop->mac));
	__builtin_memcpy(&ip->daddr, &to->a, 16);
	udp->dest = to->port;
	return true;
}

/* Each node has its own path: see user/engine/core/path_choice.h. */
static __always_inline bool change_source(struct __sk_buff *skb, struct destination *s,
					  const struct xbd_endpoint *from)
{
	__u32 csum = s->udp + __builtin_offsetof(struct udphdr, check);
	__u32 diff = bpf_csum_diff((__be32 *)&s->from.a, 16, (__be32 *)&from->a, 16, 0);
	__u16 port = s->from.port;

	s->from = *from;
	bpf_l4_csum_replace(skb, csum, 0, diff, BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0);
	bpf_l4_csum_replace(skb, csum, port, s->from.port, BPF_F_MARK_MANGLED_0 | 2);
	if (bpf_skb_store_bytes(skb, s->udp, &s->from.port, sizeof(port), 0))
		return false;
	if (s->ip6)
		return !bpf_skb_store_bytes(skb,
					    ETH_HLEN + __builtin_offsetof(struct ipv6hdr, saddr),
					    &s->from.a, 16, 0);
	bpf_l3_csum_replace(skb, ETH_HLEN + __builtin_offsetof(struct iphdr, check), 0, diff, 0);
	return !bpf_skb_store_bytes(skb, ETH_HLEN + __builtin_offsetof(struct iphdr, saddr),
				    &s->from.a.b[12], 4, 0);
}

/* The device may have to compute the UDP checksum. So the kernel's own functions correct it: they
 * know whether that is so. */
static __always_inline bool readdress(struct __sk_buff *skb, struct destination *s,
				      const struct xbd_endpoint *to, const struct xbd_hop *hop)
{
	__u32 csum = s->udp + __builtin_offsetof(struct udphdr, check);
	__u32 diff = bpf_csum_diff((__be32 *)&s->now.a, 16, (__be32 *)&to->a, 16, 0);
	__u16 port = s->now.port;

	if (hop->from.port && !is_same_endpoint(&s->from, &hop->from) &&
	    !change_source(skb, s, &hop->from))
		return false;
	s->now = *to;
	bpf_l4_csum_replace(skb, csum, 0, diff, BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0);
	if (port != to->port)
		bpf_l4_csum_replace(skb, csum, port, to->port, BPF_F_MARK_MANGLED_0 | 2);
	return s->ip6 ? readdress6(skb, to, hop) : readdress4(skb, to, hop, diff);
}

/* False = the packet cannot be sent elsewhere by changing its destination. */
static __always_inline bool find_destination(struct __sk_buff *skb, struct destination *s,
					     struct xbd_hdr *h)
{
	struct xbd_cursor c = {(void *)(long)skb->data, (void *)(long)skb->data_end};
	struct xbd_frame f;

	if (xbd_parse(&c, &f) != XBD_V_ACCEPTED || f.tagged)
		return false;
	s->now.a = f.dst;
	s->now.port = f.dst_port;
	s->now.pad = 0;
	s->from.a = f.src;
	s->from.port = f.src_port;
	s->from.pad = 0;
	s->udp = f.head + f.ip_head;
	s->ip6 = f.ip_head == sizeof(struct ipv6hdr);
	return !bpf_skb_load_bytes(skb, s->udp + sizeof(struct udphdr), h, sizeof(*h));
}

#endif
