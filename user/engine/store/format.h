/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The bytes of a store on disk, formats 2 to 9. Little endian, everything in units of 4 KiB.
 *
 *   zone S  superblock, 4 copies: at 0, 256 KiB, 512 KiB and in the last 4 KiB; at 32 KiB, a
 *           signature for other programs, which the store never reads
 *   zone H  shard pages: shards_max pages, then all of them again (second copy)
 *   zone W  journal: a ring of journal blocks
 *   zone V  stamps (ondisk/stamps.h), on both sides of zone W; an older store takes it from there
 *   zone T  table extents: per extent 128 table pages, then all of them again (second copy)
 *   zone D  data slots of 4 KiB; slot numbers start at 1, 0 means "no slot"
 *
 * Format 2 has 31 bits for the number of a slot: 8 TiB. Stores with more slots have format 3, which
 * differs in this alone: a slot number has a second part (FMT_SLOT_LOWS), and a table page fewer
 * entries, so that there is space for that. How many is asked by the functions of entry.h.
 *
 * Formats 4 and 5 are 2 and 3 with mapped extents: when zone T is used up, further table pages lie
 * in data slots, and a page directory says where (table/map.h). A store has one of these numbers
 * from its first mapped extent or shard with a book (proto/book.h) or cut (history_format.h) on.
 *
 * Formats 6 to 9 are 2 to 5 with tags in the data (tag.h). Each store has one of them once it is
 * open for writing. What is said of formats 2 to 5 holds for them too.
 *
 * A block of a shard lives in any slot; the table says in which, with what version and checksum.
 * Data is never overwritten in place: a write goes to a free slot and a journal record moves the
 * table entry. Table and shard pages are written by checkpoints. A slot is free if no table entry
 * names it. store_open learns which ones are from the summary of an orderly close (summary.h), from
 * the space map of a large store (table/spacemap.h), or else from the tables.
 *
 * Invariants
 *  1. entry -> slot is one-to-one; a slot is free iff no entry and no operation in flight names it,
 *     and no entry on the disk whose replacement is known, but not merged yet (table/pages.h).
 *  2. A journal block is written once. It counts as written or durable only when all blocks before
 *     it do. A power cut may leave valid blocks behind a gap: they belong to the torn tail.
 *  3. `durable` in a journal block: every record in blocks up to it is durable, and its data too.
 *     Later records, the tail, count only if their data verifies (recovery/tail.c), and never by
 *     its CRC alone: the slot's former content may have the same one. They may have been
 *     acknowledged, so the journal has parity to repair them: of the sectors of each journal
 *     block, and for each block of data a guard, which is the parity of its pieces. One damaged
 *     sector of a journal block, or one damaged piece (64..512 bytes) of a data block, is repaired.
 *  4. Each journal block repeats the records of the previous one (struct fmt_echo). A block that
 *     was durable and cannot be repaired is corruption, never a torn tail (recovery/gaps.c).
 *  5. An old slot is free only after the record that replaces it is durable.
 *  6. page.lsn = L: the page contains every record up to L. It may contain later WRITE and ZERO
 *     records (replaying them again is harmless: they apply only over lower versions) but no later
 *     REPAIR or DROP: those are applied only when L has reached them.
 *  7. Both copies of a page are written in each checkpoint, one after the other: each valid copy
 *     with the journal from super.ckpt_lsn on gives the same contents, whichever copy is damaged.
 *     A copy that may be the only valid one (after a crash) is written last.
 *  8. gen = lsn of the record that created or dropped the shard. A table page counts only for the
 *     gen in its header; EXTENT, WRITE, ZERO and REPAIR records at or below gen are
 *     older than the shard.
 *  9. Recovery ends with a checkpoint at an lsn above all that the journal may have: the highest
 *     one seen, and a ring's length for blocks that are torn. Records that did not count can never
 *     come back, and no lsn is used twice. With a space map, invariant 26 has the same effect.
 * 10. A shard page names an extent only when its EXTENT record is durable; all pages of the extent
 *     are written by the next checkpoint, and until then replaying the record makes them empty.
 * 11. A retired shard's page is given to a new shard only when a checkpoint covers its DROP. So the
 *     journal never holds records of both that are still replayed. The new page, and the record
 *     that makes it, say which shards were forgotten so far (store_forgotten).
 * 12. The superblock has format 4 or 5 before a record or a shard page names a mapped extent.
 * 13. The directory that the superblock names holds every page of a mapped extent that a record up
 *     to ckpt_lsn has changed, unless the journal drops its shard. All other pages are empty.
 * 14. A directory is written once. Its slots, and those that it names, are not free until a
 *     superblock with another directory is durable.
 *
 * The two copies of a page in zone D lie FMT_APART slots apart, unless no such slots were free or
 * an older version wrote them. Such pages are moved when there is room.
 */
