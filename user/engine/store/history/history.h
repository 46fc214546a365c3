/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * History: the versions that cuts see after they were overwritten (history_format.h).
 *
 *   cut_change.c, view.c   the operations CUT and KEEP; READ and LIST of a cut
 *   history/recount.c      after a crash: claims the slots of changed table pages and of chains
 *   history/walk.c         visits all history of a shard: after a drop, and to check the store
 *   history/reclaim.c      frees the slots that nothing names
 *   history/merge.c        a checkpoint moves the lists of its table pages to their chains
 *   history/cut_list.c     the cuts on the disk
 *   history/lookup.c       all that is kept of some blocks
 *   history/loss.c         a chain that cannot be read
 *   table/keep.c           a version that loses goes to the list of its table page's frame
 *   table/kept.c           what a log of items amounts to
 *   ondisk/chain.c         reads and writes chains
 *   state/cuts.c           the cuts in memory
 *   state/items.c          lists, and tasks
 *
 * The log of a table page is its chain, then the list of its frame, then what its deltas will add
 * when they are folded. So deltas of a shard with cuts stay in order, and none replaces another
 * that a cut may see.
 *
 * Memory, none of it before the first cut: 24 MiB for the lists (beyond that, changes are deltas
 * until the next checkpoint), 8 MiB of cached pages, 16 MiB for chains that are being read or
 * compacted, 4 MiB for slots that wait to be freed, and 30 bytes for each cut (80 while the list of
 * cuts is written). A single chain that is larger than its share is handled alone. A store whose
 * tables fit into the cache gets deltas, too, like any store of format 4 or 5.
 */
#ifndef XBD_STORE_HISTORY_H
#define XBD_STORE_HISTORY_H

#include "engine/store/journal/txn.h"
#include "engine/store/state/cuts.h"
#include "engine/store/table/survey.h"

#define HISTORY_LIST_BYTES (24u << 20)
#define HISTORY_LOAD_PAGES 512u /* of chains in memory: for lookups, and again for a checkpoint */

/* Growing arrays. After a failed allocation `failed` is set, and something is missing. */
struct items {
	union fmt_item *at;
	uint32_t count, max;
	bool failed;
};

struct slot_vec {
	uint64_t *at;
	uint64_t count, max;
	bool failed;
};

/* What a frame has kept since its page was last written. */
struct frame_history {
	struct items items;
	bool untidy; /* appending these would leave items that no cut sees */
};

struct chain_read {
	struct fmt_link link; /* the next page; at the end none, or a tombstone */
	bool head_only;
	bool both;		/* verifies both copies on the disk */
	uint32_t first, count;	/* takes the items of these table entries; count 0 = all */
	struct items items;	/* out: the oldest first. The caller frees both */
	struct slot_vec slots;	/* out: of the pages, the newest first */
	bool one_copy;		/* out: some page has only one good copy */
	bool close;		/* out: the copies of some page are not apart */
	int err;		/* out: -XBD_ECORRUPT = some page has no good copy */
	struct table_wait done; /* runs as a task */
	/* private */
	struct disk_op io;
	struct fmt_chain *buf;
	struct fmt_link older;
	uint32_t copy, good;
	bool unreadable, probed;
};

struct chain_io {
	struct disk_op op;
	struct chain_write *write;
};

struct chain_write {
	struct fmt_link link; /* what the new pages follow; out: the new chain */
	const union fmt_item *item;
	uint32_t count;
	struct slot_vec *slots; /* out, unless NULL: of the new pages */
	int err;		/* out */
	struct table_wait done; /* runs as a task */
	/* private */
	struct table_wait retry;
	struct chain_io io[2];
	struct fmt_chain *buf;
	uint64_t slot[2];
	uint32_t busy;
};

/* What a log of items amounts to. */
struct kept_set {
	struct items kept; /* by entry, then version; a cut sees each */
	struct items gone; /* the items with data that are not among them */
	bool differs;	   /* from the log, in more than the order */
};

