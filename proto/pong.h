/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The answer to a PING: the same bytes whether XDP or the daemon gives it. */
#ifndef XBD_PONG_H
#define XBD_PONG_H

#include "check.h"

/* A daemon turns its loop ten times a second. One that has not for that long hangs. */
#define XBD_HUNG_NS 300000000ull
/* `count` of a PING without a body: XDP replies, also while the daemon runs. */
#define XBD_PING_AT_ONCE 1u
/* `ver` of the PINGs of `xbd host check`. */
#define XBD_PING_TRIAL 0x6b636863u

/*
 * Turn a PING without a body that was checked into its PONG, signed with the key that it was signed
 * with. idle_ns: since the daemon last turned its loop.
 */
XBD_INLINE void xbd_pong(struct xbd_hdr *h, __u64 idle_ns, const struct xbd_key *key)
{
	struct xbd_hdr a = {
		.magic = XBD_MAGIC,
		.version = XBD_VERSION,
		.type = XBD_T_PONG,
		.key = h->key,
		.sender = XBD_SLOT_NONE,
		.ver = h->ver,
		.ver2 = idle_ns,
		.commit = XBD_FRAG_MAX,
		.stamp = h->stamp,
	};

	a.tag = xbd_siphash56(key, (const __u64 *)&a);
	*h = a;
}

#endif
