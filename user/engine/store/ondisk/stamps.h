/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A checksum does not prove that a page is current: after a dropped write the old page is valid
 * too. So each page that is overwritten in place has a stamp, a short hash, one level up:
 *
 *   superblock -> stamp pages    -> shard pages, table pages of zone T, the space map
 *              -> page directory -> mapped table pages
 *
 * Chains, the directory and the summary are written once, and named by a checksum or a number.
 *
 * Zone V surrounds the journal: the stamp pages precede it; an alarm page and their second copies
 * follow it. Without stamps, opening reads both copies of all pages and stamps the newer one. If
 * they were lost, it also demotes all shards.
 *
 * Invariants, after those of table/spacemap.h
 * 28. A checkpoint writes stamp pages when the pages that they describe are durable, one copy
 *     after the other. Its superblock has the sum of their `seq`, which a stale one lowers.
 * 29. After a crash a page may be newer than its stamp, but never older. A table or shard page
 *     with another hash counts only if its LSN is at least the ckpt_lsn of that crash.
 * 30. A store that opens by its space map does not know which table pages are newer. So their
 *     stamps are *loose* until the page is read or written: their level names that ckpt_lsn.
 * 31. On the disk, an extent that no shard holds has no stamps (recovery/salvage.c).
 */
#ifndef XBD_STORE_STAMPS_H
#define XBD_STORE_STAMPS_H

#include <stdbool.h>

#include "engine/store/format.h"

struct store;

#define STAMPS_MAGIC  0x31564258u /* "XBV1" */
#define STAMPS_ALARM  UINT32_MAX  /* number of the page that says: the journal has lost its end */
#define STAMPS_TABLES (14u * FMT_EXT_PAGES) /* in a page */
#define STAMPS_OTHERS 224u

/* The parts of a stamp. 0 = nothing is known of the page. */
#define STAMP_HASH	  0x1fffu
#define STAMP_HALF	  0x2000u /* which half of the page's hash that is */
#define STAMP_LEVEL_SHIFT 14u	  /* 1 + index in fmt_stamps.loose_lsn, if it has that many */

struct stamp_page {
	struct fmt_page head; /*  0 */
	uint64_t seq;	      /* 16 of the superblock that ends its checkpoint */
	uint64_t before;      /* 24 `seq` of the page that the previous superblock counts */
	uint32_t number;      /* 32 */
	uint8_t pad[28];      /* 36 zero */
	uint16_t stamp[STAMPS_TABLES + STAMPS_OTHERS]; /* 64 others: shard pages, then the map's */
};
_Static_assert(sizeof(struct stamp_page) == FMT_PAGE, "page of stamps");

struct stamps {
	struct stamp_page *pages;
	uint64_t *dirty;	/* bit per page */
	uint64_t *second_first; /* bit per page: its first copy may be the only good one */
	uint64_t *dropped;	/* bit per extent of zone T */
	uint32_t used;		/* pages */
	uint32_t next;		/* page that the checkpoint looks at */
	bool has_alarm;		/* a table page is ahead of the journal */
};

/* --- ondisk/layout.c --- */
/* Of one copy. */
uint32_t layout_count_stamp_pages(const struct fmt_super *sb);
uint64_t layout_stamps_at(const struct fmt_super *sb, uint32_t copy);
uint64_t layout_alarm_at(const struct fmt_super *sb);
bool layout_has_stamps(const struct fmt_super *sb);
/* Shortens the journal, which must be empty, for zone V. False = nothing has changed. */
bool layout_add_stamps(struct fmt_super *sb);

/* --- stamps.c: one stamp --- */
bool stamp_matches(uint16_t stamp, const void *page);
/* The stamp of the page that replaces the one with `old`. */
uint16_t stamp_make(uint16_t old, const void *page);
bool stamp_is_loose(const struct store *st, uint16_t stamp);
uint16_t stamp_loosen(const struct store *st, uint16_t stamp);
/* The stamp of a page that was read and counts. */
uint16_t stamp_confirm(uint16_t old, const void *page);
/* Invariant 29, for a table or shard page; while opening, or if the stamp is loose. */
bool stamp_admits(const struct store *st, uint16_t stamp, const void *page);
/* Of two copies that are admitted: does `b` count instead of `a`? */
bool stamp_prefers(uint16_t stamp, const void *b, const void *a);

/* --- stamps.c: zone V; `at` is the number of a stamp in it --- */
int stamps_alloc(struct store *st);
void stamps_free_memory(struct store *st);
uint64_t stamps_of_table(uint32_t ext, uint32_t page);
uint64_t stamps_of_shard(uint32_t index);
uint64_t stamps_of_spacemap(const struct store *st, uint32_t number);
/* Is there room for the stamps of a space map with that many pages? */
bool stamps_cover_spacemap(const struct store *st, uint32_t pages);
uint16_t stamps_get(const struct store *st, uint64_t at);
void stamps_set(struct store *st, uint64_t at, uint16_t stamp);
/* The page is about to be written. */
void stamps_renew(struct store *st, uint64_t at, const void *page);
/* Invariant 31. The stamps stay in memory, because the pages are read to free their slots. */
void stamps_set_dropped(struct store *st, uint32_t ext, bool is_dropped);
uint64_t stamps_offset(const struct store *st, uint32_t number, uint32_t copy);
/* The `seq` with which the superblock counts the page. */
uint64_t stamps_counted_seq(const struct store *st, const struct stamp_page *p);
/* The next checkpoint writes all stamp pages. */
void stamps_refresh(struct store *st);
/* A store opens by its space map after a crash. False = it has done so too often. */
bool stamps_add_level(struct fmt_super *sb);
void stamps_make_alarm(const struct store *st, struct stamp_page *p);
/* Copies the next changed pages, at most `max` neighbors. Returns how many, 0 = that was all. */
uint32_t stamps_copy_changed(struct store *st, uint32_t copy, uint8_t *buf, uint32_t max,
			     uint64_t *offset);
/* Both copies are durable: names them in st->super. */
void stamps_end_checkpoint(struct store *st);

#endif
