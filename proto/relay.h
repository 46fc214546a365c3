/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The header fields of relayed writes and of PEER. See "Relay" in wire.md. */
#ifndef XBD_RELAY_H
#define XBD_RELAY_H

#include "check.h"
#include "maps.h"

/* The lowest bits of a WRITE's stamp. An ACK echoes those of the packet that arrived last. */
enum xbd_sent { XBD_SENT_ALONE, XBD_SENT_SHARED, XBD_SENT_AGAIN, XBD_SENT_RELAYED };
#define XBD_SENT_BITS 3u

/* Rounds down: a time in the future would be taken for one long ago. */
XBD_INLINE __u64 xbd_mark_stamp(__u64 stamp, enum xbd_sent how)
{
	return ((stamp - XBD_SENT_BITS) & ~(__u64)XBD_SENT_BITS) | how;
}

/* `commit` of a WRITE that the replica in slot `head` forwards to `targets`. */
XBD_INLINE __u64 xbd_relay_make(__u8 head, __u8 targets)
{
	return (__u64)head << 8 | targets;
}

XBD_INLINE __u8 xbd_relay_head(const struct xbd_hdr *h)
{
	return (__u8)(h->commit >> 8);
}

/* Slots that the head forwards the packet to; 0 = it is not a relayed write. */
XBD_INLINE __u8 xbd_relay_targets(const struct xbd_hdr *h)
{
	return h->type == XBD_T_WRITE && h->nfrag ? h->commit & ((1u << XBD_REPLICAS_MAX) - 1) : 0;
}

/* The address in a PEER. */
XBD_INLINE struct xbd_endpoint xbd_peer_address(const struct xbd_hdr *h)
{
	struct xbd_endpoint at = {.port = __builtin_bswap16(h->count)};

	__builtin_memcpy(&at.a.b[0], &h->ver2, sizeof(h->ver2));
	__builtin_memcpy(&at.a.b[8], &h->commit, sizeof(h->commit));
	return at;
}

#endif
