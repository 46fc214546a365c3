/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The bytes of the xbd replication protocol, version 1.
 *
 * One packet = one UDP datagram = one 64-byte header + an optional body. Little endian. This
 * header is compiled by the BPF compiler and by the host compiler; sizes and offsets are asserted
 * below, and the golden vectors in proto/vectors hold examples. proto/wire.md is the text.
 *
 * An *operation* covers 1..XBD_OP_BLOCKS consecutive blocks of one shard and has one version.
 * Its data travels in fragments of equal length, one to four a block, each of which can be placed
 * alone and in any order (user/engine/core/fragments.h).
 */
#ifndef XBD_WIRE_H
#define XBD_WIRE_H

#include <linux/types.h>

#include "shard_state.h"

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "xbd's wire and disk formats are little endian; this host is not supported"
#endif

#define XBD_MAGIC   0xbd /* first byte of every packet */
#define XBD_VERSION 1	 /* second byte */
#define XBD_PORT    7117 /* default UDP port of storage nodes */

#define XBD_BLOCK_SHIFT	  12
#define XBD_BLOCK_SIZE	  (1u << XBD_BLOCK_SHIFT) /* bytes; unit of versions and checksums */
#define XBD_OP_BLOCKS	  32u			  /* blocks of data in one operation (128 KiB) */
#define XBD_RANGE_BLOCKS  32768u /* blocks in one TRIM or ZERO operation (128 MiB) */
#define XBD_REGION_BLOCKS 64u	 /* blocks in one region: unit of dirty bitmaps and LIST */
#define XBD_FRAG_MIN	  1024u
#define XBD_FRAG_THIRD	  1368u /* three to a block; the last two overlap by 8 bytes */
#define XBD_FRAG_MAX	  4096u
#define XBD_UNIT	  1024u /* unit of the PARTIAL bitmap, bytes */
#define XBD_OP_UNITS	  (XBD_OP_BLOCKS * XBD_BLOCK_SIZE / XBD_UNIT) /* 128 */
#define XBD_BODY_MAX	  4096u
#define XBD_PACKET_MAX	  (sizeof(struct xbd_hdr) + XBD_BODY_MAX + sizeof(struct xbd_seal))
#define XBD_CONTROL_MAX	  1024u /* largest body of a control message: fits any MTU >= 1280 */

#define XBD_SLOT_WITNESS     5u
#define XBD_SLOTS	     6u		/* replicas + witness */
#define XBD_SLOT_NONE	     0xffu	/* sender is not a member: coordinator, admin tool */
#define XBD_SHARDS_MAX	     65536u	/* shard ids are below this: bound of the fence map */
#define XBD_SHARD_BLOCKS_MAX (1u << 24) /* 64 GiB */
#define XBD_BOOK_AT	     XBD_SHARD_BLOCKS_MAX /* first block of the book: book.h */
#define XBD_BOOK_BLOCKS	     8192u
#define XBD_BLOCKS_END	     (XBD_BOOK_AT + XBD_BOOK_BLOCKS) /* block numbers are below this */
#define XBD_ACKS_MAX	     60u /* further acks in the body of one ACK */

/* A version orders all contents a block ever had: epoch(24) << 40 | seq(40). 0 = never written. */
#define XBD_SEQ_BITS	    40
#define XBD_SEQ_MAX	    ((1ull << XBD_SEQ_BITS) - 1)
#define XBD_EPOCH_MAX	    ((1u << 24) - 1)
#define XBD_VER(epoch, seq) (((__u64)(epoch) << XBD_SEQ_BITS) | (__u64)(seq))
#define XBD_VER_EPOCH(ver)  ((__u32)((ver) >> XBD_SEQ_BITS))
#define XBD_VER_SEQ(ver)    ((ver) & XBD_SEQ_MAX)

/*
 * X(NAME, value, to_store, body rule, text). to_store: 1 = a storage node receives it. Body rules:
 *  FRAG   a fragment, or nothing when a TRIM/ZERO/BAD flag is set
 *  FILL   a fragment without meaning, of which only the length counts, or no body
 *  NONE   no body
 *  N(s)   exactly sizeof(s)
 *  ARR(s, max)  0..max elements of sizeof(s)
 */
