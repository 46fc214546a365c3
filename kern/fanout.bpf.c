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
 * packets of one process's sockets, which it knows by their cookies. Copies belong to no socket, so
 * they pass when they come by here. Packet marks are not used for this, since other programs on the
 * host may use all bits of them.
 *
 * A write that is also for a replica on this host is sent to that one, so that it depends on no
 * link. On the loopback interface, a copy stays, and the packet itself leaves for the other
 * replicas: the owner finds a full link by the packets that its socket has in the queue.
 *
 * bpf_fib_lookup() could tell the headers without learning, but works only on interfaces that
 * forward IP packets. An exporting host is no router, and xbd does not ask for such a setting.
 */
#include "fanout_maps.h"
#include "hop.h"

#define TCX_NEXT (-1)
#define LOOPBACK 1 /* its index, in every network namespace */

/* Cookies of the sockets whose packets are looked at; filled in by the loader. */
const volatile __u64 our_socket;
volatile __u64 more_sockets[XBD_SOCKETS_MAX - 1];
volatile bool has_other_interfaces; /* the program is attached to several */
volatile bool has_local;	    /* a replica is on this host */

/* A copy has no socket: its cookie is 0. */
static __always_inline bool is_ours(__u64 cookie)
{
	if (!cookie || cookie == our_socket)
		return cookie;
	for (__u32 i = 0; i < XBD_SOCKETS_MAX - 1; i++)
		if (cookie == more_sockets[i])
			return true;
	return false;
}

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

/* The hop of a replica that the packet is for; NULL = there is none. */
static __always_inline const struct xbd_hop *find_hop(const struct xbd_endpoint *to)
{
	const struct xbd_hop *hop = bpf_map_lookup_elem(&hops, to);

	if (hop && hop->ifindex)
		return hop;
	count_result(XBD_FANOUT_UNREACHED);
	return NULL;
}

static __always_inline void send_copy(struct __sk_buff *skb, __u32 ifindex)
{
	bpf_clone_redirect(skb, ifindex, 0);
	count_result(XBD_FANOUT_COPIES);
}

/*
 * `pending`: the packet is addressed to a replica that has not got it yet. Before it is addressed
 * to the next one, a copy of it is sent. The packet itself goes to the last one, so replicas behind
 * other interfaces get their copies in a first pass.
 */
static __always_inline int send_copies(struct __sk_buff *skb, struct destination *s,
				       const struct xbd_hdr *h)
{
	const struct xbd_place *p = find_place(h->shard);
	bool pending = false;

	if (!p)
		return XBD_FANOUT_ODD;
	for (__u32 i = 0; i < XBD_REPLICAS_MAX && has_other_interfaces; i++) {
		const struct xbd_hop *hop =
			h->ver2 >> i & 1 ? bpf_map_lookup_elem(&hops, &p->to[i]) : NULL;

		if (hop && hop->ifindex && hop->ifindex != skb->ifindex &&
		    !(has_local && hop->ifindex == LOOPBACK) && readdress(skb, s, &p->to[i], hop))
			send_copy(skb, hop->ifindex);
	}
	for (__u32 i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct xbd_endpoint *to = &p->to[i];
		const struct xbd_hop *hop;

		if (!(h->ver2 >> i & 1))
			continue;
		if (!pending && !has_other_interfaces && is_same_endpoint(&s->now, to)) {
			pending = true;
			continue;
		}
		hop = find_hop(to);
		if (!hop || hop->ifindex != skb->ifindex)
			continue;
		if (pending)
			send_copy(skb, skb->ifindex);
		pending = true;
		if (!readdress(skb, s, to, hop))
			break;
	}
	return XBD_FANOUT_SENT;
}

/* On the loopback interface. Returns the interface for the packet itself; 0 = all are local. */
static __always_inline __u32 leave_host(struct __sk_buff *skb, struct destination *s,
					const struct xbd_hdr *h)
{
	const struct xbd_place *p = find_place(h->shard);
	const struct xbd_endpoint *to = NULL;
	const struct xbd_hop *remote = NULL;

	if (!p)
		return 0;
	for (__u32 i = 0; i < XBD_REPLICAS_MAX && !remote; i++) {
		const struct xbd_hop *hop =
			h->ver2 >> i & 1 ? bpf_map_lookup_elem(&hops, &p->to[i]) : NULL;

		if (hop && hop->ifindex > LOOPBACK) {
			remote = hop;
			to = &p->to[i];
		}
	}
	if (!remote)
		return 0;
	send_copy(skb, LOOPBACK);
	return readdress(skb, s, to, remote) ? remote->ifindex : 0;
}

SEC("tc")
int xbd_fan_out(struct __sk_buff *skb)
{
	struct xbd_hdr h;
	struct destination s;
	__u32 ifindex;

	if (!is_ours(bpf_get_socket_cookie(skb)) || !find_destination(skb, &s, &h))
		return TCX_NEXT;
	if (h.type == XBD_T_WRITE && h.ver2 && has_local && skb->ifindex == LOOPBACK &&
	    (ifindex = leave_host(skb, &s, &h)))
		return (int)bpf_redirect(ifindex, 0);
	if (h.type == XBD_T_WRITE && h.ver2)
		count_result(send_copies(skb, &s, &h));
	else if (h.type != XBD_T_PING && h.type != XBD_T_INFO) /* probes take other paths too */
		learn_hop(skb, &s, bpf_map_lookup_elem(&hops, &s.now));
	return TCX_NEXT;
}

char _license[] SEC("license") = "GPL";