#ifndef XBD_STORE_FORMAT_H
#define XBD_STORE_FORMAT_H

#include <stddef.h>
#include <stdint.h>

#include "proto/revision.h"

#define FMT_VERSION	   2u
#define FMT_VERSION_LONG   3u /* more slots than FMT_SLOTS_MAX */
#define FMT_VERSION_MAPPED 2u /* added to either: the store may have mapped extents */
#define FMT_VERSION_TAGGED 4u /* added to any of these: new data has tags */
#define FMT_VERSION_LAST   (FMT_VERSION_LONG + FMT_VERSION_MAPPED + FMT_VERSION_TAGGED)
#define FMT_PAGE	   4096u
#define FMT_SUPER_MAGIC	   0x31534258u /* "XBS1" */
#define FMT_SHARD_MAGIC	   0x31484258u /* "XBH1" */
#define FMT_TABLE_MAGIC	   0x31544258u /* "XBT1" */
#define FMT_JOURNAL_MAGIC  0x314a4258u /* "XBJ1" */
#define FMT_DIR_MAGIC	   0x31444258u /* "XBD1" */

#define FMT_LSN_END (1ull << 62) /* no store ever writes so much */
#define FMT_APART   256u	 /* slots: 1 MiB */

#define FMT_SUPER_COPIES 4u
#define FMT_SUPER_STEP	 (256u * 1024)	/* distance of the first three copies, bytes */
#define FMT_ZONES_AT	 (1024u * 1024) /* first byte of zone H */

/* Table entries in a page, and slots of a store at most: of format 2, and of format 3. */
#define FMT_ENTRIES_SHORT  252u
#define FMT_ENTRIES_LONG   237u
#define FMT_SLOTS_MAX	   0x7ffffffeu	/* 8 TiB */
#define FMT_SLOTS_MAX_LONG (1ull << 35) /* 128 TiB */

#define FMT_EXT_PAGES  128u			       /* table pages in an extent */
#define FMT_EXT_BYTES  (2u * FMT_EXT_PAGES * FMT_PAGE) /* both copies: 1 MiB */
#define FMT_EXT_MAPPED UINT32_MAX /* in a shard page or EXTENT record: not in zone T */
/* At most, in both formats: regions of an extent; extents of a shard. */
#define FMT_EXT_REGIONS (FMT_EXT_PAGES * FMT_ENTRIES_SHORT / XBD_REGION_BLOCKS)
#define FMT_SHARD_EXTS	((XBD_BLOCKS_END - 1) / (FMT_EXT_PAGES * FMT_ENTRIES_LONG) + 1)

/*
 * Every page starts with this. crc covers bytes 8..4095 (journal blocks: ..3583, all but the
 * parity), seeded by the store's seed and magic.
 */
struct fmt_page {
	uint32_t magic; /* 0 */
	uint32_t crc;	/* 4 */
	uint64_t uuid8; /* 8 first 8 bytes of the store's UUID */
};

/* The page directory. All zeroes = it is empty. */
struct fmt_dir_name {
	uint64_t id;	  /* seq of the first superblock that named it */
	uint64_t slot[2]; /* of both copies of its first page */
	uint32_t pages;
	uint32_t pad;
};

/* Names a page of a chain (history_format.h), and so all before it. All zeroes = none. */
struct fmt_link {
	uint64_t slot[2]; /* of both copies */
	uint32_t crc;	  /* of the page */
	uint32_t pages;	  /* this one and those before */
};

