/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The book of a volume: XBD_BOOK_BLOCKS blocks of its first shard, behind the largest possible
 * data. They are written, replicated and fenced like all others, but clients never see them. Unused
 * blocks and bytes are zero. One write of a block decides for the whole volume.
 */
#ifndef XBD_BOOK_H
#define XBD_BOOK_H

#include "history.h"

#define XBD_KNOWS_BOOKS 1u /* `commit` of PROMISE: required for a shard with XBD_MARK_BOOK */

/* BOOK asks for part `count` of book block `block`. */
#define XBD_BOOK_PART  1024u /* bytes */
#define XBD_BOOK_PARTS (XBD_BLOCK_SIZE / XBD_BOOK_PART)
#define XBD_BOOK_LIST  XBD_BOOK_PARTS /* instead of a part: the block's region, as in LIST_R */

#define XBD_BOOK_KEYS	   0u  /* struct xbd_book_keyring, if the volume is encrypted */
#define XBD_BOOK_HEAD	   1u  /* struct xbd_book_head */
#define XBD_BOOK_RECEIVE   2u  /* the progress of an unfinished `xbd receive` */
#define XBD_BOOK_MIRROR	   3u  /* struct xbd_book_mirror, in mirror.h */
#define XBD_BOOK_SNAPSHOTS 64u /* XBD_SNAPSHOTS_MAX of struct xbd_book_snapshot, in any order */
#define XBD_BOOK_BASES	   (XBD_BOOK_SNAPSHOTS + XBD_SNAPSHOTS_MAX) /* struct xbd_book_base */
#define XBD_BOOK_PINS	   (XBD_BOOK_BASES + 2048u) /* the rest: struct xbd_book_pins */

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

#define XBD_KEYRING_SLOTS   35u
#define XBD_KEYRING_REMOVED 30u

#define XBD_KEY_OWN	 0u /* set for this volume, or of unknown origin */
#define XBD_KEY_RECEIVED 1u /* the last stream had it */
#define XBD_KEY_RETIRED	 2u /* only an earlier stream had it; never in `first` */

/* Streams, clones and older releases use only `first`. See "Keys" in stream.md. */
struct xbd_book_keyring {
	struct xbd_book_keys first;
	__u32 nmore;
	__u8 origin[XBD_KEY_SLOTS]; /* XBD_KEY_*, of first.slot */
	__u8 more_origin[XBD_KEYRING_SLOTS - XBD_KEY_SLOTS];
	__u8 pad;
	__u32 removed[XBD_KEYRING_REMOVED]; /* by a rekey, newest first: the salt's start, OR 1 */
	struct xbd_key_slot more[XBD_KEYRING_SLOTS - XBD_KEY_SLOTS];
};

static inline int xbd_keyring_is_valid(const struct xbd_book_keyring *ring)
{
	return ring->first.nslots <= XBD_KEY_SLOTS &&
	       ring->nmore <= XBD_KEYRING_SLOTS - XBD_KEY_SLOTS;
}

#define XBD_BOOK_SHARDS 480u /* of a volume with snapshots */
#define XBD_BASES_DEEP	8u   /* below a snapshot; a live volume with more is being flattened */
/* Readers accept more: older owners take snapshots without checking the depth. */
#define XBD_BASES_READ (XBD_BASES_DEEP + 2)

#define XBD_BOOK_HEAD_MAGIC   0x31484258u /* "XBH1" */
#define XBD_HEAD_FLATTENS     1u	  /* the owner copies the base's blocks, then drops it */
#define XBD_HEAD_DELETED      2u	  /* the volume stays only for its pinned snapshots */
#define XBD_HEAD_MIRRORED     4u	  /* makes releases without mirrors refuse the volume */
#define XBD_HINT_STAYS_LINKED 1u /* the flattening of a rollback ends at a base on a parent */
struct xbd_book_head {
	__u32 magic;
	__u32 base;  /* book block of the live volume's base; 0 = none */
	__u32 flags; /* XBD_HEAD_* */
	__u32 hints; /* XBD_HINT_*, which an owner may ignore */
	union {
		/* The last one's request, so that a repetition is recognized. */
		struct xbd_uuid rollback;
		/* Of a deleted volume: all that is newer than this snapshot has been trimmed. */
		struct xbd_uuid trimmed_to;
	};
};