struct lookup {
	struct shard *sh;
	uint32_t block, count; /* in one table page */
	uint64_t cut;	       /* not 0: no history is needed if no live version is above it */
	bool verify;	       /* both copies of the chain */
	bool recounts;	       /* cuts_recount for what the page has kept so far */
	/* Runs as a task. `live` is the table page, valid during the call; NULL = see `err`. */
	void (*done)(struct store *st, struct lookup *l, const struct fmt_table *live);
	struct kept_set set;	     /* out: valid during `done`, */
	struct slot_vec chain_slots; /* ... as are these */
	bool close, tombstone;	     /* out: as found in the chain */
	int err;		     /* out: -ENODATA if the shard was dropped, -XBD_EFAILED */
	/* private */
	struct chain_read read;
	struct fmt_link root;
	struct table_wait task, page;
	uint64_t gen;
	uint32_t share; /* of HISTORY_LOAD_PAGES */
	bool loaded;
};

#define WALK_LOOKUPS 16u
#define WALK_DELAY   16u

struct history_walk {
	struct lookup lookups[WALK_LOOKUPS];
	uint32_t busy;	  /* bit per lookup */
	struct shard *sh; /* NULL = none is under way */
	uint64_t gen;
	uint32_t turn;	  /* shards take turns */
	uint32_t page;	  /* the next one */
	uint32_t delay;	  /* kicks until a walk may begin: more drops may follow */
	uint32_t budget;  /* until the next kick */
	uint64_t garbage; /* slots that the next checkpoint frees */
	bool emptied;	  /* ... and it ends the history of a shard */
	bool postponed;	  /* the walk of some shard is */
	void (*recovered)(struct store *st, int err);
};

/* The history of a checkpoint's batch. */
struct history_merge {
	struct table_cursor next, end;
	uint32_t jobs, pages;
	bool last, written;
	int err;
	struct table_wait task;
	void (*done)(struct store *st, int err);
};

struct cut_list {
	struct chain_read read;
	struct chain_write write;
	struct items items;
	struct slot_vec slots, old_slots; /* old: free when the checkpoint has ended */
	bool outdated;
	void (*done)(struct store *st, int err);
};

struct reclaim {
	enum { RECLAIM_MARK, RECLAIM_VISIT, RECLAIM_FREE } phase;
	uint64_t word; /* of the slots' bitmap: the next to be marked or freed */
	struct lookup lookup;
	struct survey survey;
	struct table_cursor next; /* zero while no pass runs */
	uint32_t budget;	  /* pages until the next kick */
	bool busy;
	bool surveyed;	      /* the extent of `next` */
	uint64_t checkpoints; /* the pass ends when so many have; 0 = not known yet */
};

struct recount {
	struct table_cursor changed; /* the next changed table page */
	uint64_t chain;		     /* the next one of the claims */
	uint64_t visited;
	uint32_t jobs, pages;
	bool owns_garbage; /* chains still own the slots of versions that no cut sees */
};

/* Each start and end of a checkpoint moves on by one. */
enum loss_state { LOSS_NONE, LOSS_FOUND, LOSS_RECORDING, LOSS_RECORDED, LOSS_CLEANING };

struct history {
	uint32_t shards, cuts; /* that have struct cuts; in all of them */
	uint32_t page_items;   /* FMT_CHAIN_ITEMS, but in tests */
	bool cuts_changed, walk_wanted;
	bool no_memory; /* something that had to be kept was not: the store fails */
	bool leaked;	/* slots are in use that nothing names: see reclaim.c */
	bool running;	/* tasks */
	uint64_t list_bytes;
	uint64_t close_slots; /* of the smallest chain with close copies, or fewer; 0 = none */
	enum loss_state loss;
	uint64_t loss_lsn; /* no later record seals a cut that the loss has hit */
	bool unfolded;	   /* deltas were added since table_fold_history began its pass */
	bool folding;
	struct table_cursor fold;
	uint32_t idle_kicks;
	/* Slots that checkpoints may need: for operations in flight, for those that have ended, for
	 * those that the running checkpoint covers, and for its compactions. */
	uint64_t owed_open, owed, owed_running, owed_jobs;
	uint64_t owed_items; /* these add to `owed` */

