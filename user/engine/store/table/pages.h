/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How the block tables lie in memory. Only for the files named in table.h and for tests; all others
 * use table.h.
 *
 * Some table pages are in memory, each in a frame of the cache. A change of a block whose page is
 * not there is kept as a delta until the page is read: by somebody who needs it, or by the next
 * checkpoint.
 *
 * Rules
 *  1. The state of a block is found in its page's deltas, from the newest one back to a final one;
 *     the highest version counts. Without a final one the page counts, too.
 *  2. A slot is free only if no entry, no delta and no entry that a delta replaces names it. What a
 *     delta replaces is known, and free, when the delta is folded into its page.
 *  3. A frame is given to another page only if the disk has its contents: it is not changed, not
 *     busy (being written by the checkpoint) and not being read. Deltas stay.
 *  4. At most `changed_max` frames are changed between two checkpoints, and a checkpoint takes
 *     `batch_max` more at a time. So there is always a frame for a page that somebody waits for.
 *  5. An operation reserves its deltas before it starts: what is durable can always be applied.
 *  6. While a store is being opened, slots are counted as claims.h says. Where they are not, and in
 *     a store that is only looked at, none is freed: which ones are free is found out from the
 *     tables as they are after the journal was replayed.
 */
#ifndef XBD_STORE_TABLE_PAGES_H
#define XBD_STORE_TABLE_PAGES_H

#include "base/bitmap.h"
#include "engine/store/internal.h"
#include "engine/store/shared.h"
#include "engine/store/table/map.h"

#define PAGE_BITS (FMT_EXT_PAGES / 64)
/* An opening reads so many pages quickly. More need a summary and a space map, even if cached. */
#define QUICK_PAGES 65536u

struct extent {
	uint32_t shard; /* index of the shard + 1, 0 = free */
	uint32_t index; /* number of the extent in the shard */
	uint32_t next;	/* in a list of extents: number + 1 */
	uint32_t id;	/* number of the shard, and its gen, as in the headers of the pages; */
	uint64_t gen;	/* ... still known while a dropped shard's slots are freed */
	uint32_t saved; /* closing: number + 1 of the extent that the next opening numbers so */
	uint16_t swept; /* of a dropped shard: pages whose slots are freed */
	bool live;	/* its EXTENT record is durable */
	bool unsaved;	/* its regions have changed since the space map has saved them */
	bool estimated; /* its regions count too many slots, until a survey */
	bool rewritten; /* since its survey began */
	bool abandoned; /* dropped by an unmerged store: history/reclaim.c frees its slots */
	uint8_t unread; /* opening: bit per enum spacemap_kind that the space map lacks */
	uint64_t dirty[PAGE_BITS], checkpoint[PAGE_BITS]; /* bit per page: changed; to be written by
							   * this one */
	uint64_t second_first[PAGE_BITS]; /* bit per page: its second copy is written first */
	uint64_t uneven[PAGE_BITS];	  /* bit per page: only the copy written last counts */
	uint64_t empty[PAGE_BITS];   /* bit per page: nothing was written there; it is not read */
	uint64_t lost[PAGE_BITS];    /* bit per page: opening found no valid copy; it is not read */
	uint64_t packed[PAGE_BITS];  /* bit per page: it is made from its runs (map.h) */
	uint64_t compact[PAGE_BITS]; /* bit per page: the next checkpoint compacts its chain */
	uint64_t owing[PAGE_BITS];   /* bit per page: history.owed has slots for its chain */
	uint64_t severed[PAGE_BITS]; /* bit per page: its chain is lost, and not replaced yet */
	bool had_cuts;		     /* of a dropped shard: its pages may name chains */
	uint64_t bad[8];	     /* bit per region: holds or held a bad block */
};

/* Blocks of a table page became an entry: delta_entry(). */
struct delta {
	uint32_t next; /* older one of the page: number + 1 */
	uint8_t first, count;
	bool final : 1;	    /* whatever the page says */
	bool trim : 1;	    /* the slots that they had are discarded */
	bool marked : 1;    /* the slot is the page's own: only what is said of it changed */
	bool always : 1;    /* it may lower the version */
	bool ordered : 1;   /* of a shard with history: so are all newer ones of the page */
	bool uncounted : 1; /* by its region, because an older delta of the block is */
	uint8_t kept : 2;   /* count 0: it is an item for the history, of this enum fmt_kept_kind */
	uint8_t high;	    /* of the slot, as in a table page */
	struct fmt_entry packed;
};

static inline struct entry delta_entry(const struct delta *d)
{
	return entry_unpack(&d->packed, d->high);
}

