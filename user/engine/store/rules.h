/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The rules of order that keep a store whole through a power cut, by name. Code that keeps one asks
 * STORE_RULE(NAME): constant 1 in every product build; the crash tests can switch it off by name
 * (base/guard.h), to show that they notice when it is missing.
 *
 * X(NAME, what is kept when the rule is on)
 */
#ifndef XBD_STORE_RULES_H
#define XBD_STORE_RULES_H

#include "base/guard.h"

#define STORE_RULES(X)                                                                             \
	X(ACK_DATA, "an operation ends only when its data is written")                             \
	X(ACK_JOURNAL, "... and its records")                                                      \
	X(ACK_ORDER, "... and all journal blocks before them")                                     \
	X(ACK_FLUSH, "... and, with a volatile cache, a flush has covered both")                   \
	X(REDIRECT, "data is never written over data that a table entry names")                    \
	X(DURABLE_DATA, "a journal block calls records durable only if their data is, too")        \
	X(TAIL_VERIFY, "records that nothing calls durable count only if their data verifies")     \
	X(REPAIR_LATE, "a repair is applied when all records before it are durable")               \
	X(DEFRAG_EXPECT, "a block is moved only if it still has the version that was read")        \
	X(PAGE_LSN, "a page names the last record that is durable, not the last one written")      \
	X(CKPT_COPIES, "second copies of pages are written when the first are durable")            \
	X(CKPT_PAGES, "the superblock is written when all pages are durable")                      \
	X(CKPT_RING, "journal blocks are used again when the superblock is durable")               \
	X(CKPT_ONLY_COPY, "the copy that may be the only good one is written last")                \
	X(SUPER_FUA, "each copy of the superblock is durable before the next is written")          \
	X(DELTA_FINAL, "a change counts without its page only if it is newer than all there")      \
	X(DELTA_FOLD, "a table page is written with all changes that its LSN covers")              \
	X(FRAME_BUSY, "a table page stays in memory until both its copies are written")            \
	X(COPY_NEWEST, "of a table page the copy is read that was written last")                   \
	X(EXTENT_LIVE, "a shard page names a table extent only when its record is durable")        \
	X(MAP_FORMAT, "the format number is durable before the first mapped extent is logged")     \
	X(MAP_RESERVE, "a mapped page that is being changed keeps its slots or its reservation")   \
	X(MAP_RETIRE, "slots of table pages are free when a directory without them is durable")    \
	X(SUMMARY_ONCE, "what a close has saved of the tables counts only for the next opening")   \
	X(SLOT_PAGE, "a table page has both parts of a long slot number")                          \
	X(SLOT_RECORD, "... and so has a journal record")                                          \
	X(OPEN_FLUSH, "what a killed daemon left in the cache is durable before it is read")       \
	X(OPEN_CKPT, "opening ends with a checkpoint: what was dropped can never come back")       \
	X(OPEN_SKIP, "no number of a journal block is used twice, even if it was torn")            \
	X(OPEN_NAME, "the superblock records a loss of metadata before it is repaired")            \
	X(FORMAT_WIPE, "formatting begins with wiping the old superblocks")                        \
	X(H1_DURABLE, "history is durable before the table page that names it")                    \
	X(H1_FROZEN, "... and that page does not change until both its copies are written")        \
	X(H2_RETIRE, "slots that history names are free when no table page leads to them")         \
	X(H3_LATE_CUT, "a cut added below held versions counts only with a checkpoint")            \
	X(H4_REMOVE, "a repair that lowers a version removes all above it")                        \
	X(H4_UNSEAL, "a cut whose view was changed or lost is not whole")                          \
	X(K3_SIDES, "only a version on the same side of all cuts supersedes a write")              \
	X(H5_TOMBSTONE, "a table page records the loss of its chain until the list of cuts does")  \
	X(H6_REFILL, "the first seal after a loss is refused: its fill may be older")              \
	X(H7_MOVED, "the old chain of a moved table page is free when the directory is durable")   \
	X(H8_REVIEW, "damage is looked for again when a repair of history reaches its table page") \
	X(M1_CHAINS, "the space map marks new chains before a table page names them")              \
	X(M1_RECORDS, "the slots of replayed records are in use")                                  \
	X(M2_UNMERGED, "an unmerged store frees no slot of a version that loses")                  \
	X(M3_COMPACT, "... and leaves no version in a chain that no cut sees")                     \
	X(M4_LATE_CUT, "... and adds no cut below held versions")                                  \
	X(M5_COPIES, "the copies of all table pages are equal before unnamed slots are freed")     \
	X(M6_FILL, "a journal that continues has overwritten all blocks that may be torn")         \
	X(M7_VOID, "... and says which writes were torn")                                          \
	X(M8_TOMBSTONE, "the space map is invalid before a table page has a tombstone")            \
	X(J1_ECHO, "a lost journal block is rebuilt from its successor")                           \
	X(J2_STATE, "a shard's new state is repeated before it is acknowledged")                   \
	X(J3_BUCKETS, "a gap in the journal demotes the shards that had records in it")            \
	X(J4_END, "damage that covers the end of the journal demotes all shards")                  \
	X(J5_AHEAD, "a page that is ahead of the journal demotes all shards")                      \
	X(J6_SUPER, "a journal that is ahead of the superblock demotes all shards")                \
	X(J7_FOREIGN, "a journal block of another store counts as damage")                         \
	X(V1_TABLE, "a table page counts only with its stamp")                                     \
	X(V2_SHARD, "... and so does a shard page")                                                \
	X(V3_MAP, "... and a page of the space map")                                               \
	X(V4_SUM, "stamps count only if the superblock has their sum")                             \
	X(V5_LOOSE, "after a crash a table page may be newer than its stamp")                      \
	X(V6_SUMMARY, "a summary counts only if the superblock has the sum of its checksums")      \
	X(V7_DROPPED, "the table pages of a dropped shard lose their stamps")                      \
	X(V8_READ, "the superblocks of an opening, and of a new format, are read back")            \
	X(V9_OLDER, "a shard page that is older than a stale copy is stale too")                   \
	X(W1_SUM, "data of the tail counts only with the sum in its guard, not by its CRC")        \
	X(W2_REBUILT, "... or in the echo, if its journal block was rebuilt")                      \
	X(W3_ECHO_SUM, "the echo has these sums")                                                  \
	X(W4_UNREAD, "unreadable data of the tail becomes a placeholder")                          \
	X(W5_COMMITTED, "... and so does a torn write that a later commit point covers")           \
	X(W6_CUT, "... or that a later change of the cuts has waited for")                         \
	X(W7_VOID, "... also in the next recovery")                                                \
	X(W8_OWN_PAGE,                                                                             \
	  "parity does not turn a page of the store back into the slot's former data")             \
	X(W9_REREAD, "an opening fails if it cannot write a correction")                           \
	X(W10_READ_ONLY, "a read-only store applies corrections even if the CRC matches")          \
	X(W11_RIVAL, "a slot that verifies for two entries belongs to neither")                    \
	X(W12_FULL, "data whose correction full storage refuses counts as torn")                   \
	X(W13_REUSED, "a read counts only if its slot cannot have been reused meanwhile")          \
	X(TAG_DATA, "data is stored with a tag in each sector")                                    \
	X(TAG_FORMAT, "... and only in a store whose format says so")                              \
	X(TAG_OLD, "versions that an older format may have stored count without tags")             \
	X(TAG_NEEDED, "... and no others")                                                         \
	X(DIRECT_WRITE, "a table page is withdrawn from direct reads while a write changes it")    \
	X(DIRECT_CHANGE, "... and before any other change, or a delta")                            \
	X(DIRECT_EVICT, "... and before it loses its frame")                                       \
	X(DIRECT_DROP, "... and when its shard is dropped")

enum store_rule {
#define X(name, text) STORE_RULE_##name,
	STORE_RULES(X)
#undef X
		STORE_RULE_END
};

/* Only a name of the table compiles. */
#define STORE_RULE(name) (STORE_RULE_##name < STORE_RULE_END && GUARD_IS_ON(#name))

#endif
