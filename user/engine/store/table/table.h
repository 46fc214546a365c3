/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The block tables: for each block of a shard, in which slot its data is, with what version and
 * checksum. This header is all that the rest of the store knows of them. How they lie in memory is
 * known only to the files that include pages.h, each of which calls only those below it:
 *
 *   rebuild.c  the check of all entries when a store is opened
 *   disk.c     pages written by checkpoints; pages read when a store is opened
 *   extent.c   table extents: taken by shards that grow, given back by shards that are dropped
 *   keep_change.c changes of kept versions
 *   run.c      look-ups and writes of consecutive blocks
 *   table.c    entries: what a block is, and its changes
 *   cache.c    the pages that are in memory
 *   share.c    those that exports may use for direct reads
 *   copies.c   which copy of a page counts
 *   delta.c    changes of blocks whose pages are not
 *   keep.c     versions that lose, but that a cut sees
 *   region.c   what is known of each region of 64 blocks
 *
 * Tables that have outgrown zone T lie in the data zone: see map.h. For opening without reading
 * them see spacemap.h.
 *
 * A bounded number of pages is in memory (store_set_table_cache). Who needs an entry asks
 * table_find, and if it is not known waits by table_wait. Changes never wait.
 */
#ifndef XBD_STORE_TABLE_H
#define XBD_STORE_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "engine/store/table/entry.h"

struct run;
struct store;
struct store_op;
struct shard;

/* fail: what to call when a page cannot be read. */
int table_alloc(struct store *st, void (*fail)(struct store *st, int err, const char *what));
void table_free(struct store *st);
/* Once per kick, and when the store has failed: those go on for whom there was no memory. */
void table_kick(struct store *st);

/* --- blocks --- */

/* Has the shard a table for this block? Without one it was never written. */
bool table_exists(const struct store *st, const struct shard *sh, uint32_t block);
/* What is the block? All zeroes = never written. False = its page must be read for that. */
bool table_find(const struct store *st, const struct shard *sh, uint32_t block, struct entry *e);
/* The same where table_find says yes. */
struct entry table_get(const struct store *st, const struct shard *sh, uint32_t block);
/* table_find for the first blocks of a run. Returns for how many; 0 = a page must be read. */
uint32_t table_find_run(const struct store *st, const struct shard *sh, uint32_t block,
			uint32_t count, struct entry *restrict e);

/* Somebody who waits for a table page. */
struct table_wait {
	struct list_node node;
	void (*go)(struct store *st, struct table_wait *w);
};
/* The block is not known: w->go is called, never from inside, when its page is in memory, which may
 * be only as long as the call lasts; or when the store has failed. */
void table_wait(struct store *st, const struct shard *sh, uint32_t block, struct table_wait *w);
/* A client's read has to wait for a page. */
void table_note_miss(struct store *st);
/* Sets the members of `out` that begin with table_. */
void table_describe_cache(const struct store *st, struct store_info *out);
/* Is any page being read? */
bool table_is_reading(const struct store *st);
/* Begins to read the page, if there is memory for it. */
void table_read_ahead(struct store *st, const struct shard *sh, uint32_t block);

#define TABLE_ALWAYS 1u /* whatever version the block has */
#define TABLE_TRIM   2u /* what is given back is discarded */
#define TABLE_MARK   4u /* the block keeps its slot: table_mark */
/*
 * The blocks become `e`, a slot for one block only, if its version is higher than theirs. The table
 * must exist, and the change must be reserved. Slots that are not named any more are free.
 */
void table_change(struct store *st, struct shard *sh, uint32_t block, uint32_t count,
		  const struct entry *e, unsigned how);
/* table_change for each block that the operation has written to the slots of `run`. */
void table_write_run(struct store *st, struct shard *sh, const struct store_op *op,
		     const struct run *run, unsigned how);
/* The block, which is known, is damaged or is not; false = there was no memory to note that. */
bool table_mark(struct store *st, struct shard *sh, uint32_t block, bool bad);
/* The view of `cut` gets `e`, and loses all versions between the two. Reserved like a change. */
void table_keep(struct store *st, struct shard *sh, uint32_t block, uint64_t cut,
		const struct entry *e);
/* Removes the block's kept versions from `ver` on. */
void table_remove_kept(struct store *st, struct shard *sh, uint32_t block, uint64_t ver);
/* The kept version `e` is damaged; false = there was no memory to note that. */
bool table_mark_kept(struct store *st, struct shard *sh, uint32_t block, const struct entry *e);
/* The block is about to change: brings the end of its history list into the processor's cache. */
void table_prefetch_history(const struct store *st, const struct shard *sh, uint32_t block);
/* Once per kick. An idle store folds the deltas of shards with cuts, which counts what they keep.
 */