static inline void delta_set_entry(struct delta *d, const struct entry *e)
{
	d->high = entry_pack(e, &d->packed);
}

/* So many deltas begin a checkpoint; there is space for half as many more: 48 to 160 MiB. DUE_MAX
 * changes begin one too, since after a crash each of them may need a delta. */
#define DUE_MIN	     1398101u
#define DUE_MAX	     4660337u
#define DUE_PER_PAGE 4u

/* Deltas of all pages. */
struct deltas {
	struct delta *all;
	uint32_t free, used, max; /* list of free ones: number + 1; `all` used ever; its size */
	uint32_t busy, reserved;
	uint64_t ever;	 /* put so far */
	uint64_t blocks; /* of busy ones: each may hold back a slot */
	uint32_t due;	 /* so many want a checkpoint */
	bool no_memory;
};

#define NO_EXTENT UINT32_MAX

/* A place in memory for a table page. */
struct frame {
	struct disk_op io;	       /* first: its done finds the frame */
	struct list waiting;	       /* struct table_wait. Only while the page is being read */
	struct list_node busy;	       /* tables.busy */
	struct frame_history *history; /* NULL = nothing is kept that its chain lacks */
	uint32_t ext;		       /* NO_EXTENT = free */
	uint32_t deltas; /* newest one: number + 1; of a released frame: the next one */
	uint8_t page;
	uint8_t copy; /* the one that is being read: the scrub may change which one is next */
	bool reading;
	bool again;	  /* the other copy is being read */
	bool waking;	  /* those that wait for it are being called */
	bool used;	  /* since the search for a frame came by */
	bool counted;	  /* in tables.changed, until the checkpoint has written it */
	bool changed;	  /* since the copy written last */
	bool copied;	  /* not changed since the copy written first */
	bool frozen : 1;  /* until the checkpoint has written it; its header has its LSN */
	bool written : 1; /* the checkpoint has taken its last copy; it is still busy */
	bool merging : 1; /* the checkpoint replaces its chain */
	bool offered : 1; /* to the exports of this host */
};

struct tables {
	struct extent *extents;
	struct frame *frames;
	struct fmt_table *pages; /* one for each frame */
	void *pages_memory;	 /* NULL = they are shared */
	struct shared_tables shared;
	uint32_t *where; /* by table page: FRAME_BIT | number of its frame, or its newest delta */
	uint32_t *ahead; /* opening: by table page, how far its LSN is beyond the checkpoint's */
	struct deltas deltas;
	uint32_t frames_max, frames_used, hand;
	uint32_t released; /* list of frames that have no page any more: number + 1 */
	bool all_fit;	   /* the disk has few pages, and there is a frame for each */
	uint64_t changes;  /* of entries, since the last checkpoint began */
	uint64_t misses;   /* of the reads since counters.reads was ... */
	uint64_t misses_from;
	uint32_t changed, changed_max;
	uint32_t batch, batch_max; /* frames that the checkpoint has taken besides changed ones */
	uint32_t reading;	   /* frames whose pages are being read */
	uint32_t reads;		   /* ... of busy ones */
	struct list busy;	   /* frames of the checkpoint's batch */
	struct table_wait *gather; /* the checkpoint, while it waits for frames or reads */
	struct list starved;	   /* struct table_wait: there was no frame */
	void (*fail)(struct store *st, int err, const char *what);

	uint64_t *region_highest; /* at least that of any block */
	uint8_t *region_data;	  /* slots named for its blocks */
	uint32_t count;		/* extents that there is memory for: of zone T, then mapped ones */
	uint32_t end;		/* extents from here on were never used */
	uint32_t free, nfree;	/* lists of extents: number + 1 of the first */
	uint32_t dropped;	/* ... of dropped shards, not swept yet */
	uint32_t unprovisioned; /* ... free, perhaps without space on thin storage */
	uint32_t refused;	/* an operation was refused that needed so many */
	uint32_t bad_regions;
	struct table_map map;
};

#define FRAME_BIT 0x80000000u

/* --- table.c --- */
/* Memory for `count` unused mapped extents. 0 or -ENOMEM. */
int table_grow(struct store *st, uint32_t count);
/* From now on not all pages fit into the cache. 0 or -ENOMEM. */
int table_limit_cache(struct store *st);

/* The page, without deltas, if `count` of its entries may be changed in memory; NULL = a delta has
 * to do. */
struct fmt_table *table_begin_change(struct store *st, uint32_t ext, uint32_t page, uint32_t count);
/* Is there memory for a delta that no operation has reserved? */
bool table_has_room_for_mark(const struct store *st);