#define XBD_TYPES(X)                                                                               \
	X(WRITE, 1, 1, FRAG, "client write, trim or zero")                                         \
	X(ACK, 2, 0, ARR, "operations are durable on the sender")                                  \
	X(READ, 3, 1, NONE, "read a run of blocks")                                                \
	X(DATA, 4, 0, FRAG, "blocks read")                                                         \
	X(REPAIR, 5, 1, FRAG, "compare-and-set of one block")                                      \
	X(REPAIRED, 6, 0, NONE, "outcome of REPAIR")                                               \
	X(STALE, 7, 0, NONE, "the sender promised a newer epoch")                                  \
	X(PROMISE, 8, 1, PROMISE, "request the promise of an epoch")                               \
	X(PROMISED, 9, 0, STATE, "promise given; state of the shard here")                         \
	X(REGIONS, 10, 1, NONE, "query the regions changed since a version")                       \
	X(REGIONS_R, 11, 0, REGIONS, "region numbers")                                             \
	X(LIST, 12, 1, NONE, "versions of one region")                                             \
	X(LIST_R, 13, 0, LIST, "versions of one region")                                           \
	X(JOIN, 14, 1, JOIN, "roll back to a common ancestor, become a learner")                   \
	X(JOINED, 15, 0, NONE, "outcome of JOIN")                                                  \
	X(SYNC, 16, 1, SYNC, "contents are complete for this epoch")                               \
	X(SYNCED, 17, 0, NONE, "outcome of SYNC")                                                  \
	X(ACCEPT, 18, 1, ACCEPT, "accept a membership record")                                     \
	X(ACCEPTED, 19, 0, NONE, "outcome of ACCEPT")                                              \
	X(LEASE, 20, 1, NONE, "renew the read lease; carries the commit point")                    \
	X(LEASED, 21, 0, NONE, "lease granted")                                                    \
	X(RELEASE, 22, 1, NONE, "the owner gives up its lease")                                    \
	X(RELEASED, 23, 0, NONE, "outcome of RELEASE")                                             \
	X(CREATE, 24, 1, RECORD, "create an empty shard")                                          \
	X(CREATED, 25, 0, NONE, "outcome of CREATE")                                               \
	X(RETIRE, 26, 1, NONE, "drop a shard's data, keep a tombstone")                            \
	X(RETIRED, 27, 0, NONE, "outcome of RETIRE")                                               \
	X(INFO, 28, 1, NONE, "query the identity of a store")                                      \
	X(INFO_R, 29, 0, INFO, "identity and space of a store")                                    \
	X(KEYS, 30, 1, NONE, "query the keys of a store")                                          \
	X(KEYS_R, 31, 0, KEYS, "keys of a store, for senders that have one of them")               \
	X(PING, 32, 1, FILL, "liveness probe; with a body, path MTU probe")                        \
	X(PONG, 33, 0, FILL, "time since the daemon last ran; same size as the PING")              \
	X(LEASES, 34, 1, LEASES, "LEASE for many shards of a store")                               \
	X(LEASES_R, 35, 0, LEASES_R, "LEASED for many shards")                                     \
	X(STATE, 36, 1, NONE, "query the first shard at or above this number")                     \
	X(STATE_R, 37, 0, STATE, "its number and state")                                           \
	X(WANT, 38, 1, NONE, "clients wait at a standby: notify the owner")                        \
	X(WANTED, 39, 0, NONE, "clients wait at a standby")                                        \
	X(PEER, 40, 1, NONE, "address of another replica, for relayed writes")                     \
	X(PEER_R, 41, 0, NONE, "the address is known")                                             \
	X(COPY, 42, 1, COPY, "send REPAIRs of these blocks to another node")                       \
	X(COPY_R, 43, 0, NONE, "blocks of a COPY that were not sent")                              \
	X(BOOK, 44, 1, NONE, "read from a volume's book, outside of any epoch")                    \
	X(BOOK_R, 45, 0, BOOK, "a part of a block of the book")                                    \
	X(CUT, 46, 1, NONE, "add, seal or drop the cut of a snapshot")                             \
	X(CUT_R, 47, 0, NONE, "outcome of CUT")                                                    \
	X(CUTS, 48, 1, NONE, "query the cuts of a shard, outside of any epoch")                    \
	X(CUTS_R, 49, 0, CUTS, "cuts of a shard")                                                  \
	X(KEEP, 50, 1, FRAG, "set one block in the view of a cut")                                 \
	X(VIEW, 51, 1, NONE, "request a ticket for the view of a cut")                             \
	X(VIEW_R, 52, 0, NONE, "the ticket")                                                       \
	X(PEEK, 53, 1, NONE, "READ from a view, with a ticket")                                    \
	X(PEEK_LIST, 54, 1, NONE, "LIST of a view, with a ticket")                                 \
	X(PEEK_REGIONS, 55, 1, NONE, "REGIONS, with a ticket")                                     \
	X(REVISION, 56, 1, REVISION, "offer a revision of the metadata")                           \
	X(REVISION_R, 57, 0, REVISION, "the revision that the store keeps")

