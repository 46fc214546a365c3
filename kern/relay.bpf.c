// SPDX-License-Identifier: GPL-2.0-only
/*
 * The head of a relay, in TC of a storage node. xbd_relay clones a relayed write to its targets as
 * it comes in: after GRO, up to 64 KiB at a time. The write then goes on to the daemon with source
 * port 0, which tells it that the packet has been forwarded.
 *
 * The maps are a cache of what the daemon has decided. Whatever they do not cover, such as a batch
 * of packets that differ, goes on unchanged, and the daemon forwards it by its socket. It then
 * renews the shard's route, and xbd_relay_hop learns the Ethernet headers from these packets.
 */
#include "hop.h"
#include "map.h"

#include "proto/relay.h"

#define TCX_NEXT     (-1)
#define TCX_DROP     2
#define PACKET_HOST  0
#define SEGMENTS_MAX 128u
#define HOP_FRESH_NS (4 * XBD_ROUTE_NS)

/* Of the daemon's socket; filled in by the loader. */
const volatile __u64 our_socket;
const volatile __u16 our_port;

/* By shard. */
XBD_MAP_FLAGS(routes, HASH, BPF_F_NO_PREALLOC, XBD_ROUTES_MAX, __u32, struct xbd_route);
XBD_MAP_FLAGS(hops, HASH, BPF_F_NO_PREALLOC, XBD_ROUTES_MAX, struct xbd_endpoint, struct xbd_hop);

/* The datagrams of one skb. */
struct batch {
	struct __sk_buff *skb;
	struct xbd_key key;
	__u64 commit;
	__u32 at, len; /* offset of the first, length of each */
	__u32 shard, epoch, key_id;
	__u32 good;
};

/* The daemon's checks of a header. Each datagram must be a write with the same head and targets. */
static long check_datagram(__u32 i, struct batch *b)
{
	struct xbd_hdr h;

	if (bpf_skb_load_bytes(b->skb, b->at + i * b->len, &h, sizeof(h)) ||
	    h.type != XBD_T_WRITE || h.shard != b->shard || XBD_VER_EPOCH(h.ver) != b->epoch ||
	    h.commit != b->commit || h.key != b->key_id ||
	    sizeof(h) + h.len + xbd_seal_len(&h) != b->len ||
	    xbd_siphash56(&b->key, (const __u64 *)&h) != h.tag)
		return 1;
	b->good++;
	return 0;
}

static __always_inline bool is_batch_good(struct __sk_buff *skb, const struct destination *s,
					  const struct xbd_hdr *h, const struct xbd_route *r)
{
	struct batch b = {.skb = skb,
			  .key = r->key,
			  .commit = h->commit,
			  .at = s->udp + sizeof(struct udphdr),
			  .shard = h->shard,
			  .epoch = r->epoch,
			  .key_id = r->key_id};
	__u32 bytes = skb->len - b.at;

	b.len = skb->gso_size ?: bytes;
	if (!b.len || bytes / b.len > SEGMENTS_MAX)
		return false;
	bpf_loop(bytes / b.len, check_datagram, &b, 0);
	return b.good * b.len == bytes;
}

/* NULL = it has to go by the daemon's socket, whose route may lead anywhere. */
static __always_inline const struct xbd_hop *find_hop(const struct __sk_buff *skb,
						      const struct xbd_endpoint *to, __u64 now)
{
	const struct xbd_hop *hop = bpf_map_lookup_elem(&hops, to);

	return hop && hop->ifindex == skb->ifindex && hop->seen_ns + HOP_FRESH_NS > now ? hop
											: NULL;
}

/* Exchanges source and destination, which changes no checksum. */
static __always_inline bool turn_around(struct __sk_buff *skb, const struct destination *s)
{
	__u32 at = s->udp - (s->ip6 ? 32 : 8), pair[8];
	__u32 ports;

	if (bpf_skb_load_bytes(skb, s->udp, &ports, sizeof(ports)))
		return false;
	ports = ports << 16 | ports >> 16;
	if (bpf_skb_store_bytes(skb, s->udp, &ports, sizeof(ports), 0))
		return false;
	if (s->ip6)
		return !bpf_skb_load_bytes(skb, at, &pair[4], 16) &&
		       !bpf_skb_load_bytes(skb, at + 16, &pair[0], 16) &&
		       !bpf_skb_store_bytes(skb, at, pair, 32, 0);
	return !bpf_skb_load_bytes(skb, at, &pair[1], 4) &&
	       !bpf_skb_load_bytes(skb, at + 4, &pair[0], 4) &&
	       !bpf_skb_store_bytes(skb, at, pair, 8, 0);
}

/* Copies leave from the address that the write came to. False = the packet is spoiled. */
static __always_inline bool send_copies(struct __sk_buff *skb, struct destination *s,
					const struct xbd_route *r, __u8 targets)
{
	struct xbd_endpoint source = {.a = s->from.a};
	struct xbd_hop arrival;

	if (bpf_skb_load_bytes(skb, 0, arrival.mac, sizeof(arrival.mac)) || !turn_around(skb, s))
		return false;
	s->now = s->from;
	for (__u32 i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct xbd_hop *hop;

		if (!(targets >> i & 1))
			continue;
		hop = bpf_map_lookup_elem(&hops, &r->place.to[i]);
		if (!hop || !readdress(skb, s, &r->place.to[i], hop))
			return false;
		bpf_clone_redirect(skb, skb->ifindex, 0);
	}
	return readdress(skb, s, &source, &arrival) && turn_around(skb, s);
}

SEC("tc")
int xbd_relay(struct __sk_buff *skb)
{
	const struct xbd_route *r;
	struct destination s;
	struct xbd_hdr h;
	__u8 targets;
	__u64 now;

	if (skb->pkt_type != PACKET_HOST || skb->vlan_present || !find_destination(skb, &s, &h) ||
	    s.now.port != our_port)
		return TCX_NEXT;
	targets = xbd_relay_targets(&h);
	r = targets ? bpf_map_lookup_elem(&routes, &h.shard) : NULL;
	if (!r || r->slot != xbd_relay_head(&h) || !is_same_endpoint(&s.from, &r->owner))
		return TCX_NEXT;
	now = bpf_ktime_get_boot_ns();
	if (now >= r->until_ns)
		return TCX_NEXT;
	for (__u32 i = 0; i < XBD_REPLICAS_MAX; i++)
		if (targets >> i & 1 && !find_hop(skb, &r->place.to[i], now))
			return TCX_NEXT;
	if (!is_batch_good(skb, &s, &h, r))
		return TCX_NEXT;
	return send_copies(skb, &s, r, targets) ? TCX_NEXT : TCX_DROP;
}

SEC("tc")
int xbd_relay_hop(struct __sk_buff *skb)
{
	struct destination s;
	struct xbd_hdr h;

	/* a clone has no socket: its cookie is 0 */
	if (our_socket && bpf_get_socket_cookie(skb) == our_socket &&
	    find_destination(skb, &s, &h) && h.type == XBD_T_WRITE)
		learn_hop(skb, bpf_map_lookup_elem(&hops, &s.now));
	return TCX_NEXT;
}

char _license[] SEC("license") = "GPL";
