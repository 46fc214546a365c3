/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The space map lets a large store open after a crash without reading its tables. It has the slots
 * in use and what is known of each region. It lies in the last extents of zone T, and each
 * checkpoint overwrites the pages that have changed.
 *
 *   table/spacemap.c           where it lies; what checkpoints write
 *   recovery/spacemap_load.c   reads it
 *   recovery/resume.c          continues the journal without a checkpoint
 *   table/survey.c             the check of an extent, for history/reclaim.c
 *
 * Such a store serves as soon as its journal is replayed into deltas. It is *unmerged* until its
 * first checkpoint has ended, and *unverified* until a pass through the tables has made slots and
 * regions exact. After any sign of damage the tables are read before serving instead.
 *
 * Invariants, after those of history_format.h
 * 23. A slot that the tables name after a crash is in use by the map, or is named by a record
 *     behind ckpt_lsn, or lies in a range marked for chains. That holds for any mix of old and new
 *     pages of the map (rule M1).
 * 24. Replay does not know the LSNs of table pages, so it applies all records, which gives the same
 *     entries and views. But a version that loses may name a slot that was freed long ago. So an
 *     unmerged store frees no such slot (M2), compacts each chain that it changes (M3), and adds no
 *     cut below held versions (M4).
 * 25. The copies of a table page may name different chains. Both are equal before the pass frees
 *     the slots that nothing names (M5).
 * 26. At most spacemap_count_unflushed() journal blocks are not durable. Recovery overwrites that
 *     many behind the last one that counts, and says in them which writes were torn (M6, M7).
 * 27. The map is invalid before a table page has a tombstone (M8), and after the tables have
 * failed.
 */
#ifndef XBD_STORE_TABLE_SPACEMAP_H
#define XBD_STORE_TABLE_SPACEMAP_H

#include <stdbool.h>

#include "engine/store/disk.h"
#include "engine/store/format.h"

struct store;

#define SPACEMAP_MAGIC 0x31504258u /* "XBP1" */
#define SPACEMAP_WORDS FMT_EXT_REGIONS
#define SPACEMAP_PARTS (SPACEMAP_WORDS / 64) /* in a page of slots; a part has 64 words */
#define SPACEMAP_GROUP                                                                             \
	6u /* extents: a page of SPACEMAP_HIGHEST for each, then one of SPACEMAP_DATA */

/* In the order of their pages. */
enum spacemap_kind {
	SPACEMAP_HEAD,	  /* empty; erased to invalidate the map */
	SPACEMAP_CHAINS,  /* bit per range of slots: a checkpoint may have written a chain there */
	SPACEMAP_SLOTS,	  /* words of the bitmap of slots in use */
	SPACEMAP_HIGHEST, /* the highest version of each region */
	SPACEMAP_DATA,
};

/* Names an extent, as struct extent does. Shard 0 = it is free. */
struct spacemap_owner {
	uint64_t gen;
	uint32_t shard, index;
};

struct spacemap_data {
	struct spacemap_owner owner;
	uint8_t data[FMT_EXT_REGIONS];	    /* blocks with data, or more */
	uint64_t bad[8];		    /* bit per region */
	uint64_t empty[FMT_EXT_PAGES / 64]; /* bit per page: never written */
};

struct spacemap_page {
	struct fmt_page head;	     /*  0 */
	uint64_t gen;		     /* 16 SPACEMAP_CHAINS: as in struct fmt_spacemap */
	struct spacemap_owner owner; /* 24 SPACEMAP_HIGHEST */
	uint32_t number;	     /* 40 of this page in the map */
	uint8_t pad[12];	     /* 44 zero */
	uint64_t seq;		     /* 56 of the superblock that ends its checkpoint */
	union {
		uint64_t word[SPACEMAP_WORDS];
		struct spacemap_data extent[SPACEMAP_GROUP];
	}; /* 64 */
};
_Static_assert(sizeof(struct spacemap_page) == FMT_PAGE, "page of the space map");

struct spacemap {
	bool forced;	     /* tests: even a small store has one */
	uint32_t reserved;   /* the last so many extents of zone T are given to no shard */
	bool saving;	     /* the running checkpoint writes it */
	bool chains_changed; /* since they were written */
	bool group_changed;  /* the checkpoint has written a page of the current group */
	uint32_t saved;	     /* extents from this number on are written in any case */
	uint32_t next;	     /* page that the checkpoint looks at */
	uint64_t chains[SPACEMAP_WORDS];
	struct disk_op io;
};

/* --- where it lies --- */
uint32_t spacemap_first_extent(const struct store *st);
/* Of a map with so many extents. */
uint32_t spacemap_count_pages(const struct store *st, uint32_t extents);
/* At most so many extents, those of zone T included. */
uint32_t spacemap_max_extents(const struct store *st);
uint64_t spacemap_offset(const struct store *st, uint32_t number);
/* The kind of a page. *index: the first extent, or the first word of the bitmap. */
enum spacemap_kind spacemap_locate(const struct store *st, uint32_t number, uint64_t *index);
uint32_t spacemap_count_unflushed(const struct store *st);
/* Has zone V room for them? */
bool spacemap_has_stamps(const struct store *st);

/* --- opening --- */
/* Slots and regions are as the valid map has them, or lower. */
void spacemap_adopt(struct store *st);
/* Reserves its extents if the store needs a map. True = it shall have one. */
bool spacemap_plan(struct store *st);

/* --- checkpoints --- */
void spacemap_start_checkpoint(struct store *st);
/* Makes durable what must precede the table pages of a batch. */
void spacemap_prepare_batch(struct store *st, void (*next)(struct store *st, int err));
/* Copies the next changed pages, at most `max` neighbors. Returns how many, 0 = that was all. */
uint32_t spacemap_copy_changed(struct store *st, uint8_t *buf, uint32_t max, uint64_t *offset);
/* All pages are durable: names the map in st->super. */
void spacemap_end_checkpoint(struct store *st);

/* Best effort: the next opening reads the tables. */
void spacemap_invalidate(struct store *st);

#endif