enum xbd_type : __u8 {
#define X(name, value, to_store, body, text) XBD_T_##name = value,
	XBD_TYPES(X)
#undef X
		XBD_T_END
};

/* `count` of PONG. */
#define XBD_PONG_DAMAGED 2u /* the pattern in the PING was damaged */
#define XBD_PONG_THIRDS	 1u /* the sender takes and sends fragments of XBD_FRAG_THIRD bytes */

/* `commit` of WANT and WANTED. */
#define XBD_WANT_HANDOVER 1u   /* close the volume; without a flag the owner only wakes */
#define XBD_WANT_ABLE	  2u   /* ... if the owner cannot serve it, or has had no clients */
#define XBD_WANT_CHECKED  4u   /* the stores report no write after those of the waiting clients */
#define XBD_WANT_UNUSED	  8u   /* alone: no client waits; close the volume if none is connected */
#define XBD_WANT_VACATE	  16u  /* alone: likewise, for a command; only a standby obeys */
#define XBD_WANT_WRITER	  32u  /* a client waits that has written: delay the first write here */
#define XBD_WANT_READER	  64u  /* none does: the clients were only connected beside such a one */
#define XBD_WANT_DONE	  128u /* alone: the last client of the user in ver2 has left */

/* `commit` of a WRITE with ZERO: the store writes blocks of zeroes, as if they had been sent. */
#define XBD_WRITE_ALLOCATES 0x80u

/* `ver2` of PROMISED. An owner uses no store that lacks one of the features. */
#define XBD_PROMISED_FEATURES  0x100fu
#define XBD_PROMISED_CRASHED   0x80000000u /* as XBD_INFO_CRASHED; also in `block` of BOOK_R */
#define XBD_PROMISED_AGE_SHIFT 32	   /* 1 + the ms since the last WRITE; 0 = not known */

/* The sender's release, in `commit` of PROMISE and `ver2` of PROMISED. 0 = 0.1.6 or earlier. */
#define XBD_LEVEL	   1u /* 0.1.7 */
#define XBD_LEVEL_SHIFT	   16
#define XBD_LEVEL_OF(word) ((__u8)((word) >> XBD_LEVEL_SHIFT))

/* Flags. */
#define XBD_F_VOTER   0x01 /* ACK: the sender is synced in this epoch (A == E) */
#define XBD_F_TRIM    0x02 /* blocks read as zeroes and give their space back */
#define XBD_F_ZERO    0x04 /* WRITE, REPAIR, DATA: blocks are zeroes, no body */
#define XBD_F_BAD     0x08 /* DATA, COPY_R: a damaged copy; REPAIR, KEEP: a placeholder */
#define XBD_F_MORE    0x10 /* REGIONS_R: ask again; REPAIR: the reply may wait for the next one */
#define XBD_F_RETRY   0x20 /* WRITE, REPAIR: tell me what you have, if not all */
#define XBD_F_PARTIAL 0x40 /* ACK: not complete; body is a bitmap of the units present */
#define XBD_F_RECOVER 0x80 /* READ: from a store that is not synced yet, during recovery */
#define XBD_F_COPIED  0x80 /* REPAIR: sent by the source of a COPY, which takes no reply */

