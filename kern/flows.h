/* SPDX-License-Identifier: GPL-2.0-only */
/* Which senders a store serves, and which of them the host's firewall has let through. */
#ifndef XBD_KERN_FLOWS_H
#define XBD_KERN_FLOWS_H

#include "stores.h"

static __always_inline struct xbd_flow *find_flow(const struct receiver *r,
						  const struct xbd_frame *f)
{
	struct xbd_flow_key key __attribute__((aligned(4))) = {
		.from = f->src, .port = f->src_port, .store = r->number};
	struct xbd_flow *flow = bpf_map_lookup_elem(&flows, &key);
	const __u32 *to = (const __u32 *)&f->dst, *its;

	if (!flow)
		return NULL;
	its = (const __u32 *)&flow->to;
	return (its[0] ^ to[0]) | (its[1] ^ to[1]) | (its[2] ^ to[2]) | (its[3] ^ to[3]) ? NULL
											 : flow;
}

/* Samples are counted, not timed, so that a daemon that stalls does not lose its flows. */
static __always_inline bool is_admitted(struct xbd_flow *flow, __u64 now)
{
	if ((__s64)(now - flow->admitted_ns) < XBD_FLOW_RENEW_NS)
		return true;
	if (flow->samples >= XBD_FLOW_SAMPLES)
		return false;
	if ((__s64)(now - flow->sampled_ns) < XBD_FLOW_SAMPLE_NS)
		return true;
	flow->sampled_ns = now;
	flow->samples++;
	return false;
}

/* STEERED, FIREWALL or SOURCE. The daemon's clock costs less than the kernel's. */
static __always_inline int judge_sender(const struct receiver *r, const struct xbd_frame *f)
{
	struct xbd_source_key key = {.bits = 32 + 128, .store = r->number};
	const struct xbd_alive *a = bpf_map_lookup_elem(&alive, &r->number);
	struct xbd_flow *flow;
	const __u32 *served;

	if (!r->store->gated || !a)
		return XBD_V_STEERED;
	flow = find_flow(r, f);
	if (flow && is_admitted(flow, *(volatile __u64 *)&a->turned_ns))
		return XBD_V_STEERED;
	key.a = f->src;
	served = bpf_map_lookup_elem(&sources, &key);
	if (!served) /* the maps are new, and the daemon has yet to fill them */
		return XBD_V_STEERED;
	return *served ? XBD_V_FIREWALL : XBD_V_SOURCE;
}

#endif