#define XBD_BOOK_SNAPSHOT_MAGIC 0x31534258u /* "XBS1" */
#define XBD_SNAPSHOT_HIDDEN	1u	    /* deleted, but a base still needs it */
#define XBD_SNAPSHOT_SCHEDULED	2u	    /* taken by a schedule, whose retention deletes it */
#define XBD_HOLDS_TEXT		111u
struct xbd_book_snapshot {
	__u32 magic;
	__u32 flags;	       /* XBD_SNAPSHOT_* */
	struct xbd_uuid id;    /* random; a received snapshot keeps that of its source */
	struct xbd_uuid group; /* shared by the snapshots of one instant; zero = none */
	__u64 time_ns;	       /* since 1970 */
	__u64 size;	       /* of the volume, bytes */
	__u32 nshards;
	__u32 base;		    /* as in struct xbd_book_head, when it was taken */
	char name[64];		    /* NUL-terminated */
	struct xbd_uuid mirror;	    /* its primary has had this snapshot, and may delete it */
	__u8 was_scheduled;	    /* 1 while holds keep XBD_SNAPSHOT_SCHEDULED cleared */
	char holds[XBD_HOLDS_TEXT]; /* comma-separated tags, NUL-terminated */
	__u64 cut[XBD_BOOK_SHARDS]; /* snapshots are ordered by cut[0] */
};

#define XBD_GROUP_MAX 16u /* volumes */

/* The ID of a group's snapshot of the volume with this index. */
static inline struct xbd_uuid xbd_group_snapshot(struct xbd_uuid group, unsigned index)
{
	group.b[15] ^= (__u8)(index + 1);
	return group;
}

/*
 * A block whose version is at most upto[shard] is read from a snapshot: of the parent for a clone,
 * where all of these are 0, or of the volume itself after a rollback. Beyond the size of that
 * snapshot it reads as zeroes. Only `is_copied` ever changes.
 */
#define XBD_BOOK_BASE_MAGIC 0x31424258u /* "XBB1" */
struct xbd_book_base {
	__u32 magic;
	__u32 block; /* of the snapshot, in the book of `volume` */
	struct xbd_uuid volume;
	struct xbd_uuid snapshot;
	__u64 size;	/* of the snapshot, bytes */
	__u32 depth;	/* bases in the chain, with this one */
	__u8 is_copied; /* 1 once a rollback's copy has finished, if a snapshot named it then */
	__u8 pad[203];
	__u64 upto[XBD_BOOK_SHARDS];
};

/* A clone needs a snapshot: its pin is written before its base, and removed after it. */
struct xbd_book_pin {
	struct xbd_uuid clone;
	__u32 block; /* of the snapshot; 0 = no pin */
};

#define XBD_BOOK_PINS_MAGIC 0x31504258u /* "XBP1" */
#define XBD_BLOCK_PINS	    204u
struct xbd_book_pins {
	__u32 magic;
	__u32 pad[3];
	struct xbd_book_pin pin[XBD_BLOCK_PINS];
};

_Static_assert(sizeof(struct xbd_book_snapshot) == XBD_BLOCK_SIZE, "snapshot");
_Static_assert(sizeof(struct xbd_book_base) == XBD_BLOCK_SIZE, "base");
_Static_assert(sizeof(struct xbd_book_pins) == XBD_BLOCK_SIZE, "pins");
_Static_assert(sizeof(struct xbd_book_keys) == 464, "keys");
_Static_assert(sizeof(struct xbd_book_keyring) == XBD_BLOCK_SIZE, "keyring");
_Static_assert(XBD_BOOK_PART <= XBD_CONTROL_MAX, "BOOK_R");
_Static_assert(XBD_REGION_BLOCKS * sizeof(struct xbd_list_entry) == XBD_BOOK_PART, "BOOK_R");

#endif