/*
 * Status of a reply, in `status`: 0 or why the request was refused. X(NAME, value, text)
 */
#define XBD_STATUSES(X)                                                                            \
	X(OK, 0, "ok")                                                                             \
	X(NOSHARD, 1, "the store does not hold this shard")                                        \
	X(NOTSYNCED, 2, "the store is not synced in this epoch")                                   \
	X(NOSPACE, 3, "the store is full")                                                         \
	X(IO, 4, "the store's disk failed")                                                        \
	X(BUSY, 5, "another owner's lease has not expired")                                        \
	X(EXISTS, 6, "the shard exists with other members")                                        \
	X(MOVED, 7, "the shard has moved from this store; PROMISED lists its members")             \
	X(CONFLICT, 8, "the block's version is not the expected one")                              \
	X(INVALID, 9, "the request is invalid for this store")                                     \
	X(NOTWHOLE, 10, "the store does not hold the complete snapshot")

enum xbd_status {
#define X(name, value, text) XBD_S_##name = value,
	XBD_STATUSES(X)
#undef X
};

/*
 * The header of every packet. `tag` is SipHash-2-4 over bytes 0..55 with the key `key`; key 0 is
 * the public all-zero key, for clusters without keys of their own: integrity, no authentication.
 */
struct xbd_hdr {
	__u8 magic;	    /*  0 XBD_MAGIC */
	__u8 version;	    /*  1 XBD_VERSION */
	enum xbd_type type; /*  2 */
	__u8 flags;	    /*  3 XBD_F_* */
	__u32 shard;	    /*  4 < XBD_SHARDS_MAX */
	__u64 ver;	    /*  8 version; requests without one: epoch << 40 | request number */
	__u32 block;	    /* 16 first block of the operation, in the shard (REGIONS: first region;
			     *    STATE_R: the shard; INFO_R: highest shard number ever held) */
	__u8 frag;	    /* 20 index of this fragment in the operation */
	__u8 nfrag;	    /* 21 fragments of the operation; 0 = no data */
	__u16 len;	    /* 22 bytes of body in this packet */
	__u32 crc;    /* 24 CRC32C: FRAG: of the whole block this fragment is part of, seeded by
		       *    xbd_crc_seed(shard, block, ver of content); else of the body, seed 0.
		       *    0 if the body is sealed */
	__u8 key;     /* 28 key id, below XBD_KEYS */
	__u8 sender;  /* 29 replica slot of the storage node that sends it or that it is for;
		       *    XBD_SLOT_NONE: for all of them, or none */
	__u16 count;  /* 30 blocks of the operation, or elements of the body;
		       *    LEASED: how many leases the sender takes in one LEASES */
	__u64 ver2;   /* 32 WRITE: replica slots it is for, a bit each, if it leaves its host once
		       *    for several; receivers need not look at it;
		       *    REPAIR: expected version; DATA, REPAIRED: version of the block held;
		       *    REGIONS: since; ACK: bytes of window the sender grants; PONG: ns since
		       *    the daemon last turned its loop; INFO_R: XBD_INFO_SHARD;
		       *    LEASE, LEASES: 0, or the owner rests and wants no lease: ms for which
		       *    the volume is in use all the same */
	__u64 commit; /* 40 LEASE: commit point of the receiver; LEASED: free bytes, | 1;
		       *    REGIONS: XBD_REGIONS_DATA or 0; LIST: XBD_LIST_SYNCED or 0;
		       *    REPAIR: version of the content
		       *    (its `ver` is epoch << 40 | request number, as in all requests);
		       *    ACK, DATA: ns for which the store held the request, 0 = not stated;
		       *    READ: longest fragment that gets through to the owner, 0 = not known;
		       *    PONG: longest body that a PING to the sender may have;
		       *    WRITE: head and targets of a relay, PEER: an address (relay.h);
		       *    WRITE without a body: XBD_WRITE_ALLOCATES or 0 */
	__u64 stamp;  /* 48 opaque time of the request, echoed in its answer (status in replies) */
	__u64 tag;    /* 56 SipHash-2-4 of bytes 0..55 */
};