void table_fold_history(struct store *st);
/* May a block below the book have a higher version? */
bool table_holds_above(const struct store *st, const struct shard *sh, uint64_t ver);
/* Memory for all changes of an operation; 0 = not now, a checkpoint will free some. */
uint32_t table_reserve(struct store *st, const struct store_op *op);
void table_unreserve(struct store *st, uint32_t count);
/* Changes that took memory since the store was made. */
uint64_t table_count_changes(const struct store *st);
/* At most so many slots are free only after the next checkpoint. */
uint64_t table_count_held_back(const struct store *st);
/* Are there so many changes that it shall begin? */
bool table_wants_checkpoint(const struct store *st);
/* XBD_F_* of an entry. A trimmed block has TRIM and ZERO, a block never written ZERO. */
uint32_t table_flags(const struct entry *e);
/* What is known of the XBD_REGION_BLOCKS blocks of a region without looking at their entries. */
struct table_region {
	uint64_t highest; /* version, or above */
	uint8_t data;	  /* blocks with data, or more */
	bool bad;	  /* some are damaged */
};
/* The table must exist. `region` is counted from the start of the shard. */
struct table_region table_get_region(const struct store *st, const struct shard *sh,
				     uint32_t region);
/* Blocks with data, or more, in extent `index` of the shard, which must exist. */
uint32_t table_count_data(const struct store *st, const struct shard *sh, uint32_t index);
/* The same with the slots that deltas have replaced, which are not free yet. */
uint32_t table_count_named(const struct store *st, const struct shard *sh, uint32_t index);
/* False = no block of any shard is known as damaged. */
bool table_has_bad_regions(const struct store *st);
/* All its blocks have been looked at: no more is said of it than what they hold. */
void table_recount_region(struct store *st, const struct shard *sh, uint32_t region);

/* --- extents: the part of the tables for fmt_ext_blocks() blocks; they are numbered --- */

/* How many extents the shard lacks for these blocks. */
uint32_t table_count_missing(const struct store *st, const struct shard *sh, uint32_t block,
			     uint32_t count);
/* Does the extent lie outside zone T (map.h)? */
bool extent_is_mapped(const struct store *st, uint32_t ext);
/* Space that its pages take on the disk. */
uint64_t extent_count_bytes(const struct store *st, uint32_t ext);
/* Are `count` extents of zone T free? Finishes the work on dropped shards if that is needed for it.
 */
bool extents_are_free(struct store *st, uint32_t count);
/* Takes those from `first` on out of the free ones. False = some are in use. */
bool extents_reserve_last(struct store *st, uint32_t first);
/* An operation was refused because it needed `count` extents ... */
void extents_note_refusal(struct store *st, uint32_t count);
/* ... and that is still how things are. */
bool extents_are_short(const struct store *st);
/* Gives the store format 4 or 5. -EAGAIN until that is durable. */
int table_raise_format(struct store *st);
/* Makes sure that `count` extents can be taken, mapped ones where zone T has none. 0, -ENOMEM, or
 * -EAGAIN while the format is being changed for that. */
int extents_prepare(struct store *st, uint32_t count);
/* Takes a prepared one for blocks from `index` * fmt_ext_blocks() on. Returns its number. The
 * caller logs the EXTENT record. */
uint32_t extent_take(struct store *st, struct shard *sh, uint32_t index);
/* Its EXTENT record is durable. */
void extent_set_live(struct store *st, uint32_t ext);
bool extent_is_live(const struct store *st, uint32_t ext);
/* Takes all extents from the shard; their slots are freed by extents_sweep. */
void extents_drop(struct store *st, struct shard *sh);
/* Frees the slots that up to `pages` table pages of dropped shards name, as far as they are in
 * memory; begins to read others. */
void extents_sweep(struct store *st, uint32_t pages);
/* Is there more of that to do? */
bool extents_are_dropped(const struct store *st);
/* On thin storage (thin.h): are there free extents that cannot be used before the storage below has
 * space for them? */
bool extents_lack_space(const struct store *st);
/* ... and should one more be provisioned now? */
bool extents_want_space(const struct store *st);
/* Where the next one to provision lies on the disk, bytes; it is FMT_EXT_BYTES long. */
uint64_t extent_next_offset(const struct store *st);
void extent_set_provisioned(struct store *st);

/* --- data slots for the pages of mapped extents --- */

/* How many more the tables need before these blocks may change. */
uint64_t table_count_slots(const struct store *st, const struct shard *sh, uint32_t block,
			   uint32_t count);
