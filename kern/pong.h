/* SPDX-License-Identifier: GPL-2.0-only */
/*
 * Answers PINGs for a daemon that hangs: the frame is sent back to its sender, with the time since
 * the daemon last turned its event loop. A daemon that runs gets the PING and answers it by itself,
 * since some drivers drop what XDP sends. If the daemon has ended, the kernel answers by ICMP.
 * A PING that measures the path is answered here too, so that a busy daemon does not delay it.
 */
#ifndef XBD_KERN_PONG_H
#define XBD_KERN_PONG_H

#include "flows.h"

#include "proto/pong.h"

#define PONG_BYTES (sizeof(struct udphdr) + sizeof(struct xbd_hdr))

/* However many PINGs come, at most one in 2^XBD_PONG_SHIFT ns is answered. */
static __always_inline int may_answer(struct xbd_alive *a, __u64 now)
{
	if (a->answered == now >> XBD_PONG_SHIFT)
		return 0;
	a->answered = now >> XBD_PONG_SHIFT;
	return 1;
}

/* UDP over IPv6 has to have a checksum. */
static __always_inline __u16 udp6_checksum(const struct xbd_frame *f, struct udphdr *udp,
					   struct xbd_hdr *h)
{
	__u64 sum = (__u32)bpf_csum_diff(0, 0, (__be32 *)&f->src, sizeof(f->src), 0);

	sum = (__u32)bpf_csum_diff(0, 0, (__be32 *)&f->dst, sizeof(f->dst), sum);
	sum = (__u32)bpf_csum_diff(0, 0, (__be32 *)udp, sizeof(*udp), sum);
	sum = (__u32)bpf_csum_diff(0, 0, (__be32 *)h, sizeof(*h), sum);
	sum += XBD_NTOHS(PONG_BYTES) + XBD_NTOHS(XBD_IP_UDP);
	sum = (sum & 0xffff) + (sum >> 16);
	sum = (sum & 0xffff) + (sum >> 16);
	sum = (sum & 0xffff) + (sum >> 16);
	return (__u16)~sum ? (__u16)~sum : 0xffff;
}

/* The addresses are the last `len` bytes each of an IP header. */
static __always_inline long swap_addresses(struct xdp_md *ctx, struct xbd_frame *f, __u32 len)
{
	__u32 end = f->head + f->ip_head;

	return bpf_xdp_store_bytes(ctx, end - 2 * len, &f->dst.b[16 - len], len) |
	       bpf_xdp_store_bytes(ctx, end - len, &f->src.b[16 - len], len);
}

/* The program outlives a store's process; the process's AF_XDP sockets do not. */
static __always_inline int is_process_alive(const struct receiver *r)
{
	__u32 index = r->store->queue;
	const struct xbd_queue *queue = bpf_map_lookup_elem(&queues, &index);

	return queue && queue->owner == r->number + 1 && bpf_map_lookup_elem(&xsks, &index) != NULL;
}

/* To the next hop of the flow; without one, to where the frame came from. */
static __always_inline int send_back(struct xdp_md *ctx, struct xbd_frame *f, struct xbd_hdr *h,
				     const struct xbd_flow *flow)
{
	struct udphdr udp __attribute__((aligned(4))) = {
		.source = f->dst_port, .dest = f->src_port, .len = XBD_NTOHS(PONG_BYTES)};
	__u8 mac[2][ETH_ALEN];
	long err = bpf_xdp_load_bytes(ctx, 0, mac, sizeof(mac));

	if (flow)
		__builtin_memcpy(mac[1], flow->next_hop, ETH_ALEN);
	err |= bpf_xdp_store_bytes(ctx, 0, mac[1], ETH_ALEN);
	err |= bpf_xdp_store_bytes(ctx, ETH_ALEN, mac[0], ETH_ALEN);
	if (f->ip_head == sizeof(struct iphdr)) {
		err |= swap_addresses(ctx, f, 4);
	} else {
		err |= swap_addresses(ctx, f, 16);
		udp.check = udp6_checksum(f, &udp, h);
	}
	err |= bpf_xdp_store_bytes(ctx, f->head + f->ip_head, &udp, sizeof(udp));
	err |= bpf_xdp_store_bytes(ctx, payload_offset(f), h, sizeof(*h));
	return err ? XBD_V_SHORT : XBD_V_PONG;
}

/*
 * h: a copy of the header of a PING, checked and authentic. Returns XBD_V_PONG if the frame is to
 * go back, XBD_V_STEERED if the daemon is to have it.
 */
static __always_inline int answer_ping(struct xdp_md *ctx, struct xbd_frame *f, struct xbd_hdr *h,
				       const struct receiver *r)
{
	__u64 now = bpf_ktime_get_boot_ns(), turned;
	const struct xbd_key_entry *e = find_key(r->number, h->key);
	struct xbd_alive *a = bpf_map_lookup_elem(&alive, &r->number);
	const struct xbd_flow *flow;
	bool runs;

	if (!a || !e)
		return XBD_V_STEERED;
	turned = *(volatile __u64 *)&a->turned_ns;
	runs = now < turned + XBD_HUNG_NS;
	if ((runs && h->count != XBD_PING_AT_ONCE) || !is_process_alive(r))
		return XBD_V_STEERED;
	flow = r->store->gated ? find_flow(r, f) : NULL;
	if (flow && !flow->routed) /* XDP sends only by the interface that it is on */
		return XBD_V_STEERED;
	if (!may_answer(a, now))
		return runs ? XBD_V_STEERED : XBD_V_PING_LIMIT;
	xbd_pong(h, now > turned ? now - turned : 0, &e->key);
	return send_back(ctx, f, h, flow);
}

#endif
