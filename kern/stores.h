/* SPDX-License-Identifier: GPL-2.0-only */
/* The stores of this machine: which one a packet is for, its keys, fences and counters. */
#ifndef XBD_KERN_STORES_H
#define XBD_KERN_STORES_H

#include "headers.h"
#include "node_maps.h"

#include "proto/check.h"

/* The store that a packet is for. */
struct receiver {
	__u32 number; /* XBD_STORES_MAX = none */
	const struct xbd_store *store;
};

/* ACCEPTED = it is for a store. */
static __always_inline int find_receiver(struct xdp_md *ctx, struct xbd_frame *f,
					 struct receiver *r)
{
	struct xbd_cursor c = {(void *)(long)ctx->data, (void *)(long)ctx->data_end};
	int v = parse_headers(ctx, false, c, f);
	struct xbd_endpoint to = {.a = f->dst, .port = f->dst_port};
	const __u32 *number;

	if (v != XBD_V_ACCEPTED)
		return v;
	number = bpf_map_lookup_elem(&endpoints, &to);
	if (!number)
		return XBD_V_NOT_OURS;
	r->store = bpf_map_lookup_elem(&stores, number);
	if (!r->store || (r->store->vlan && (f->tci & XBD_VLAN_ID) != r->store->vlan))
		return XBD_V_NOT_OURS;
	r->number = *number;
	return XBD_V_ACCEPTED;
}

static __always_inline const struct xbd_key_entry *find_key(__u32 number, __u8 id)
{
	__u32 at = number * XBD_KEYS + id;

	return id < XBD_KEYS ? bpf_map_lookup_elem(&keys, &at) : NULL;
}

static __always_inline struct xbd_fence *find_fence(__u32 number, __u32 shard)
{
	void *of_store = bpf_map_lookup_elem(&fences, &number);

	return of_store ? bpf_map_lookup_elem(of_store, &shard) : NULL;
}

/* xbd_check_tag() with the map in place of the key table. */
static __always_inline int check_tag(__u32 number, const struct xbd_hdr *h)
{
	const struct xbd_key_entry *e = find_key(number, h->key);

	if (!e || !e->live)
		return XBD_V_KEY;
	return xbd_siphash56(&e->key, (const __u64 *)h) == h->tag ? XBD_V_ACCEPTED : XBD_V_TAG;
}

/* Each CPU has counters of its own, so that counting takes no lock. */
static __always_inline void count_verdict(__u32 number, __u32 verdict)
{
	__u32 at = number * XBD_V_XDP_END + verdict;
	__u64 *n = bpf_map_lookup_elem(&stats, &at);

	if (n)
		++*n;
}

#endif