	struct list work;	 /* see work_alloc */
	struct list ready;	 /* tasks */
	struct list blocked;	 /* ... lookups that wait for memory, or for a checkpoint */
	struct list starved;	 /* ... writes that wait for slots */
	struct op_queue seals;	 /* wait for a checkpoint */
	struct op_queue waiting; /* READs and LISTs */
	uint32_t views, lookups, lookup_pages;

	struct fmt_chain *cache;
	uint64_t *cached;	 /* first slot of each page there */
	uint32_t refusals;	 /* opening: writes that thin storage had no space for */
	uint64_t probe_cursor;	 /* ... and the search from the end */
	uint64_t far_cursor;	 /* for second copies */
	struct slot_vec retired; /* free when the checkpoint's batch is durable */
	struct slot_vec torn;	 /* opening: disk offsets of table pages to erase */
	struct fmt_table *live;	 /* for lookup.done */
	struct chain_read sweep; /* a chain of a dropped shard */
	bool sweeping;
	struct history_walk walk;
	struct reclaim reclaim;
	struct recount recount;
	struct history_merge merge;
	struct cut_list list;
};

static inline bool loss_is_unrecorded(const struct history *h)
{
	return h->loss == LOSS_FOUND || h->loss == LOSS_RECORDING;
}

static inline bool kept_has_data(const struct fmt_kept *k)
{
	return (k->kind == KEPT_ADD || k->kind == KEPT_PUT) && slot_is_real(k->slot);
}

/* --- state/items.c --- */
void items_add(struct items *l, const union fmt_item *item, uint32_t count);
void items_add_kept(struct items *l, const struct fmt_kept *k);
void items_free(struct items *l);
void slot_vec_add(struct slot_vec *v, uint64_t slot);
void slot_vec_free(struct slot_vec *v);
/* Zeroed memory for work in progress: store_free gives it back, after `release`, if that has not
 * ended. NULL = no memory. */
void *work_alloc(struct store *st, size_t bytes, void (*release)(void *work));
/* Calls its `release`. */
void work_free(void *work);
void work_free_all(struct store *st);
/* Tasks run one after the other, never inside each other, when an event calls history_run. */
void history_post(struct store *st, struct table_wait *task);
void history_post_all(struct store *st, struct list *tasks);
void history_run(struct store *st);

/* --- ondisk/chain.c --- */
void chain_read(struct store *st, struct chain_read *r);
void chain_read_free(struct chain_read *r);
void chain_write(struct store *st, struct chain_write *w);
/* Slots of a chain with so many items. */
uint64_t chain_count_slots(const struct store *st, uint64_t items);
/* Slots that the history of operations may need: of those that have ended since the last checkpoint
 * began, and of all that no checkpoint covers yet. */
uint64_t history_count_owed_next(const struct store *st);
uint64_t history_count_owed(const struct store *st);
/* Frees the slots and empties the list. */
void chain_give_slots(struct store *st, struct slot_vec *v);
/* A chain of so many slots has close copies: see history_plan_spread. */
void chain_note_close(struct store *st, uint64_t slots);
void chain_free_cache(struct store *st);

/* --- table/kept.c --- */
/* `live`: the table page that the log belongs to. False = no memory. */
bool kept_resolve(const struct store *st, const struct cuts *c, const struct items *log,
		  const struct fmt_table *live, struct kept_set *out);
void kept_free(struct kept_set *set);
/* The version after item `i` of the set: a kept one, or the live one. */
uint64_t kept_next_version(const struct kept_set *set, uint32_t i, const struct fmt_table *live);
/* The highest kept version of the entry that is not above `ver`; NULL = there is none. */
const struct fmt_kept *kept_find(const struct kept_set *set, uint32_t entry, uint64_t ver);

