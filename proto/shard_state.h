/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The membership record and the durable state of a shard. A store writes the same bytes to its disk
 * that it sends in the messages of wire.h.
 */
#ifndef XBD_SHARD_STATE_H
#define XBD_SHARD_STATE_H

#include <linux/types.h>

#define XBD_REPLICAS_MAX 5u /* members of a shard, witness not counted */
#define XBD_LINEAGE_MAX	 32u
#define XBD_HISTORY_MAX	 16u
#define XBD_PEERS_SEEN	 6u
#define XBD_STARTS	 15u

struct xbd_uuid {
	__u8 b[16];
};

#define XBD_MODE_MAJORITY 0 /* D = all members; a majority of acks completes a write */
#define XBD_MODE_IN_SYNC  1 /* D = the synced ones; all of D have to acknowledge */

/*
 * Membership record: the replicas that count, from an epoch on. 256 bytes. A replica slot is in use
 * if its member is not zero; slots may be left out, since a store keeps its slot as long as it is a
 * member.
 */
struct xbd_record {
	__u32 bal;	/*   0 ballot: epoch in which this copy was accepted */
	__u32 epoch;	/*   4 epoch that wrote it */
	__u64 gen;	/*   8 random generation of the volume (forced quorum makes a new one) */
	__u8 n;		/*  16 members, 1..5 */
	__u8 d_mask;	/*  17 slots that hold acknowledged writes */
	__u8 w;		/*  18 acks that complete a write */
	__u8 mode;	/*  19 XBD_MODE_* */
	__u32 table_no; /*  20 number of the placement table it was made from */
	struct xbd_uuid member[XBD_REPLICAS_MAX]; /*  24 store UUIDs by slot */
	struct xbd_uuid base[XBD_REPLICAS_MAX];	  /* 104 members of the record it replaces */
	struct xbd_uuid witness;		  /* 184 zero = none */
	struct xbd_uuid volume;			  /* 200 */
	__u32 blocks;		      /* 216 blocks of the shard when made; 0 = unknown */
	struct xbd_uuid base_witness; /* 220 witness of the record it replaces; zero = the same */
	__u8 min_copies; /* 236 in-sync mode: least members of D; 0 = 2, or 1 if n < 3 */
	__u8 marks;	 /* 237 XBD_MARK_* */
	__u16 place;	 /* 238 of the shard in its volume, from 1; 0 = not known */
	/* If the volume was only open for maintenance in `epoch`, the same number again, and the
	 * last epoch in which clients could write. */
	__u32 idle_epoch, idle_since; /* 240, 244 */
	/* Blocks of the volume in this shard. They and `marks` count if `used_epoch` is `epoch`: an
	 * older version copies them into records of its own, whatever the size is by then. */
	__u32 used, used_epoch; /* 248, 252 */
};
#define XBD_MARK_MORE	   1u  /* the volume has shards behind this one */
#define XBD_MARK_THIN	   2u  /* it may be larger than its stores */
#define XBD_MARK_BOOK	   32u /* it has a book: versions that know none must not touch it */
#define XBD_MARK_ENCRYPTED 64u /* its data is; the book has the keys */
#define XBD_MARKS_FOR_GOOD (XBD_MARK_BOOK | XBD_MARK_ENCRYPTED) /* no record drops them */

struct xbd_hist {
	__u32 epoch; /* 0 an earlier value of A */
	__u32 torn;  /* 4 unrelated to this entry: one word of struct torn_notes */
	__u64 comp;  /* 8 its commit point (version) */
};

/*
 * A start of a store: how often it was started, and a random number for this start. A store that
 * does not know a start of its own that others remember was replaced by an older copy of itself.
 */
#define XBD_BOOT(count, id)  ((__u64)(count) << 32 | (__u32)(id))
#define XBD_BOOT_COUNT(boot) ((__u32)((boot) >> 32))

struct xbd_seen {
	__u64 uuid8; /* first 8 bytes of a store's UUID; 0 = unused */
	__u64 boot;  /* its last start known */
};

/* Durable state of one shard at one store, and the body of PROMISED. 936 bytes. */
struct xbd_state {
	struct xbd_uuid store; /*   0 name of the replica: UUID of the store, XOR alias */
	struct xbd_uuid owner; /*  16 owner of the promise */
	__u64 boot;	       /*  32 XBD_BOOT of the start that wrote this */
	__u32 prom;	       /*  40 highest epoch promised */
	__u32 synced;	       /*  44 A: epoch last synced */
	__u64 comp;	       /*  48 commit point of A (version) */
	__u8 slot;	       /*  56 slot given by the last owner */
	__u8 nlin;	       /*  57 */
	__u8 nhist;	       /*  58 */
	__u8 retired;	       /*  59 1 = tombstone */
	__u32 since; /*  60 its number was used before, up to this epoch at most; 0 = it was not */
	struct xbd_record rec;	    /*  64 */
	__u32 lin[XBD_LINEAGE_MAX]; /* 320 ancestor epochs of the content, newest first */
	struct xbd_hist hist[XBD_HISTORY_MAX]; /* 448 newest first */
	struct xbd_seen seen[XBD_PEERS_SEEN];  /* 704 last starts known of the members */
	struct xbd_uuid alias;	  /* 800 zero, or given when this copy was found to be an old one */
	__u64 starts[XBD_STARTS]; /* 816 the starts before `boot` that wrote it, newest first */
};

#define XBD_AT(type, field, off)                                                                   \
	_Static_assert(__builtin_offsetof(type, field) == (off), #type "." #field)
_Static_assert(sizeof(struct xbd_record) == 256, "record");
XBD_AT(struct xbd_record, member, 24);
XBD_AT(struct xbd_record, base, 104);
XBD_AT(struct xbd_record, witness, 184);
XBD_AT(struct xbd_record, volume, 200);
XBD_AT(struct xbd_record, base_witness, 220);
XBD_AT(struct xbd_record, min_copies, 236);
XBD_AT(struct xbd_record, idle_epoch, 240);
XBD_AT(struct xbd_record, used, 248);
_Static_assert(sizeof(struct xbd_state) == 936, "state");
XBD_AT(struct xbd_state, rec, 64);
XBD_AT(struct xbd_state, lin, 320);
XBD_AT(struct xbd_state, hist, 448);
XBD_AT(struct xbd_state, seen, 704);
XBD_AT(struct xbd_state, alias, 800);
XBD_AT(struct xbd_state, starts, 816);

#endif