/* Replies put their status in the top byte of `stamp`; requests keep that byte 0. */
#define XBD_STAMP_BITS	  56
#define XBD_STAMP_MASK	  ((1ull << XBD_STAMP_BITS) - 1)
#define XBD_STATUS(stamp) ((__u8)((stamp) >> XBD_STAMP_BITS))
#define XBD_STAMP(stamp, status)                                                                   \
	(((__u64)(stamp) & XBD_STAMP_MASK) | (__u64)(status) << XBD_STAMP_BITS)

/*
 * A key id with this bit seals: body and checksum are encrypted and authenticated together with the
 * header (AES-128-GCM), and this follows the body. A packet without a body has none.
 */
#define XBD_KEY_SEALS 4u
#define XBD_SESSION   12u
struct xbd_seal {
	__u32 crc;		   /*  0 the header's checksum, encrypted as if part of the body */
	__u32 count;		   /*  4 packets of this session before: part of the nonce */
	__u8 session[XBD_SESSION]; /*  8 random; with the secret it makes the key */
	__u8 tag[16];		   /* 20 of header (all 64 bytes), body and crc */
};

/* One more acknowledged operation in the body of an ACK. */
struct xbd_ack {
	__u64 ver;   /*  0 */
	__u32 block; /*  8 */
	__u16 count; /* 12 */
	__u8 flags;  /* 14 XBD_F_VOTER */
	__u8 status; /* 15 */
};

/* Body of a PARTIAL ACK: bit k set = unit k (XBD_UNIT bytes) of the operation is present. */
struct xbd_units {
	__u64 bits[2];
};

/*
 * LEASES stands for many LEASEs, LEASES_R for many LEASEDs: one element for each. They are turned
 * into each other by user/engine/core/lease_list.h.
 */
struct xbd_lease {
	__u64 ver;	/*  0 epoch << 40 | request number */
	__u32 done_low; /*  8 commit point, which is of the same epoch: its sequence ... */
	__u8 done_high; /* 12 ... number, 40 bits; XBD_SEQ_MAX = none */
	__u8 slot;	/* 13 replica slot of the receiver */
	__u16 shard;	/* 14 */
};

struct xbd_leased {
	__u64 ver;	 /*  0 as in the question */
	__u8 status;	 /*  8 XBD_S_* */
	__u8 reserve[4]; /*  9 `block` of LEASED */
	__u8 slot;	 /* 13 replica slot of the sender */
	__u16 shard;	 /* 14 */
};
#define XBD_LEASES_MAX 64u /* in one packet */

struct xbd_promise {
	struct xbd_uuid owner; /*  0 random per coordinator start */
	__u8 slot;	       /* 16 replica slot the receiver has for this owner */
	__u8 pad[7];	       /* 17 zero */
};

struct xbd_accept {
	struct xbd_record rec; /*   0 */
	struct xbd_seen
		seen[XBD_PEERS_SEEN]; /* 256 what the receiver shall remember of its peers */
};

struct xbd_join {
	struct xbd_record rec;	    /*   0 record the coordinator resolved from */
	__u32 anc;		    /* 256 epoch to roll back to; 0 = nothing in common */
	__u32 nlin;		    /* 260 */
	__u32 lin[XBD_LINEAGE_MAX]; /* 264 */
	struct xbd_uuid alias; /* 392 not zero: the receiver is an old copy and takes this name */
};

struct xbd_sync {
	__u32 nlin;		    /* 0 */
	__u32 pad;		    /* 4 zero */
	__u32 lin[XBD_LINEAGE_MAX]; /* 8 */
	struct xbd_uuid store;	    /* 136 the store that was filled, as it named itself */
};

