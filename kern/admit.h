/* SPDX-License-Identifier: GPL-2.0-only */
/* Admission: is a packet addressed to this daemon, and does it come from the same cluster? */
#ifndef XBD_KERN_ADMIT_H
#define XBD_KERN_ADMIT_H

#include "headers.h"
#include "maps.h"

#include "proto/check.h"

static __always_inline const struct xbd_xdp_config *get_config(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&config, &zero);
}

static __always_inline bool is_own_port(const struct xbd_xdp_config *cfg, __u16 port)
{
	if (port == cfg->port)
		return true;
	for (__u32 i = 0; i < XBD_SOCKETS_MAX - 1; i++)
		if (port && port == cfg->more[i])
			return true;
	return false;
}

/* ACCEPTED = the packet is addressed to us. */
static __always_inline int parse_own(void *ctx, bool skb, struct xbd_cursor c, struct xbd_frame *f,
				     const struct xbd_xdp_config *cfg)
{
	int v = parse_headers(ctx, skb, c, f);

	if (v != XBD_V_ACCEPTED)
		return v;
	if (!is_own_port(cfg, f->dst_port) || (cfg->vlan && (f->tci & XBD_VLAN_ID) != cfg->vlan))
		return XBD_V_NOT_OURS;
	return bpf_map_lookup_elem(&local, &f->dst) ? XBD_V_ACCEPTED : XBD_V_NOT_OURS;
}

/* xbd_check_tag() with the map in place of the key table: the lookup checks the key id's range. */
static __always_inline int check_tag(const struct xbd_hdr *h)
{
	__u32 id = h->key;
	const struct xbd_key_entry *e = bpf_map_lookup_elem(&keys, &id);

	if (!e || !e->live)
		return XBD_V_KEY;
	return xbd_siphash56(&e->key, (const __u64 *)h) == h->tag ? XBD_V_ACCEPTED : XBD_V_TAG;
}

#endif