enum fmt_scrub_state : uint32_t { FMT_SCRUB_NONE, FMT_SCRUB_RUNNING, FMT_SCRUB_ENDED };

/* Times are nanoseconds since 1970. */
struct fmt_scrub {
	uint64_t began_ns;	     /*  0 of the latest pass */
	uint64_t ended_ns;	     /*  8 of the last complete pass; 0 = none is known */
	uint64_t blocks;	     /* 16 with data, that the running pass has read */
	enum fmt_scrub_state state;  /* 24 of the latest pass */
	uint32_t shard, block, page; /* 28 next to read; page: of the shard's history */
};

/* Of background work. Only hints: any values are safe, and older versions preserve them. */
struct fmt_progress {
	struct fmt_scrub scrub;		     /*  0 */
	uint64_t move_credit;		     /* 40 see scatter.h */
	uint64_t discard_first, discard_end; /* 48 slots / 64: discards were waiting in between */
};

/* Names the space map (table/spacemap.h). Older versions preserve this, but raise fmt_super.boot.
 */
struct fmt_spacemap {
	uint64_t boot;	  /*  0 the map is valid if this is fmt_super.boot */
	uint64_t gen;	  /*  8 raised by each checkpoint that writes the map */
	uint64_t cursor;  /* 16 place of the slot where the search for free ones goes on */
	uint32_t extents; /* 24 that the map describes */
	uint16_t crashes; /* 28 openings by the map since the tables were verified */
	uint16_t stopped; /* 30 1 = closed in order, but without a checkpoint */
};

#define FMT_LOOSE_LEVELS 3u

/* Names the stamps (ondisk/stamps.h). Older versions preserve this, but raise fmt_super.boot. */
struct fmt_stamps {
	uint64_t boot;	 /*  0 they are valid if this is fmt_super.boot */
	uint64_t seq;	 /*  8 of the superblock that ended the last checkpoint */
	uint64_t sum;	 /* 16 of the `seq` of their pages */
	uint32_t pages;	 /* 24 in use */
	uint32_t levels; /* 28 entries of loose_lsn */
	uint64_t loose_lsn[FMT_LOOSE_LEVELS]; /* 32 ckpt_lsn at each crash since verification */
};

#define FMT_DOUBT_BITS 4096u

/* The losses that a recovery has found, until its checkpoint has ended (recovery/doubt.c). */
struct fmt_doubt {
	struct xbd_uuid former;		      /*  0 UUID of the store; zero = it is unchanged */
	uint64_t shards[FMT_DOUBT_BITS / 64]; /* 16 bit per shard page, modulo FMT_DOUBT_BITS */
	uint64_t lacks_shards; /* 528 1 = the page or first record of a shard is lost */
};

struct fmt_super {
	uint32_t magic, crc;	 /*   0 */
	uint64_t uuid8;		 /*   8 */
	uint32_t version;	 /*  16 FMT_VERSION */
	uint32_t clean;		 /*  20 1 = closed in order */
	uint64_t seq;		 /*  24 raised by every write of the superblock */
	struct xbd_uuid uuid;	 /*  32 */
	struct xbd_uuid cluster; /*  48 */
	uint64_t boot;		 /*  64 raised by every open */
	uint64_t seed;		 /*  72 */
	uint64_t bytes;		 /*  80 size of the store */
	uint64_t shards_at;	 /*  88 zone H, bytes */
	uint64_t journal_at;	 /*  96 zone W, bytes */
	uint64_t table_at;	 /* 104 zone T, bytes */
	uint64_t data_at;	 /* 112 zone D, bytes */
	uint32_t shards_max;	 /* 120 */
	uint32_t journal_blocks; /* 124 */
	uint32_t extents;	 /* 128 */
	uint32_t slots;		 /* 132 how many slots there are */
	uint32_t spare;		 /* 136 slots kept back for overwriting, half of them for REPAIR */
	uint32_t placed;	 /* 140 1 = the journal is provisioned (thin.h) */
	uint64_t ckpt_lsn;	 /* 144 the pages contain every record up to here */
	uint64_t recovered;    /* 152 `boot`, once no recovery runs in it (history_format.h, 22) */
	uint64_t crash_boot;   /* 160 the last `boot` that followed an unclean shutdown; 0 = none */
	uint8_t pad2[88];      /* 168 zero */
	uint64_t slots_long;   /* 256 format 3: how many slots there are; `slots` is 0 */
	uint64_t slots_before; /* 264 format 3: the first slot has the number after this one; 0,
				*     but in tests, whose small disks have long numbers so */
	struct fmt_dir_name dir; /* 272 formats 4 and 5 */
	struct fmt_link cuts;	 /* 304 formats 4 and 5 */
	uint32_t unsealed; /* 328 1 = metadata was lost: no cut is whole, whatever `cuts` says */
	uint32_t pad3;
	struct fmt_spacemap spacemap; /*  336 in all formats */
	uint64_t flushed_lsn;	      /*  368 the journal was durable up to here, or further */
	struct fmt_stamps stamps;     /*  376 in all formats */
	uint64_t untagged_lsn; /*  432 from format 6 on: shards of a later gen have only tagged data
				*/
	uint8_t pad5[960 - 440];
	struct fmt_progress progress; /*  960 in all formats */
	struct xbd_revision revision; /* 1024 in all formats; older versions preserve it */
	struct fmt_doubt doubt;	      /* 2048 in all formats */
	uint8_t pad4[FMT_PAGE - 2048 - sizeof(struct fmt_doubt)];
};