/* --- history/loss.c --- */
/* The chain of this table page, which is `live`, is not read any more. */
void loss_note_chain(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *live);
/* The cuts below `ver` have lost a part of their views. */
void loss_note_cuts(struct store *st, struct cuts *c, uint64_t ver);
/* What the next chain of the page follows in place of a lost one: a tombstone, or nothing. */
struct fmt_link loss_replace_chain(struct store *st, uint32_t ext, uint32_t page);
void loss_start_checkpoint(struct store *st);
void loss_end_checkpoint(struct store *st);

/* --- history/reclaim.c --- */
void reclaim_kick(struct store *st);
bool reclaim_is_pending(const struct store *st);

/* --- history/lookup.c --- */
void lookup_start(struct store *st, struct lookup *l);
/* For one that will not end. */
void lookup_free(struct lookup *l);
/* The next checkpoint compacts the chain of the block's table page. */
void lookup_want_compaction(struct store *st, const struct shard *sh, uint32_t block);
/* The chain of the lookup's table page is given up. Only during `done`. */
void lookup_lose_chain(struct store *st, const struct lookup *l);
/* The first table page from *page on that may have history of versions above `ver`. */
bool lookup_find_page(const struct store *st, const struct shard *sh, uint64_t ver, uint32_t *page);
/* Sets up `l` for all blocks of a table page. */
void lookup_init_page(const struct store *st, struct lookup *l, struct shard *sh, uint32_t page);

/* --- history/cut_list.c --- */
/* The shard pages are loaded. */
void cut_list_load(struct store *st, void (*done)(struct store *st, int err));
void cut_list_save(struct store *st, void (*done)(struct store *st, int err));

/* --- history/merge.c --- */
void history_init(struct store *st);
void history_free(struct store *st);
void history_start_checkpoint(struct store *st);
/* Writes the chains of the batch, and after the `last` one the cuts. `done` runs as a task. */
void history_merge(struct store *st, const struct table_cursor *first,
		   const struct table_cursor *end, bool last,
		   void (*done)(struct store *st, int err));
void history_end_checkpoint(struct store *st);
/* Slots that the history of this operation may need. */
uint32_t history_count_slots(const struct store *st, const struct shard *sh,
			     const struct store_op *op);
/* The same of the next list of cuts. */
static inline uint64_t history_count_list(const struct history *h)
{
	return h->shards ? 2 * ((h->shards + h->cuts) / h->page_items + 1ull) : 0;
}
bool history_wants_checkpoint(const struct store *st);

/* --- history/recount.c --- */
/* Completes deferred claims (space/claims.h), and counts what cuts keep. `owns_garbage`: no earlier
 * recovery was interrupted (history_format.h, invariant 22). */
void history_recount(struct store *st, bool owns_garbage, void (*done)(struct store *st, int err));

/* --- history/walk.c --- */
/* Notes the damage that the lookup of a table page has found, and whether its chain needs
 * compaction. */
void history_review_page(struct store *st, const struct lookup *l, const struct fmt_table *live);
/* The tables have claimed their slots: claims those of history, and counts what cuts keep. */
void history_recover(struct store *st, void (*done)(struct store *st, int err));
/* Has a walk find the chains with close copies, if there is room to move one. */
void history_plan_spread(struct store *st);
void history_walk_kick(struct store *st);
bool history_is_walking(const struct store *st);

/* --- cut_change.c: as in write.c --- */
bool cut_start(struct store *st, struct store_op *op);
/* All earlier changes of the shard have ended. */
bool cut_log(struct store *st, struct txn *t);
/* Finds the cuts whose view a KEEP or REPAIR changes; its block has version `live`. False = `t` has
 * ended, or will be startable again when they are known. */
bool cut_find_changed(struct store *st, struct txn *t, uint64_t live);
/* Logs that these are not whole any more. */
void cut_log_unseal(struct store *st, const struct txn *t);

/* --- view.c --- */
void view_op_submit(struct store *st, struct store_op *op);
void view_kick(struct store *st);

#endif