/* One block in LIST_R; a reply always holds XBD_REGION_BLOCKS of them, version 0 past the end. */
struct xbd_list_entry {
	__u64 ver;   /* 0 */
	__u32 crc;   /* 8 seeded CRC32C of the content; 0 if it is zeroes */
	__u32 flags; /* 12 XBD_F_ZERO, XBD_F_TRIM, XBD_F_BAD */
};

#define XBD_REGIONS_MAX 256u /* u32 region numbers in one REGIONS_R */

/*
 * REGIONS with this in `commit` is about data: regions that only read as zeroes may be left out,
 * and XBD_REGION_FULL in a number says that all blocks of the region hold data. A store that is not
 * synced refuses: what it lacks would look like a hole.
 */
#define XBD_REGIONS_DATA    1u
#define XBD_REGIONS_WRITTEN 2u /* instead: regions that are only damaged may be omitted */
#define XBD_LIST_SYNCED	    1u /* LIST with this in `commit` is refused so, too */
#define XBD_LIST_VERIFY	    4u /* LIST: the store reads the blocks first, to find their damage */
#define XBD_REGION_FULL	    0x80000000u

/* The scrub's comparison of replicas. */
#define XBD_LEASED_COMPARE   (1ull << 32) /* `ver2` of LEASED without BAD, | the first region */
#define XBD_LEASED_UNWATCHED (1ull << 33) /* ... and of LEASES_R: no standby polls the shard, */
#define XBD_UNWATCHED_LEASES 2u /* ... which therefore counts as in use for so many leases */
#define XBD_REGIONS_COMPARED 4u /* `commit`, | first region << 32: done from there to `block` */
#define XBD_LIST_SCRUB	     2u /* `commit`; that of the reply is the ns until the next such LIST */
#define XBD_REGIONS_END	     (XBD_BLOCKS_END / XBD_REGION_BLOCKS)

struct xbd_info {
	struct xbd_uuid store;	 /*  0 */
	struct xbd_uuid cluster; /* 16 zero = any */
	__u64 boot;		 /* 32 */
	__u64 blocks;		 /* 40 capacity */
	__u64 blocks_free;	 /* 48 */
	__u32 shards;		 /* 56 shards held */
	__u32 flags;		 /* 60 XBD_INFO_* */
	__u64 alive_ms;		 /* 64 milliseconds since the daemon's start */
	char name[32];		 /* 72 node name, NUL-padded; of a longer one the first 32 */
	__u32 ended;		 /* 104 highest epoch of a shard that was given up */
	__u32 name_crc;		 /* 108 CRC32C of the whole name if it has 32 bytes or more */
	__u64 machine;		 /* 112 the same for all nodes of a machine; 0 = not known */
	/* Of the shard that the question names, if XBD_INFO_HELD is set: */
	__u32 promised; /* 120 highest epoch promised */
	__u32 quiet_ms; /* 124 milliseconds since an owner was heard, or since the daemon's start */
};
#define XBD_INFO_WITNESS 1u
#define XBD_INFO_FAILED	 2u	    /* out of service after a disk error */
#define XBD_INFO_NOSPACE 4u	    /* the storage below the store is full */
#define XBD_INFO_REUSES	 8u	    /* takes shard numbers that were used before */
#define XBD_INFO_STATES	 256u	    /* answers STATE */
#define XBD_INFO_RELAYS	 512u	    /* passes WANT on */
#define XBD_INFO_HUNG	 1024u	    /* the disk completes no requests */
#define XBD_INFO_OWNER	 2048u	    /* if `ver2` of INFO had it: `name` is the owner's address */
#define XBD_INFO_USED	 4096u	    /* if `ver2` asked for it: `ended` is the blocks with data */
#define XBD_INFO_DAMAGED 8192u	    /* ... and some of them are known to be damaged */
#define XBD_INFO_GROWN	 16384u	    /* the disk has grown since the daemon's start */
#define XBD_INFO_BINDS	 32768u	    /* knows the two requests below */
#define XBD_INFO_BOOKS	 65536u	    /* can hold shards with XBD_MARK_BOOK */
#define XBD_INFO_LOAD	 131072u    /* if `ver2` asked for it: the body ends with struct xbd_load */
#define XBD_INFO_CHECKED 262144u    /* if `ver2` asked for it: the next flag is valid */
#define XBD_INFO_WRITTEN 524288u    /* the shard has data above `ver` of the request */
#define XBD_INFO_REVISES 1048576u   /* answers REVISION */
#define XBD_INFO_JOINING 2097152u   /* the replica does not count for every majority yet */
#define XBD_INFO_OPENING 4194304u   /* if `ver2` asked for it: `ended` is the progress, in % */
#define XBD_INFO_REOPENS 8388608u   /* with XBD_INFO_OPENING: after an error */
#define XBD_INFO_RESERVE 16777216u  /* for shard 0: `commit` is the free blocks kept for clients */
#define XBD_INFO_BOOK	 33554432u  /* the shard has XBD_MARK_BOOK */
#define XBD_INFO_COMPARE 268435456u /* the scrub requests a comparison of the shard's replicas */
/* Of the shard: a write may wait for the space of its cuts; the disk may have lost its last ones.
 */