/* Table entry. entry.h has what it is in memory. */
struct fmt_entry {
	uint32_t slot; /* slot number, or FMT_LOW_*; bit FMT_LOW_BAD: the content is damaged */
	uint32_t crc;  /* seeded checksum, 0 = zeroes */
	uint64_t ver;  /* 0 = never written */
};
#define FMT_LOW_NONE 0u		 /* never written, or zeroes */
#define FMT_LOW_TRIM 0x7fffffffu /* zeroes, space given back on purpose */
#define FMT_LOW_BAD  0x80000000u /* flag; with FMT_LOW_NONE: nothing is known but ver */
/* In format 3 the number of a slot is high * FMT_SLOT_LOWS + what `slot` says. */
#define FMT_SLOT_LOWS 0x7fffffffu

struct fmt_table {
	uint32_t magic, crc; /*  0 */
	uint64_t uuid8;	     /*  8 */
	uint64_t lsn;	     /* 16 */
	uint64_t gen;	     /* 24 */
	uint32_t shard;	     /* 32 */
	uint32_t index; /* 36 number of the page in the shard: first block / FMT_ENTRIES_SHORT */
	struct fmt_link history; /* 40 formats 4 and 5 */
	union {
		struct fmt_entry entry[FMT_ENTRIES_SHORT]; /* 64 */
		struct {
			struct fmt_entry fewer[FMT_ENTRIES_LONG]; /* format 3: these are all, */
			uint8_t high[FMT_ENTRIES_LONG]; /* 3856 and this is of their slots */
		};
	};
};

enum fmt_dir_kind : uint8_t {
	FMT_DIR_ZERO,  /* a run of entries with FMT_LOW_NONE, */
	FMT_DIR_TRIM,  /* ... FMT_LOW_TRIM, */
	FMT_DIR_BAD,   /* ... FMT_LOW_BAD */
	FMT_DIR_PLACE, /* the slots of the page */
};

struct fmt_dir_item {
	uint64_t gen;		/*  0 of the shard */
	uint16_t shard;		/*  8 */
	uint16_t extent;	/* 10 in the shard */
	uint8_t page;		/* 12 in the extent */
	enum fmt_dir_kind kind; /* 13 */
	uint8_t first, count;	/* 14 a run: its entries; a place: low and high byte of the stamp */
	union {
		uint64_t slot[2]; /* 16 of both copies */
		struct {
			uint64_t ver; /* 16 a run: of its entries */
			uint64_t lsn; /* 24 ... of the page */
		};
	};
};
#define FMT_DIR_ITEMS 126u

struct fmt_dir {
	uint32_t magic, crc;			 /*  0 */
	uint64_t uuid8;				 /*  8 */
	uint64_t id;				 /* 16 as in fmt_dir_name */
	uint64_t next[2];			 /* 24 slots of the next page */
	uint32_t index;				 /* 40 number of this page */
	uint32_t items;				 /* 44 */
	uint8_t pad[16];			 /* 48 zero */
	struct fmt_dir_item item[FMT_DIR_ITEMS]; /* 64 */
};

