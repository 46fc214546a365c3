/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What opening finds out from the block tables, saved when a store is closed in order: which slots
 * are free, and what is known of each region. So the next opening need not read the tables.
 *
 *   summary_save.c   writes it to free slots; the superblock that closes the store names it
 *   summary_load.c   reads it
 *   summary.c        what both need
 *
 * It is worth nothing as soon as anything else has written a superblock, which carries a higher
 * number then. So the slots that it lies in are free all the time, and programs that do not know it
 * can use the store in between. If any of it is damaged or missing, the tables are read. So closing
 * goes on without it if it cannot be written, or takes long because free slots lie scattered.
 *
 * A store that keeps all of its tables in memory has no use for it.
 */
#ifndef XBD_STORE_SUMMARY_H
#define XBD_STORE_SUMMARY_H

#include <stdbool.h>

#include "engine/store/disk.h"
#include "engine/store/format.h"

struct store;

#define SUMMARY_MAGIC 0x314d4258u /* "XBM1" */
#define SUMMARY_BODY  4032u
#define SUMMARY_IOS   32u /* in flight */
#define SUMMARY_RUN   16u /* pages in one of them */

/* In the last bytes of the superblock. All zeroes = there is none. */
struct summary_name {
	uint64_t seq;	  /* of the superblock that it is true for */
	uint64_t places;  /* where its last page of places lies, bytes */
	uint32_t pages;	  /* without those of places */
	uint32_t extents; /* table extents in use */
	uint64_t cursor;  /* place of the slot where the search for free ones goes on */
	uint64_t sum;	  /* of the checksums of `pages`: a misplaced one is valid too */
};
#define SUMMARY_NAME_AT (FMT_PAGE - 64u)

enum summary_kind {
	SUMMARY_SLOTS =
		1, /* words of the bitmap of slots in use, from number `index` * PER_PAGE on */
	SUMMARY_HIGHEST, /* of extent `index`: the highest version of each region */
	SUMMARY_DATA,	/* of the extents from `index` * EXTENTS on: blocks with data in each region
			 */
	SUMMARY_PLACES, /* where `index` runs of pages lie */
};
#define SUMMARY_WORDS	(SUMMARY_BODY / 8)
#define SUMMARY_EXTENTS (SUMMARY_BODY / FMT_EXT_REGIONS)
#define SUMMARY_BAD	0x80u /* in SUMMARY_DATA: the region has damaged blocks */

struct summary_place {
	uint64_t offset; /* bytes */
	uint64_t pages;
};
#define SUMMARY_PLACES_MAX (SUMMARY_BODY / sizeof(struct summary_place))

struct summary_page {
	struct fmt_page head; /*  0 */
	uint64_t seq;	      /* 16 as in summary_name */
	uint32_t kind;	      /* 24 */
	uint32_t index;	      /* 28 */
	uint64_t before;      /* 32 of SUMMARY_PLACES: where the one before lies, bytes; 0 = none */
	uint8_t pad[24];
	union {
		uint64_t word[SUMMARY_WORDS];
		uint8_t data[SUMMARY_EXTENTS][FMT_EXT_REGIONS];
		struct summary_place place[SUMMARY_PLACES_MAX];
	}; /* 64 */
};
_Static_assert(sizeof(struct summary_page) == FMT_PAGE, "page of a summary");
_Static_assert(FMT_EXT_REGIONS == SUMMARY_WORDS, "a page has the regions of one extent");
_Static_assert(XBD_REGION_BLOCKS < SUMMARY_BAD, "blocks of a region, and a flag, in a byte");

struct summary_io {
	struct disk_op io; /* first: its done finds it */
	bool busy;
};

/* Saving or loading, while it lasts. */
struct summary {
	struct summary_name name;
	struct summary_io ios[SUMMARY_IOS];
	uint32_t inflight;
	int err;
	/* saving */
	uint32_t kind, index; /* the next page */
	bool all;	      /* there is none */
	uint64_t looked;      /* slots, for free ones */
	uint64_t end_ns;      /* of the disk's clock: it has taken too long then */
	/* loading */
	uint32_t place;	    /* of the page of places: the next one to read */
	uint64_t submitted; /* ... pages of it that are being read */
	uint32_t loaded;    /* pages */
	void (*next)(struct store *st, int err);
};

/* --- summary_save.c --- */
/* The store is quiet, and its last checkpoint has ended. next(0) also if there is nothing to save,
 * or no space for it. */
void summary_save(struct store *st, void (*next)(struct store *st, int err));

/* --- summary_load.c --- */
/* Takes the name of a summary out of the superblock, which was read with the number `seq`. False =
 * there is none that counts. */
bool summary_take_name(struct store *st, uint64_t seq);
/* The shard pages are loaded. next(0): all is known that reading the tables would tell. */
void summary_load(struct store *st, void (*next)(struct store *st, int err));

/* --- summary.c --- */
/* Pages of this kind, at most. */
uint32_t summary_count_pages(const struct store *st, uint32_t kind);
/* The page of places that is being written or read. */
struct summary_page *summary_places(const struct store *st);
/* Buffer number `i`: SUMMARY_RUN pages. */
struct summary_page *summary_buf(const struct store *st, uint32_t i);
/* Writes it, or reads into it. */
void summary_submit(struct store *st, uint32_t i, uint8_t kind, uint64_t offset, uint32_t pages,
		    void (*done)(struct disk_op *io));
/* The operation has ended: its buffer is free again. */
struct store *summary_end_io(struct disk_op *io);

#endif