/* Takes that many free ones. 0, -ENOSPC, -ENOMEM, or -EAGAIN until they are provisioned. */
int table_take_slots(struct store *st, uint64_t count);
/* Thin storage: should the last free slots be provisioned for that? */
bool table_wants_slots(const struct store *st);
void table_note_provisioned(struct store *st);
/* The operation has its extents and is logged (pin), or has ended. */
void table_pin(struct store *st, const struct shard *sh, const struct store_op *op, bool pin);
/* About how many the tables free with this checkpoint and the next one. */
uint64_t table_count_gain(const struct store *st);
/* Should a checkpoint begin for that? It does when the store has been idle for some kicks. */
bool table_wants_space_back(const struct store *st);
bool table_wants_kicks(const struct store *st);
void table_count_kick(struct store *st);
/* The last checkpoint has ended. */
void table_end_close(struct store *st);

/* --- checkpoints --- */

struct table_cursor {
	uint32_t ext, page;
};

/* All pages changed since the last call are written by this checkpoint, in both copies. Returns how
 * many there are. */
uint64_t table_start_checkpoint(struct store *st);
/*
 * Brings the next of these pages into memory, a batch from *end on, and moves *end behind them.
 * False = w->go will be called, to ask again with the same *end.
 */
bool table_gather_batch(struct store *st, struct table_cursor *end, struct table_wait *w);
bool table_is_end(const struct store *st, const struct table_cursor *c);
/* Moves on to the next of these pages in front of `end`. False = there is none. */
bool table_find_changed(const struct store *st, struct table_cursor *c,
			const struct table_cursor *end);
/* The shard gets its first cut: its pages in the batch are written as they are now. */
void table_freeze_batch(struct store *st, const struct shard *sh);
/* Decides where the mapped pages of the batch go. False = there is no space for them. */
bool table_settle_batch(struct store *st, const struct table_cursor *first,
			const struct table_cursor *end);
/* After the last batch is settled: takes slots for a new page directory, if one is needed, and
 * names it in st->super. False = there is no space for it. */
bool table_start_directory(struct store *st);
/* Copies its next page into `buf`. False = that was all. */
bool table_copy_directory(struct store *st, uint8_t *buf, uint64_t *offset);
/* The next checkpoint writes the directory even if it is unchanged. */
void table_refresh_directory(struct store *st);
/*
 * Copies the next of these pages, at most CHECKPOINT_PAGES neighbours in front of `end`, into
 * `buf`, ready to be written at *offset. `copy`: 0, then 1 with the cursor as it was. Returns how
 * many, 0 = that was all.
 */
uint32_t table_copy_changed(struct store *st, uint32_t copy, struct table_cursor *c,
			    const struct table_cursor *end, uint8_t *buf, uint64_t *offset);
/* Both copies are written. */
void table_end_batch(struct store *st);
/* The superblock is durable: frees the slots that the tables no longer need. */
void table_end_checkpoint(struct store *st);

/* Has this checkpoint given new slots to a page that had some (map.h, rule 4)? */
bool table_has_moved_pages(const struct store *st);
/* Between checkpoints: has the next one move mapped pages whose copies are close. */
void table_plan_spread(struct store *st);

/* --- opening a store --- */

/* The shard pages are loaded: numbers their mapped extents, and reads the page directory. */
void table_load_directory(struct store *st, void (*next)(struct store *st, int err));
/* Replays the EXTENT record of a mapped extent. False = no memory. */
bool extent_replay_mapped(struct store *st, struct shard *sh, uint32_t index);
/* Extent number `index` of the shard, from the first and the second copy of its pages. */
void table_load_extent(struct store *st, struct shard *sh, uint32_t index, const uint8_t *first,
		       const uint8_t *second);
/* Are changes of the block by the journal block `lsn` missing in the table? Not if another shard
 * has taken the extent since: a DROP of this one follows then. */
bool table_lacks(const struct store *st, const struct shard *sh, uint32_t block, uint64_t lsn);
/* Makes `ext` the shard's extent number `index`, all empty. */
void extent_assign(struct store *st, uint32_t ext, struct shard *sh, uint32_t index);
/* The shard has no extent `index` any more. It is free, unless another shard has taken it. */
void extent_forget(struct store *st, struct shard *sh, uint32_t index);
/* Assigns the extents that the shards name, without reading them. Returns how many; UINT32_MAX =
 * two shards name the same. */
uint32_t extents_assign_all(struct store *st);
/* Everything is loaded: finds the free extents. True = pages must be written. */
bool extents_find_free(struct store *st);
/* The store is about to be open: memory that only opening needs is given back. */
void table_end_open(struct store *st);

#endif