struct fmt_shard {
	uint32_t magic, crc;	      /*  0 */
	uint64_t uuid8;		      /*  8 */
	uint64_t lsn;		      /* 16 */
	uint64_t gen;		      /* 24 */
	uint32_t index;		      /* 32 which shard page this is */
	uint32_t shard;		      /* 36 shard id */
	uint32_t used;		      /* 40 1 = holds a shard, 0 = free */
	uint32_t gone_shard;	      /* 44 highest number of a shard that the store forgot ... */
	uint32_t gone_epoch;	      /* 48 and highest epoch of one, as of this page */
	uint8_t pad[12];	      /* 52 zero */
	struct xbd_state state;	      /*   64 */
	uint32_t ext[FMT_SHARD_EXTS]; /* 1000 extent number + 1, FMT_EXT_MAPPED, 0 = none */
	uint8_t pad2[FMT_PAGE - 1008 - 4 * FMT_SHARD_EXTS];
	uint64_t untagged_end; /* 4088 lower versions may lack tags; 0 = any (see untagged_lsn) */
};

#define FMT_SECTOR	 512u
#define FMT_JOURNAL_BODY (FMT_PAGE - 64u - FMT_SECTOR)
#define FMT_JOURNAL_END	 (FMT_PAGE - FMT_SECTOR) /* of the body, bytes */

struct fmt_journal {
	uint32_t magic, crc; /*  0 */
	uint64_t uuid8;	     /*  8 */
	uint64_t lsn;	     /* 16 number of this block; its place is lsn % journal_blocks */
	uint64_t durable;    /* 24 see invariant 3 */
	uint64_t chain;	     /* 32 crc << 32 | low half of lsn, of the block before; 0 = none */
	uint64_t boot;	     /* 40 */
	uint16_t used;	     /* 48 bytes used by records */
	uint16_t records;    /*   50 */
	uint16_t guard;	     /*   52 bytes of parity in each guard: 64, 128, 256, 512 */
	uint16_t echo;	     /*   54 offset of struct fmt_echo in this block; 0 = none */
	uint64_t sum;	     /*   56 parity_sum of the body */
	uint8_t body[FMT_JOURNAL_BODY]; /*   64 records, then guards, then the echo */
	uint8_t parity[FMT_SECTOR];	/* 3584 of the seven sectors before: XOR */
};

/*
 * One for each block of data, in the order of the records: XOR of the block's pieces of `guard`
 * bytes. How long they are depends on the free part of the journal block.
 */
struct fmt_guard {
	uint64_t sum; /* parity_sum of the block */
	uint8_t parity[];
};
#define FMT_GUARD_MIN 64u
#define FMT_GUARD_MAX FMT_SECTOR

/*
 * Repeats the previous journal block, without its parity. Older versions ignore it.
 *
 * If there is room, `buckets` 16-bit numbers follow the records: the low bits of the last LSN with
 * a record of each bucket, up to the end of the same disk write. Bucket 0 stands for the creation
 * of any shard; see fmt_bucket_of() for the others.
 *
 * A 32-bit fmt_echo_sum() of each guard follows. Versions up to 0.1.4 leave zeroes there.
 */
struct fmt_echo {
	uint64_t chain;	    /*  0 as in the previous block */
	uint32_t unflushed; /*  8 all blocks up to this block's LSN minus this were durable */
	uint16_t used;	    /* 12 as in the previous block */
	uint8_t records;    /* 14 as in the previous block */
	uint8_t buckets;    /* 15 */
	uint8_t body[];	    /* 16 */
};
#define FMT_BUCKETS 252u

static inline uint32_t fmt_echo_sum(uint64_t guard_sum)
{
	return (uint32_t)guard_sum ?: 1;
}

static inline uint32_t fmt_bucket_of(uint32_t shard_page)
{
	return 1 + shard_page % (FMT_BUCKETS - 1);
}

