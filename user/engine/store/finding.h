/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What may be wrong with a store, numbered. Recovery, reads and scrubs report it; `xbd store check`
 * and the daemon's log print it. Numbers never change and are never reused.
 */
#ifndef XBD_STORE_FINDING_H
#define XBD_STORE_FINDING_H

#include <stddef.h>
#include <stdint.h>

/* How bad it is. */
enum finding_class {
	FINDING_NOTE,	    /* left behind by a power cut; opening the store cleans it up */
	FINDING_REPAIRABLE, /* damage with a second copy: opening the store corrects it */
	FINDING_LOST,	    /* gone from this store: only its peers have it */
};

/* X(NAME, number, class, text). Place and checksums are added to the text when it is printed. */
#define STORE_FINDINGS(X)                                                                          \
	X(SUPER_COPY, 101, REPAIRABLE, "superblock: this copy is damaged")                         \
	X(SUPER_STALE, 102, LOST, "superblock: it is older than the journal")                      \
	X(STAMPS_COPY, 103, REPAIRABLE, "stamps: a copy of a page is damaged or stale")            \
	X(STAMPS_STALE, 104, LOST, "stamps: both copies of a page are damaged or stale")           \
	X(SHARD_COPY, 201, REPAIRABLE, "shard page: one of two copies is damaged")                 \
	X(SHARD_LOST, 202, LOST, "shard page: both copies are damaged, the shard is lost")         \
	X(SHARD_DEMOTED, 203, LOST, "shard: it may lack changes, and needs a resync")              \
	X(SHARD_STALE, 204, LOST, "shard page: no copy is current: the disk drops writes")         \
	X(TABLE_COPY, 301, REPAIRABLE, "block table: one of two copies of a page is damaged")      \
	X(TABLE_LOST, 302, LOST, "block table: both copies of a page are damaged")                 \
	X(TABLE_SLOT, 303, LOST, "block table: an entry points outside the data zone")             \
	X(TABLE_TWICE, 304, LOST, "block table: two blocks claim the same slot")                   \
	X(TABLE_OWNER, 305, LOST, "block table: two shards claim the same extent")                 \
	X(DIRECTORY_COPY, 306, REPAIRABLE,                                                         \
	  "table directory: one of two copies of a page is damaged")                               \
	X(DIRECTORY_LOST, 307, LOST, "table directory: both copies of a page are damaged")         \
	X(SPACEMAP_PAGE, 308, REPAIRABLE, "space map: a page is damaged or stale")                 \
	X(TABLE_SPACE, 309, REPAIRABLE, "block table: an entry names a free slot")                 \
	X(JOURNAL_REPAIRED, 401, REPAIRABLE, "journal: a damaged sector, corrected by parity")     \
	X(JOURNAL_LOST, 402, LOST, "journal: a block with acknowledged changes is damaged")        \
	X(JOURNAL_ORPHAN, 403, LOST, "journal: a record is inconsistent with its shard or table")  \
	X(TAIL_REPAIRED, 404, REPAIRABLE,                                                          \
	  "most recent data: damaged or torn, corrected by parity")                                \
	X(TAIL_TORN, 405, NOTE, "most recent data: torn by a crash or damaged, dropped")           \
	X(JOURNAL_REBUILT, 406, REPAIRABLE,                                                        \
	  "journal: a damaged or torn block, rebuilt from the next one")                           \
	X(JOURNAL_END, 407, NOTE,                                                                  \
	  "journal: its last block is torn by a crash or damaged, dropped")                        \
	X(DATA_DAMAGED, 501, LOST, "block: its checksum does not match")                           \
	X(DATA_UNREADABLE, 502, LOST, "block: read error from the disk")                           \
	X(DATA_KNOWN_BAD, 503, LOST, "block: marked as damaged, not yet repaired")                 \
	X(HISTORY_COPY, 601, REPAIRABLE,                                                           \
	  "snapshot history: one of two copies of a page is damaged")                              \
	X(HISTORY_LOST, 602, LOST, "snapshot history: the older versions of some blocks are lost") \
	X(CUTS_COPY, 603, REPAIRABLE, "snapshot list: one of two copies of a page is damaged")     \
	X(CUTS_LOST, 604, LOST, "snapshot list: both copies of a page are damaged")                \
	X(CUT_KNOWN_BAD, 605, LOST,                                                                \
	  "snapshot: has a block that is marked as damaged, not yet repaired")

enum store_finding_kind {
#define X(name, number, class, text) FINDING_##name,
	STORE_FINDINGS(X)
#undef X
		FINDING_END
};

struct store_finding {
	uint32_t kind;	/* enum store_finding_kind */
	uint32_t shard; /* TABLE_*, TAIL_*, DATA_*: shard id */
	uint64_t at;	/* copy, shard page, first block of a table page, journal lsn, or block */
	uint64_t ver;	/* TAIL_*, DATA_*: version of the block */
	uint32_t want, got; /* DATA_DAMAGED: checksum in the table, checksum of what is there */
};

unsigned store_finding_number(uint32_t kind);
enum finding_class store_finding_class(uint32_t kind);
/* One line without newline: "501 block: its checksum does not match: shard 3 block 77 ...". */
void store_finding_text(const struct store_finding *f, char *text, size_t size);

#endif
