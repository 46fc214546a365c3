/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The book of a volume: XBD_BOOK_BLOCKS blocks of its first shard, behind the largest possible
 * data. They are written, replicated and fenced like all others, but clients never see them. Block
 * 0 holds the keys of an encrypted volume. Unused blocks and bytes are zero.
 */
#ifndef XBD_BOOK_H
#define XBD_BOOK_H

#include "wire.h"

#define XBD_KNOWS_BOOKS	   1u /* `commit` of PROMISE: required for a shard with XBD_MARK_BOOK */
#define XBD_PROMISED_BOOKS 2u /* `ver2` of PROMISED: the store enforces that */

/* BOOK asks for part `count` of book block `block`. */
#define XBD_BOOK_PART  1024u /* bytes */
#define XBD_BOOK_PARTS (XBD_BLOCK_SIZE / XBD_BOOK_PART)
#define XBD_BOOK_LIST  XBD_BOOK_PARTS /* instead of a part: the block's region, as in LIST_R */

#define XBD_BOOK_KEYS_MAGIC 0x314b4258u /* "XBK1": AES-256-XTS, the tweak is the block number */
#define XBD_VOLUME_KEY	    64u		/* bytes */
#define XBD_KEY_SLOTS	    4u

/* The volume key, encrypted by AES-256-GCM with HKDF-SHA256(salt, wrapping key) and a zero nonce.
 */
struct xbd_key_slot {
	__u8 salt[32];
	__u8 wrapped[XBD_VOLUME_KEY];
	__u8 tag[16];
};

struct xbd_book_keys {
	__u32 magic;
	__u32 nslots;
	__u64 changes; /* 1 when the volume is created */
	struct xbd_key_slot slot[XBD_KEY_SLOTS];
};

_Static_assert(sizeof(struct xbd_book_keys) == 464, "keys");
_Static_assert(XBD_BOOK_PART <= XBD_CONTROL_MAX, "BOOK_R");
_Static_assert(XBD_REGION_BLOCKS * sizeof(struct xbd_list_entry) == XBD_BOOK_PART, "BOOK_R");

#endif