enum fmt_record_type : uint8_t {
	REC_WRITE = 1, /* blocks move to slots, where ver is higher */
	REC_ZERO,      /* blocks become zeroes, where ver is higher */
	REC_REPAIR,    /* one block becomes this, whatever it was */
	REC_EXTENT,    /* table extent `slot` becomes number `block` of the shard, empty */
	REC_STATE,     /* state of the shard in shard page `slot`, created if absent */
	REC_DROP,      /* extents given back, state replaced */
	REC_CUT,       /* changes cuts: `block` is an enum fmt_cut_change */
	REC_KEEP,      /* like REPAIR, for the view of the cut that follows in `more` */
	/* Torn data: the blocks in mask `slot` of the record at byte `block` of block `ver`. Those
	 * in mask crc[0] become placeholders; versions up to 0.1.4 drop them too. */
	REC_VOID,
};

/* A record: this, then more checksums (WRITE of count > 2) or struct xbd_state (STATE, DROP). */
struct fmt_record {
	enum fmt_record_type type; /*  0 */
	uint8_t flags;	 /*  1 STORE_F_TRIM, STORE_F_ZERO; above: `high` of the slot (format 3) */
	uint16_t count;	 /*  2 blocks */
	uint16_t shard;	 /*  4 */
	uint16_t len;	 /*  6 bytes of the record, multiple of 8 */
	uint32_t block;	 /*  8 */
	uint32_t slot;	 /* 12 first slot; further blocks in further slots */
	uint64_t ver;	 /* 16 STATE, DROP: gone_epoch << 32 | gone_shard of the page */
	uint32_t crc[2]; /* 24 of the first two blocks */
	uint32_t more[]; /* 32 */
};
#define FMT_KEEP_LEN   40u
#define FMT_KEEP_BAD   1u /* crc[1] of a KEEP, or a REPAIR of that length: no good copy exists */
#define FMT_HIGH_SHIFT 2u /* in fmt_record.flags */
#define FMT_SLOT_HIGHS (1u << (8 - FMT_HIGH_SHIFT)) /* that many values */

_Static_assert(sizeof(struct fmt_super) == FMT_PAGE, "superblock");
XBD_AT(struct fmt_super, ckpt_lsn, 144);
XBD_AT(struct fmt_super, slots_long, 256);
XBD_AT(struct fmt_super, dir, 272);
XBD_AT(struct fmt_super, spacemap, 336);
XBD_AT(struct fmt_super, untagged_lsn, 432);
XBD_AT(struct fmt_super, revision, 1024);
XBD_AT(struct fmt_super, doubt, 2048);
_Static_assert(sizeof(struct fmt_dir) == FMT_PAGE, "directory page");
_Static_assert(sizeof(struct fmt_entry) == 16, "entry");
_Static_assert(sizeof(struct fmt_table) == FMT_PAGE, "table page");
XBD_AT(struct fmt_table, entry, 64);
XBD_AT(struct fmt_table, high, 3856);
_Static_assert(sizeof(struct fmt_shard) == FMT_PAGE, "shard page");
XBD_AT(struct fmt_shard, state, 64);
XBD_AT(struct fmt_shard, ext, 1000);
XBD_AT(struct fmt_shard, untagged_end, 4088);
_Static_assert(sizeof(struct fmt_journal) == FMT_PAGE, "journal block");
XBD_AT(struct fmt_journal, body, 64);
XBD_AT(struct fmt_journal, parity, FMT_JOURNAL_END);
_Static_assert(sizeof(struct fmt_record) == 32, "record");
_Static_assert(sizeof(struct fmt_shard) - 1000 >= 4 * FMT_SHARD_EXTS, "extents of a shard");
_Static_assert(FMT_EXT_PAGES % XBD_REGION_BLOCKS == 0, "regions do not straddle extents");
_Static_assert(FMT_SLOTS_MAX_LONG < FMT_SLOT_HIGHS * (uint64_t)FMT_SLOT_LOWS, "slot numbers");
_Static_assert(XBD_RANGE_BLOCKS <= UINT16_MAX && XBD_SHARDS_MAX - 1 <= UINT16_MAX, "record fields");
_Static_assert(sizeof(struct xbd_state) % 8 == 0, "records stay aligned");

#endif
