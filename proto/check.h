/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * Is this header one that a correct peer could have sent? Plain C without loops or calls, run by
 * the XDP programs, by the daemons on every packet and by the tests. The body is not looked at
 * except for its length.
 */
#ifndef XBD_CHECK_H
#define XBD_CHECK_H

#include "book.h"
#include "copy.h"
#include "history.h"
#include "revision.h"
#include "siphash.h"
#include "verdict.h"
#include "wire.h"

/* Which side receives. */
enum xbd_side { XBD_SIDE_STORE = 1, XBD_SIDE_CLIENT = 0 };

#define XBD_INLINE static inline __attribute__((always_inline))

XBD_INLINE int xbd_type_known(__u8 type)
{
	return type >= 1 && type < XBD_T_END;
}

XBD_INLINE int xbd_type_to_store(__u8 type)
{
	switch (type) {
#define X(name, value, to_store, body, text)                                                       \
	case XBD_T_##name:                                                                         \
		return to_store;
		XBD_TYPES(X)
#undef X
	default:
		return -1;
	}
}

/* Flags each type may carry. */
XBD_INLINE __u8 xbd_type_flags(__u8 type)
{
	switch (type) {
	case XBD_T_WRITE:
		return XBD_F_TRIM | XBD_F_ZERO | XBD_F_RETRY;
	case XBD_T_REPAIR:
		return XBD_F_TRIM | XBD_F_ZERO | XBD_F_BAD | XBD_F_RETRY | XBD_F_MORE |
		       XBD_F_COPIED;
	case XBD_T_KEEP:
		return XBD_F_TRIM | XBD_F_ZERO | XBD_F_BAD;
	case XBD_T_ACK:
		return XBD_F_VOTER | XBD_F_PARTIAL;
	case XBD_T_READ:
		return XBD_F_RECOVER;
	case XBD_T_DATA:
		return XBD_F_TRIM | XBD_F_ZERO | XBD_F_BAD;
	case XBD_T_REPAIRED:
	case XBD_T_COPY_R:
	case XBD_T_LEASED:
		return XBD_F_BAD;
	case XBD_T_REGIONS_R:
	case XBD_T_CUTS_R:
		return XBD_F_MORE;
	default:
		return 0;
	}
}

/* Messages that live inside a promised epoch and are fenced by it. */
XBD_INLINE int xbd_type_fenced(__u8 type)
{
	switch (type) {
	case XBD_T_WRITE:
	case XBD_T_READ:
	case XBD_T_REPAIR:
	case XBD_T_COPY:
	case XBD_T_REGIONS:
	case XBD_T_LIST:
	case XBD_T_JOIN:
	case XBD_T_SYNC:
	case XBD_T_ACCEPT:
	case XBD_T_PEER:
	case XBD_T_LEASE:
	case XBD_T_RELEASE:
	case XBD_T_CUT:
	case XBD_T_KEEP:
		return 1;
	default:
		return 0;
	}
}

/* A sender with a wrong key may ask whether it is wrong: these types are accepted with key 0. */
XBD_INLINE int xbd_type_open(__u8 type)
{
	return type == XBD_T_KEYS || type == XBD_T_KEYS_R;
}

/* Bytes behind the body. */
XBD_INLINE __u32 xbd_seal_len(const struct xbd_hdr *h)
{
	return h->len && h->key & XBD_KEY_SEALS ? sizeof(struct xbd_seal) : 0;
}

/* Fragments of this length in a block; 0 = no fragment has this length. */
XBD_INLINE __u32 xbd_frags_per_block(__u32 len)
{
	switch (len) {
	case 1024:
		return 4;
	case XBD_FRAG_THIRD:
		return 3;
	case 2048:
		return 2;
	default:
		return len == 4096;
	}
}

/* A REPAIR that raises several blocks of one region to a version of zeroes. */
XBD_INLINE int xbd_is_range_repair(const struct xbd_hdr *h)
{
	return h->type == XBD_T_REPAIR && h->flags & XBD_F_ZERO && !(h->flags & XBD_F_BAD) &&
	       h->count <= XBD_OP_BLOCKS &&
	       h->block % XBD_REGION_BLOCKS + h->count <= XBD_REGION_BLOCKS && h->ver2 < h->commit;
}

/* Of a message without a body: is it a WRITE for which the store allocates space? */
XBD_INLINE int xbd_is_allocation(const struct xbd_hdr *h)
{
	return h->type == XBD_T_WRITE && h->commit & XBD_WRITE_ALLOCATES;
}