#define XBD_INFO_HOLDS_SPACE 0x40000000u
#define XBD_INFO_CRASHED     0x80000000u
/* `block` of INFO, with the start counter in `commit`: clears XBD_INFO_CRASHED of the shard. */
#define XBD_INFO_STOP_WAITING 16u
/* `block` of INFO, with a cluster's UUID in `ver2` and `commit`: */
#define XBD_INFO_BIND	1u /* a store that belongs to no cluster shall belong to this one */
#define XBD_INFO_UNBIND 2u /* a store of this cluster shall belong to none */
/* The low 32 bits of `ver2` of INFO_R are the random part of the store's start (XBD_BOOT). */
/* Of the shard that the question names; `ver2` of the header is then the epoch in which it was
 * synced last (as a version), `commit` its commit point. */
#define XBD_INFO_SHARD	16u  /* the sender says how the shard is */
#define XBD_INFO_HELD	32u  /* ... and holds it */
#define XBD_INFO_OWNED	64u  /* the lease of an owner is running, or one waits for a promise */
#define XBD_INFO_CLOSED 128u /* the last owner has given it up, or there was none */

/* Such a node omits flags whose absence has a meaning now. One without a store sets few flags. */
static inline int xbd_info_is_too_old(const struct xbd_info *info)
{
	return !(info->flags & (XBD_INFO_REVISES | XBD_INFO_FAILED | XBD_INFO_OPENING));
}

/* Replaces `name` and all later fields of struct xbd_info. Sums are since the daemon's start. */
#define XBD_LOAD_AT 72u
struct xbd_load {
	__u64 cpu_ns;	   /*  0 for which the event loop has run */
	__u64 cpu_wait_ns; /*  8 ... and has waited for a CPU */
	__u64 disk_ns;	   /* 16 sum of the latencies of disk_ops */
	__u64 disk_ops;	   /* 24 reads, writes and flushes completed */
	__u64 rx_bytes;	   /* 32 */
	__u64 tx_bytes;	   /* 40 */
	__u32 flags;	   /* 48 XBD_LOAD_* */
	__u32 datapath;	   /* 52 0 = XDP zero-copy, 1 = XDP copy, 2 = generic XDP, 3 = UDP */
};
#define XBD_LOAD_DISK_BUSY 1u /* the disk has requests in flight */
#define XBD_LOAD_POLLS	   2u /* cpu_ns includes busy polling */

/* LEASED, `commit`: bytes that new data may take, a multiple of 4096, and */
#define XBD_ROOM_SAID	 1u /* ... always, since 0 says nothing */
#define XBD_ROOM_NOSPACE 2u /* ... if the storage below the store is full */
#define XBD_KNOWS_REST	 4u /* ... if the sender knows `ver2` of LEASE; a witness says only this */
#define XBD_FORWARDS	 8u /* ... if the sender knows PEER and can be the head of a relay */
#define XBD_DISK_BITS	 0xff0u /* ... the state of the disk, also in `ver2` of PROMISED: wire.md */
#define XBD_REST_MAX_MS	 30000u /* an owner that is not heard for longer does not rest */