/* --- keep.c --- */
/* Where the history of a page goes: to the list of its frame, or only to `log`. */
struct keeper {
	struct cuts *cuts; /* NULL = nothing is kept */
	uint32_t ext, page;
	struct items *log;
	struct frame *frame;
};
/* NULL = the extent's shard has no history, or was dropped. */
static inline struct cuts *keep_cuts(const struct store *st, uint32_t ext)
{
	uint32_t shard = st->history.shards ? st->tables->extents[ext].shard : 0;

	return shard ? shard_at(st, shard - 1)->cuts : NULL;
}
/* What a REPAIR to `ver` removes: all kept versions from `ver` on. */
static inline struct fmt_kept keep_removal_from(uint64_t ver)
{
	return (struct fmt_kept){.ver = ver - (ver != 0), .cut = UINT64_MAX, .kind = KEPT_REMOVE};
}
/* Entry `i` has version `winner` instead; `late`: it had that before. True = the loser is kept,
 * with its slot. to->cuts is not NULL. */
bool keep_loser(struct store *st, const struct keeper *to, uint32_t i, const struct entry *loser,
		uint64_t winner, bool late);
void keep_item(struct store *st, const struct keeper *to, const struct fmt_kept *k);
/* `count` entries of the page change: the next checkpoint may need slots for their history. */
void keep_note_change(struct store *st, uint32_t ext, uint32_t page, uint32_t count);
/* cuts_count for an item of this page. */
void keep_count(struct store *st, const struct keeper *to, const struct fmt_kept *k, bool add);
void keep_free_list(struct store *st, struct frame *f);
/* Of a dropped shard: these free the slots, too. One chain at a time: history.sweeping. */
void keep_drop_list(struct store *st, struct frame *f);
void keep_drop_chain(struct store *st, const struct fmt_link *chain);

/* --- extent.c --- */
/* The number of an unused mapped extent; table_grow has made sure that there is one. */
uint32_t extent_take_number(struct store *st);

/* --- load.c --- */
/* Reads one copy of the extent's pages. Those that cannot be read are zeroes. A mapped extent
 * must have a placed page; the others are skipped. */
void load_copy(struct store *st, uint32_t ext, uint32_t copy, uint8_t *buf,
	       void (*next)(struct store *st));

/* --- region.c: what is known of regions, and slots named in them; `in` = block in `ext` ---
 */
void region_name_slot(struct store *st, uint32_t ext, uint32_t in, uint64_t slot);
/* In an open store, blocks of the region got version `ver`; `added` of them had no slot before. */
void region_note_write(struct store *st, uint32_t ext, uint32_t in, uint32_t added, uint64_t ver);
/* An entry or delta names it no more; `keep`: another one still does. */
void region_forget_slot(struct store *st, uint32_t ext, uint32_t in, uint64_t slot, bool keep,
			bool trim);
/* Deferred claims: the page, which is known or in memory, is `live` with its deltas. */
void region_claim_changes(struct store *st, uint32_t ext, uint32_t page,
			  const struct fmt_table *live);
void region_set_bad(struct store *st, uint32_t ext, uint32_t region, bool bad);
/* Adds up what the page says. Begins with region_clear for the extent. */
void region_clear(struct store *st, uint32_t ext);
void region_add_page(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t);

/* --- delta.c: deltas of a page, a list that begins at *head --- */
int delta_alloc(struct store *st, uint32_t count, uint32_t due);
/* Blocks from `first` on of page `page` became something else. */
void delta_put(struct store *st, uint32_t *head, uint32_t ext, uint32_t page,
	       const struct delta *d);
/* Looks for entry `i` of the page. *any: `e` is from a delta. True = it is final. */
bool delta_find(const struct store *st, uint32_t head, uint32_t i, struct entry *e, bool *any);
/* Is it time to read the page? */
bool delta_are_many(const struct store *st, uint32_t head);
/* Changes the page of the frame as its deltas say, which are gone then. */
void delta_fold(struct store *st, struct frame *f, struct fmt_table *t);
/* The same on a copy: nothing else changes. `to`, unless NULL, has a log for what would be kept. */
void delta_show(struct store *st, uint32_t *head, struct fmt_table *copy, const struct keeper *to);
/* An item for the history waits in line with the changes of the page. */
void delta_put_item(struct store *st, uint32_t *head, const struct fmt_kept *k);
void delta_free_all(struct store *st, uint32_t *head);

/* --- cache.c --- */
int cache_alloc(struct store *st);
/* Rule 4: sets the limits for a cache that does not hold all pages. */
void cache_set_limits(struct store *st);
void cache_free_memory(struct store *st);