XBD_INLINE int xbd_check_bodyless(const struct xbd_hdr *h)
{
	if (h->len || h->nfrag || h->frag)
		return XBD_V_LENGTH;
	if (!xbd_is_allocation(h))
		return XBD_V_ACCEPTED;
	if (h->flags & XBD_F_TRIM)
		return XBD_V_FLAGS;
	return h->count > XBD_OP_BLOCKS ? XBD_V_COUNT : XBD_V_ACCEPTED;
}

/* Length, fragment and count rules of messages that carry blocks. */
XBD_INLINE int xbd_check_blocks(const struct xbd_hdr *h)
{
	__u32 count = h->count;
	int empty = h->flags & (XBD_F_TRIM | XBD_F_ZERO | XBD_F_BAD);

	if (h->type == XBD_T_DATA && XBD_STATUS(h->stamp) != XBD_S_OK)
		empty = 1;
	if (count == 0 || count > (empty ? XBD_RANGE_BLOCKS : XBD_OP_BLOCKS))
		return XBD_V_COUNT;
	if ((h->type == XBD_T_REPAIR || h->type == XBD_T_KEEP) && count != 1 &&
	    !xbd_is_range_repair(h))
		return XBD_V_COUNT;
	if (h->block >= XBD_BLOCKS_END || count > XBD_BLOCKS_END - h->block)
		return XBD_V_RANGE;
	if (h->type == XBD_T_READ || h->type == XBD_T_PEEK)
		return h->len || h->nfrag || h->frag ? XBD_V_LENGTH : XBD_V_ACCEPTED;
	if (empty)
		return xbd_check_bodyless(h);
	if (!xbd_frags_per_block(h->len))
		return XBD_V_LENGTH;
	if (h->frag >= h->nfrag || h->nfrag != count * xbd_frags_per_block(h->len))
		return XBD_V_FRAGMENT;
	return XBD_V_ACCEPTED;
}

/* A PING that asks whether packets of its size get through, or its answer. */
XBD_INLINE int xbd_is_probe(const struct xbd_hdr *h)
{
	return h->len && (h->type == XBD_T_PING || h->type == XBD_T_PONG);
}

XBD_INLINE int xbd_check_probe(const struct xbd_hdr *h)
{
	if (!xbd_frags_per_block(h->len))
		return XBD_V_LENGTH;
	return h->nfrag == 1 && !h->frag ? XBD_V_ACCEPTED : XBD_V_FRAGMENT;
}

#define XBD_BODY_IS(cond) ((cond) ? XBD_V_ACCEPTED : XBD_V_LENGTH)

/* Length and count rules of control messages; their fragment fields are zero. */
XBD_INLINE int xbd_check_control(const struct xbd_hdr *h)
{
	__u8 status = XBD_STATUS(h->stamp);

	if (h->frag || h->nfrag)
		return XBD_V_FRAGMENT;
	switch (h->type) {
	case XBD_T_ACK:
		if (h->flags & XBD_F_PARTIAL)
			return XBD_BODY_IS(h->len == sizeof(struct xbd_units));
		if (h->len > XBD_ACKS_MAX * sizeof(struct xbd_ack))
			return XBD_V_LENGTH;
		return XBD_BODY_IS(h->len % sizeof(struct xbd_ack) == 0);
	case XBD_T_PROMISE:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_promise));
	case XBD_T_PROMISED:
		if (status == XBD_S_MOVED)
			status = 0;
		return XBD_BODY_IS(h->len == (status ? 0 : sizeof(struct xbd_state)));
	case XBD_T_STATE_R:
		return XBD_BODY_IS(h->len == (status ? 0 : sizeof(struct xbd_state)));
	case XBD_T_REGIONS_R:
		if (h->count > XBD_REGIONS_MAX)
			return XBD_V_COUNT;
		return XBD_BODY_IS(h->len == h->count * 4u);
	case XBD_T_LIST_R:
		return XBD_BODY_IS(
			h->len == (status ? 0 : XBD_REGION_BLOCKS * sizeof(struct xbd_list_entry)));
	case XBD_T_JOIN:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_join));
	case XBD_T_SYNC:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_sync));
	case XBD_T_ACCEPT:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_accept));
	case XBD_T_CREATE:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_record));
	case XBD_T_INFO_R:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_info));
	case XBD_T_KEYS_R:
		return XBD_BODY_IS(h->len == (status ? 0 : sizeof(struct xbd_keys)));
	case XBD_T_REVISION:
	case XBD_T_REVISION_R:
		return XBD_BODY_IS(h->len == sizeof(struct xbd_revision));
	case XBD_T_BOOK:
		if (h->block >= XBD_BOOK_BLOCKS || h->count > XBD_BOOK_LIST)
			return XBD_V_RANGE;
		return XBD_BODY_IS(h->len == 0);
	case XBD_T_BOOK_R:
		return XBD_BODY_IS(h->len == (status ? 0 : XBD_BOOK_PART));
	case XBD_T_CUTS_R:
		if (h->count > XBD_CUTS_MAX)
			return XBD_V_COUNT;
		return XBD_BODY_IS(h->len == h->count * sizeof(struct xbd_cut));
	case XBD_T_COPY:
		if (!h->count || h->count > XBD_OP_BLOCKS)
			return XBD_V_COUNT;
		if (h->block % XBD_REGION_BLOCKS || h->block >= XBD_BLOCKS_END)
			return XBD_V_RANGE;
		return XBD_BODY_IS(h->len == XBD_COPY_LEN(h->count));
	case XBD_T_LEASES:
	case XBD_T_LEASES_R:
		if (!h->count || h->count > XBD_LEASES_MAX)
			return XBD_V_COUNT;
		return XBD_BODY_IS(h->len == h->count * sizeof(struct xbd_lease));
	default:
		return XBD_BODY_IS(h->len == 0);
	}
}

