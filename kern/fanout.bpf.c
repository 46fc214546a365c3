// SPDX-License-Identifier: GPL-2.0-only
/*
 * Fan-out, in TC egress of an exporting host: the process sends a write once, and this program
 * makes a copy for each other replica.
 *
 * The Ethernet header for each replica is learnt from ordinary packets to it; there are always
 * some, since leases are renewed all the time. A replica whose header is not known gets no copy:
 * the coordinator sends the write again, to it alone.
 *
 * The header of a shared packet names the replica slots that it is for. The program looks only at
 * packets of one socket, which it knows by its cookie. Copies belong to no socket, so they pass
 * when they come by here. Packet marks are not used for this, since other programs on the host may
 * use all bits of them.
 *
 * bpf_fib_lookup() could tell the headers without learning, but works only on interfaces that
 * forward IP packets. An exporting host is no router, and xbd does not ask for such a setting.
 */
#include "fanout_maps.h"
#include "hop.h"

#define TCX_NEXT (-1)

/* Cookie of the socket whose packets are looked at; filled in by the loader. */
const volatile __u64 our_socket;

static __always_inline void count_result(__u32 result)
{
	__u64 *n = bpf_map_lookup_elem(&fanout_counts, &result);

	if (n)
		++*n;
}

static __always_inline const struct xbd_place *find_place(__u32 shard)
{
	__u32 zero = 0;
	void *t = bpf_map_lookup_elem(&placement, &zero);

	return t ? bpf_map_lookup_elem(t, &shard) : NULL;
}

/*
 * The packet is always addressed to a replica that has not got it yet. Before it is addressed to
 * the next one, a copy of it is sent. The packet itself goes to the last one.
 */
static __always_inline int send_copies(struct __sk_buff *skb, struct destination *s,
				       const struct xbd_hdr *h)
{
	const struct xbd_place *p = find_place(h->shard);
	bool first = true;

	if (!p)
		return XBD_FANOUT_ODD;
	for (__u32 i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct xbd_endpoint *to = &p->to[i];
		const struct xbd_hop *hop;

		if (!(h->ver2 >> i & 1))
			continue;
		if (first && is_same_endpoint(&s->now, to)) {
			first = false;
			continue;
		}
		hop = bpf_map_lookup_elem(&hops, to);
		if (!hop || hop->ifindex != skb->ifindex) {
			count_result(XBD_FANOUT_UNREACHED);
			continue;
		}
		if (!first) {
			bpf_clone_redirect(skb, skb->ifindex, 0);
			count_result(XBD_FANOUT_COPIES);
		}
		first = false;
		if (!readdress(skb, s, to, hop))
			break;
	}
	return XBD_FANOUT_SENT;
}

SEC("tc")
int xbd_fan_out(struct __sk_buff *skb)
{
	struct xbd_hdr h;
	struct destination s;

	/* a copy has no socket: its cookie is 0 */
	if (!our_socket || bpf_get_socket_cookie(skb) != our_socket ||
	    !find_destination(skb, &s, &h))
		return TCX_NEXT;
	if (h.type == XBD_T_WRITE && h.ver2)
		count_result(send_copies(skb, &s, &h));
	else
		learn_hop(skb, bpf_map_lookup_elem(&hops, &s.now));
	return TCX_NEXT;
}

char _license[] SEC("license") = "GPL";
