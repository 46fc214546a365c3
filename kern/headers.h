/* SPDX-License-Identifier: GPL-2.0-only */
/*
 * Reads the headers of a packet wherever the driver has put them. They need not be in the linear
 * part: with jumbo frames mlx5 gives XDP an empty one, and many drivers pull only up to the UDP
 * header into that of an skb. `skb` tells whether ctx is of TC or of XDP.
 */
#ifndef XBD_KERN_HEADERS_H
#define XBD_KERN_HEADERS_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>
#include <stdbool.h>

#include "parse.h"

/* Ethernet, VLAN tag, IPv6, UDP. Every packet of xbd is longer. */
#define HEADERS_MAX (14 + 4 + 40 + 8)

static __always_inline long load_bytes(void *ctx, bool skb, __u32 at, void *to, __u32 len)
{
	return skb ? bpf_skb_load_bytes(ctx, at, to, len) : bpf_xdp_load_bytes(ctx, at, to, len);
}

/* As xbd_parse(). c: the linear part. */
static __always_inline int parse_headers(void *ctx, bool skb, struct xbd_cursor c,
					 struct xbd_frame *f)
{
	__u32 copy[(2 + HEADERS_MAX) / 4];
	void *frame = (void *)copy + 2; /* the IP header must be aligned on the stack */

	if (c.pos + HEADERS_MAX <= c.end || load_bytes(ctx, skb, 0, frame, HEADERS_MAX))
		return xbd_parse(&c, f);
	return xbd_parse(&(struct xbd_cursor){frame, frame + HEADERS_MAX}, f);
}

/* Offset of the xbd header. */
static __always_inline __u32 payload_offset(const struct xbd_frame *f)
{
	return f->head + f->ip_head + sizeof(struct udphdr);
}

#endif