/* `ver2` of LEASED without BAD: the store has cuts that may give way to writes. */
#define XBD_LEASED_EXPENDABLE (1ull << 34)
/* `block` of LEASE, LEASES and RELEASE: the cuts of this volume do not. */
#define XBD_LEASE_KEEPS_CUTS 1u

/* `commit` of PROMISED: how many ms the store's leases last. */
#define XBD_LEASE_MIN_MS 50u  /* no store grants less */
#define XBD_LEASE_MAX_MS 600u /* no owner counts more; a store waits that long at its start */

#define XBD_HEARD_MS	  3000u	 /* a key is in use if a packet had it within that time ... */
#define XBD_HEARD_REST_MS 15000u /* ... or that of an owner that rests, and is heard every 10 s */

/* The keys by id, without their secrets. A sender without a key gets INVALID and no body. */
struct xbd_keys {
	__u32 fingerprint[8]; /*  0 */
	__u8 known;	      /* 32 bit i: key i is accepted */
	__u8 heard;	      /* 33 bit i: key i is in use by a sender of requests to this store */
	__u8 pad[6];	      /* 34 zero */
	__u8 from[8][16];     /* 40 the last sender that used it: IPv6 address, or IPv4 mapped */
};

_Static_assert(sizeof(struct xbd_hdr) == 64, "header");
XBD_AT(struct xbd_hdr, shard, 4);
XBD_AT(struct xbd_hdr, ver, 8);
XBD_AT(struct xbd_hdr, block, 16);
XBD_AT(struct xbd_hdr, frag, 20);
XBD_AT(struct xbd_hdr, nfrag, 21);
XBD_AT(struct xbd_hdr, len, 22);
XBD_AT(struct xbd_hdr, crc, 24);
XBD_AT(struct xbd_hdr, key, 28);
XBD_AT(struct xbd_hdr, sender, 29);
XBD_AT(struct xbd_hdr, count, 30);
XBD_AT(struct xbd_hdr, ver2, 32);
XBD_AT(struct xbd_hdr, commit, 40);
XBD_AT(struct xbd_hdr, stamp, 48);
XBD_AT(struct xbd_hdr, tag, 56);
_Static_assert(sizeof(struct xbd_ack) == 16, "ack");
_Static_assert(sizeof(struct xbd_lease) == 16, "lease");
_Static_assert(sizeof(struct xbd_leased) == 16, "leased");
_Static_assert(sizeof(struct xbd_promise) == 24, "promise");
_Static_assert(sizeof(struct xbd_join) == 408, "join");
_Static_assert(sizeof(struct xbd_accept) == 352, "accept");
_Static_assert(sizeof(struct xbd_sync) == 152, "sync");
_Static_assert(sizeof(struct xbd_list_entry) == 16, "list entry");
_Static_assert(sizeof(struct xbd_info) == 128, "info");
XBD_AT(struct xbd_info, name, XBD_LOAD_AT);
_Static_assert(XBD_LOAD_AT + sizeof(struct xbd_load) == sizeof(struct xbd_info), "load");
_Static_assert(sizeof(struct xbd_keys) == 168, "keys");
_Static_assert(sizeof(struct xbd_seal) == 36, "seal");
_Static_assert(sizeof(struct xbd_state) <= XBD_CONTROL_MAX, "state fits a control message");
_Static_assert(XBD_REGION_BLOCKS * sizeof(struct xbd_list_entry) <= XBD_CONTROL_MAX, "LIST_R");
_Static_assert(XBD_REGIONS_MAX * 4 <= XBD_CONTROL_MAX, "REGIONS_R");
_Static_assert(XBD_ACKS_MAX * sizeof(struct xbd_ack) <= XBD_CONTROL_MAX, "ACK");
_Static_assert(XBD_LEASES_MAX * sizeof(struct xbd_lease) <= XBD_CONTROL_MAX, "LEASES");
_Static_assert(XBD_SHARDS_MAX - 1 <= 0xffffu, "a shard fits struct xbd_lease");
_Static_assert(XBD_OP_UNITS <= 128, "units fit struct xbd_units and u8 nfrag");

#endif