/*
 * Check a header of which at least 64 bytes are there. `body_len`: bytes of the datagram after the
 * header, seal included. Returns XBD_V_ACCEPTED or the verdict that refuses it. Key and tag are
 * xbd_check_tag()'s.
 */
XBD_INLINE int xbd_check(const struct xbd_hdr *h, __u32 body_len, enum xbd_side side)
{
	int to_store;

	if (h->magic != XBD_MAGIC)
		return XBD_V_MAGIC;
	if (h->version != XBD_VERSION)
		return XBD_V_VERSION;
	to_store = xbd_type_to_store(h->type);
	if (to_store < 0)
		return XBD_V_TYPE;
	if (to_store != (int)side)
		return XBD_V_DIRECTION;
	if (h->flags & ~xbd_type_flags(h->type))
		return XBD_V_FLAGS;
	if (h->shard >= XBD_SHARDS_MAX)
		return XBD_V_SHARD;
	if (xbd_type_fenced(h->type) && XBD_VER_EPOCH(h->ver) == 0)
		return XBD_V_EPOCH;
	if (to_store && XBD_STATUS(h->stamp))
		return XBD_V_FLAGS;
	if (h->sender != XBD_SLOT_NONE && h->sender >= XBD_SLOTS)
		return XBD_V_SENDER;
	if (h->len + xbd_seal_len(h) != body_len)
		return XBD_V_LENGTH;
	if (h->type == XBD_T_WRITE || h->type == XBD_T_READ || h->type == XBD_T_DATA ||
	    h->type == XBD_T_REPAIR || h->type == XBD_T_KEEP || h->type == XBD_T_PEEK)
		return xbd_check_blocks(h);
	if ((h->type == XBD_T_LIST || h->type == XBD_T_PEEK_LIST) && h->block % XBD_REGION_BLOCKS)
		return XBD_V_RANGE;
	if (xbd_is_probe(h))
		return xbd_check_probe(h);
	return xbd_check_control(h);
}

/* Check key id and tag against the table of XBD_KEYS keys; bit i of `live` = key i is in use. */
XBD_INLINE int xbd_check_tag(const struct xbd_hdr *h, const struct xbd_key *keys, __u32 live)
{
	__u32 id = h->key;

	if (xbd_type_open(h->type))
		live |= 1;
	if (id >= XBD_KEYS || !(live >> id & 1))
		return XBD_V_KEY;
	return xbd_siphash56(&keys[id], (const __u64 *)h) == h->tag ? XBD_V_ACCEPTED : XBD_V_TAG;
}

/* Fence: `promised` is the shard's promised epoch, 0 if none. True = the packet is too old. */
XBD_INLINE int xbd_is_stale(const struct xbd_hdr *h, __u32 promised)
{
	return xbd_type_fenced(h->type) && XBD_VER_EPOCH(h->ver) < promised;
}

#endif
