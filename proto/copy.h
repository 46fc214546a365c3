/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The messages of a resync from node to node. */
#ifndef XBD_COPY_H
#define XBD_COPY_H

#include "wire.h"

/*
 * COPY, COPY_R and a combined REPAIRED name blocks of the region at `block` by a bitmap in
 * `commit`. The body of COPY is the target, then one struct xbd_copy_block for each bit. Its `ver2`
 * is a tag of the body, so that only a holder of the key can choose the address.
 */
struct xbd_copy_target {
	__u8 addr[16];	/*  0 IPv6, or IPv4 mapped */
	__u16 port;	/* 16 network byte order */
	__u16 frag_len; /* 18 bytes */
	__u8 slot;	/* 20 replica slot */
	__u8 pad[3];	/* 21 zero */
};

struct xbd_copy_block {
	__u64 ver;    /* 0 sent only if the source holds this version */
	__u64 expect; /* 8 `ver2` of its REPAIR */
};

struct xbd_copy {
	struct xbd_copy_target target;
	struct xbd_copy_block block[XBD_OP_BLOCKS]; /* `count` of them are sent */
};
#define XBD_COPY_LEN(count)                                                                        \
	(sizeof(struct xbd_copy_target) + (count) * sizeof(struct xbd_copy_block))

/* `count` of REPAIRED: microseconds in the target. A source adds its own time to `stamp`. Both stop
 * at this limit, so that a disk with a longer queue slows the resync like a full link. */
#define XBD_HELD_MAX_US 50000u

_Static_assert(sizeof(struct xbd_copy) == 24 + 16 * XBD_OP_BLOCKS, "copy");

#endif
