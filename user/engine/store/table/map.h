/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Mapped extents: table extents for which zone T has no room. They take space page by page, from
 * the data zone, so a sparse volume costs about as much as it holds. A page of one is
 *
 *   empty    never written: it takes no space
 *   packed   it names no data and has few runs of equal entries: the directory holds these runs
 *   placed   it has two slots, and is read and written in place like a page of zone T
 *
 * Only checkpoints pack and place pages. A checkpoint then writes a new page directory to other
 * slots, and its superblock names that directory (format.h, invariants 12 to 14). So the journal
 * needs no record of where pages lie.
 *
 *   dir.c      writes and loads the page directory
 *   pack.c     packs and places pages
 *   map.c      where pages lie; reserves them
 *   pool.c     the slots that the tables own
 *
 * Rules
 *  1. A page that is not placed is reserved before an operation changes it: the pool has two slots
 *     for it, and room for its directory items. So a checkpoint never runs out of space.
 *  2. A reservation ends only with the checkpoint that covers the change: recovery finds as many
 *     free slots as it needs.
 *  3. A slot that the last directory names is retired first, and free after the next directory is
 *     durable.
 *  4. A page whose copies are close is placed again. The chain that its old copies name is not
 *     freed before they are.
 *
 * In memory, mapped extents have the numbers from super.extents on. These are not stored.
 */
#ifndef XBD_STORE_TABLE_MAP_H
#define XBD_STORE_TABLE_MAP_H

#include "engine/store/table/entry.h"

struct store;

#define MAP_RUNS_MAX 16u /* of a packed page: more would save little */

struct map_run {
	uint64_t ver;
	enum fmt_dir_kind kind;
	uint8_t first, count;
};

/* The `slot` of the entries of a run. */
static inline uint64_t map_run_slot(uint8_t kind)
{
	return kind == FMT_DIR_TRIM ? SLOT_TRIM : kind == FMT_DIR_BAD ? SLOT_BAD : SLOT_NONE;
}

struct map_page {
	union {
		uint64_t slot[2]; /* placed: one for each copy */
		struct {	  /* packed */
			struct map_run *runs;
			uint64_t lsn; /* as in the header of a table page */
		};
	};
	uint16_t users; /* operations in flight that change it */
	uint16_t stamp; /* placed: see ondisk/stamps.h */
	uint8_t nruns;	/* not 0 = packed */
	bool placed, reserved;
	bool lost; /* opening: the directory is damaged where it would name the page */
};

struct slot_list {
	uint64_t *slot;
	uint64_t count;
};

/* Position in the directory that is being written. */
struct dir_cursor {
	uint32_t shard, index, page, run; /* of the next item */
	uint32_t pages, done;		  /* directory pages; copies of them submitted */
};

struct table_map {
	struct map_page *pages; /* FMT_EXT_PAGES for each mapped extent */
	uint32_t free, nfree;	/* list of unused extent numbers: number + 1 of the first */

	struct slot_list pool;	  /* taken for reservations; in use from `pool_first` on */
	struct slot_list dir;	  /* of the newest directory: two for each page */
	struct slot_list retired; /* the first `covered` are free when this checkpoint ends */
	uint64_t pool_first, covered;
	uint64_t owned, capacity; /* slots in these lists and of placed pages; size of each list */
	uint64_t items;		  /* of the directory */
	uint64_t reserved;	  /* pages */
	uint64_t releasing;	  /* reservations that end with this checkpoint */
	bool starved;		  /* thin storage: the pool waits for provisioned slots */

	uint64_t gain, gain_running; /* slots that the next checkpoint, and this one, may free */
	uint32_t idle_kicks;
	bool enabling; /* the superblock with the new format number is being written */

	bool crowded;	      /* the copies of some page may be close to each other */
	bool moved;	      /* this checkpoint has moved a placed page */
	uint64_t close_pages; /* when they were last counted */
	uint32_t tries;	      /* checkpoints since that number fell */

	bool dirty; /* the directory on the disk is outdated */
	struct dir_cursor cursor;
	struct fmt_dir page; /* between the writes of its two copies */
};

/* --- pool.c --- */
void pool_free_memory(struct store *st);
/* How many slots the pool lacks if `pages` more are reserved and the directory gets `items` more.
 */
uint64_t pool_count_missing(const struct store *st, uint64_t pages, uint64_t items);
/* Adds `count` free slots. 0, -ENOSPC, -ENOMEM, or -EAGAIN until they are provisioned. */
int pool_fill(struct store *st, uint64_t count);
/* Takes two slots, apart if possible. False = the store has none. */
bool pool_take_pair(struct store *st, uint64_t slot[2]);
void pool_retire(struct store *st, uint64_t slot);
/* Opening: the directory names these two. 0, -ENOMEM or -XBD_ECORRUPT. */
int pool_adopt_pair(struct store *st, const uint64_t slot[2]);
/* Frees all that no reservation needs, or `all`. */
void pool_trim(struct store *st, bool all);

/* --- map.c --- */
/* NULL = the extent lies in zone T. */
struct map_page *map_page(const struct store *st, uint32_t ext, uint32_t page);
/* Where a copy of a page lies, bytes; 0 = it is not placed. */
uint64_t page_offset(const struct store *st, uint32_t ext, uint32_t page, uint32_t copy);
/* Sets the bits of a newly assigned extent from the state of its pages. */
void map_init_extent(struct store *st, uint32_t ext);
/* Takes the slots or runs from the page. */
void map_vacate(struct store *st, struct map_page *p);
void map_want_idle_checkpoint(struct table_map *m);
/* All pages of the extent become empty. */
void map_clear_extent(struct store *st, uint32_t ext);
/* Does nothing for a page that is placed, reserved, or in zone T. */
void map_reserve_page(struct store *st, uint32_t ext, uint32_t page);
/* Entry `i` of a packed page. */
struct entry map_get_entry(const struct map_page *p, uint32_t i);
/* Fills in the entries of a packed page. */
void map_unpack(const struct store *st, const struct map_page *p, struct fmt_table *t);
/* Opening: takes the slots of placed pages and of the directory. */
void map_claim_slots(struct store *st);
/* Is this one of them? Slow. */
bool map_has_slot(const struct store *st, uint64_t slot);

/* --- pack.c --- */
/* Packs or places a page of the checkpoint's batch. False = there is no space for it. */
bool map_settle_page(struct store *st, uint32_t ext, uint32_t page);

#endif