static inline uint32_t *cache_where(const struct store *st, uint32_t ext, uint32_t page)
{
	XBD_ASSERT(ext < st->tables->count && page < FMT_EXT_PAGES);
	return &st->tables->where[(uint64_t)ext * FMT_EXT_PAGES + page];
}

/* The frame of the page, which may be just being read; NULL = it has none. */
static inline struct frame *cache_find(const struct store *st, uint32_t ext, uint32_t page)
{
	uint32_t at = *cache_where(st, ext, page);

	return at & FRAME_BIT ? &st->tables->frames[at & ~FRAME_BIT] : NULL;
}

static inline struct fmt_table *cache_page(const struct store *st, const struct frame *f)
{
	return &st->tables->pages[f - st->tables->frames];
}

/* Where the page's list of deltas begins. */
static inline uint32_t *cache_deltas(const struct store *st, uint32_t ext, uint32_t page)
{
	struct frame *f = cache_find(st, ext, page);

	return f ? &f->deltas : cache_where(st, ext, page);
}

/* A frame for a page that has none, without contents yet; NULL = none can be had now. */
struct frame *cache_add(struct store *st, uint32_t ext, uint32_t page);
/* The same for a page whose contents are known without the disk. */
struct frame *cache_add_known(struct store *st, uint32_t ext, uint32_t page);
/* The page's frame if it may be changed there; NULL = a delta has to do. */
struct frame *cache_change(struct store *st, uint32_t ext, uint32_t page);
/* Reads a page that has no frame. NULL = no frame can be had now. */
struct frame *cache_read(struct store *st, uint32_t ext, uint32_t page);
/* Frame and deltas of the page are gone. */
void cache_forget(struct store *st, uint32_t ext, uint32_t page);
/* w->go is called when the page is in memory, or when the store has failed. */
void cache_wait(struct store *st, uint32_t ext, uint32_t page, struct table_wait *w);
/* The frame belongs to the checkpoint's batch. */
void cache_set_busy(struct store *st, struct frame *f);
/* Folds the deltas of a busy frame. Until the end of the batch all changes are deltas. */
void cache_freeze(struct store *st, struct frame *f);
void cache_end_batch(struct store *st);
/* Contents of a page without the disk: empty, lost or packed ones. */
static inline bool page_is_known(const struct extent *x, uint32_t page)
{
	return bitmap_test(x->empty, page) || bitmap_test(x->lost, page) ||
	       bitmap_test(x->packed, page);
}
void page_make(const struct store *st, const struct extent *x, uint32_t page, struct fmt_table *t);

/* --- share.c --- */
/* False: the pages are not shared. */
bool share_alloc(struct store *st);
/* The frame has no deltas. `page` counts from the start of the shard. */
void share_offer(const struct store *st, struct frame *f, uint32_t shard, uint32_t page);
void share_withdraw_extent(const struct store *st, uint32_t ext);

static inline void share_turn(const struct store *st, struct frame *f)
{
	uint64_t *turn = &st->tables->shared.frame[f - st->tables->frames].turn;

	f->offered = !f->offered;
	__atomic_store_n(turn, *turn + 1, __ATOMIC_RELEASE);
	__atomic_thread_fence(__ATOMIC_RELEASE);
}

/* Before a page changes, gets a delta or loses its frame. f may be NULL. Was it offered? */
static inline bool share_withdraw(const struct store *st, struct frame *f)
{
	if (!f || !f->offered)
		return false;
	share_turn(st, f);
	return true;
}

/* The page that was just withdrawn has changed in its frame. */
static inline void share_renew(const struct store *st, struct frame *f)
{
	XBD_ASSERT(!f->offered && !f->deltas);
	share_turn(st, f);
}

/* --- copies.c --- */
/* This copy is damaged, the other one is not: the next checkpoint writes both, this one first;
 * until then the other one is read. */
void page_note_damage(struct store *st, uint32_t ext, uint32_t page, uint32_t copy);
/* Is this copy of the page valid? */
bool page_is_copy(const struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t);
/* ... and not stale? */
bool page_is_current(const struct store *st, uint32_t ext, uint32_t page,
		     const struct fmt_table *t);
/* page_is_current for a copy that is then used. May take the store out of service. */
bool page_accept(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t);
uint16_t page_get_stamp(const struct store *st, uint32_t ext, uint32_t page);
/* The checkpoint writes its last copy. */
void page_renew_stamp(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t);
/* This copy was read, and counts. */
void page_confirm_stamp(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t);
/* ondisk/stamps.h, invariant 30 */
void table_loosen_stamps(struct store *st);

#endif
