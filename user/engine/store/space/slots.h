/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Data slots of 4 KiB: which are free, and the discards that tell the disk so.
 *
 *   slots.c     the bitmap of free slots. Slot numbers are 64 bits wide; only there are they places
 *               in the bitmap
 *   aside.c     free slots that are set aside
 *   names.c     finds slots that are in use, but that nothing names
 *   pairs.c     slots for the two copies of a page
 *   discard.c   freed slots given back to the disk
 *
 * On thin storage a slot is provisioned once something was written to it: the storage below has
 * space for it then. While that storage is full, free slots without such space are set aside
 * (thin.h).
 */
#ifndef XBD_STORE_SLOTS_H
#define XBD_STORE_SLOTS_H

#include "base/bitmap.h"
#include "engine/store/table/entry.h"
#include "engine/store/store.h"

#define DISCARDS_MAX  2u    /* in flight */
#define DISCARD_SLOTS 1024u /* slots in one discard: 4 MiB */

struct slots {
	uint64_t *taken, *full; /* bit per slot: it is not free; per word of `taken`: none is */
	/*
	 * Bit per word of `full`, which is a part of 4096 slots: one of them was not free. All
	 * other parts are as they were, so that their bits above and below take no memory.
	 */
	uint64_t *touched;
	uint64_t *changed;     /* bit per part: since the space map has saved it */
	bool rest_aside;       /* the slots of all other parts are set aside */
	uint64_t *provisioned; /* bit per slot: written since it was discarded */
	uint64_t *aside;       /* bit per slot: free, but the storage below has no space for it */
	uint64_t *unnamed;     /* bit per slot, or NULL: history/reclaim.c. Freeing clears it */
	uint64_t *named;       /* the same, for the slots that an entry was found to name */
	bool watched;	       /* `rest_aside` or `unnamed` is set: one test when a slot is freed */
	uint64_t words, full_words;
	uint64_t count, nfree;
	uint64_t frees;	 /* while this count stays, no slot that an entry names is reused */
	uint64_t held;	 /* neither free nor in use: under discard, or being provisioned */
	uint64_t cursor; /* place of a slot */
	uint64_t before; /* number of the slot before the first one: its place is 0 */
};

/* Has the part of word `w` been touched? */
static inline bool slots_are_touched(const struct slots *s, uint64_t w)
{
	return bitmap_test(s->touched, w / 64);
}

static inline void slots_touch(struct slots *s, uint64_t w)
{
	bitmap_set(s->touched, w / 64);
	bitmap_set(s->changed, w / 64);
}

struct slot_range {
	uint64_t slot;
	uint32_t count;
};

struct discard {
	struct disk_op io; /* first: its done finds the discard */
	struct slot_range range;
	bool busy;
};

struct discards {
	uint64_t *marked;    /* bit per word of the slots' bitmaps: a trim has freed a slot there */
	uint64_t nwaiting;   /* such words */
	uint64_t first, end; /* words: all that waits lies in between */
	uint64_t cursor;     /* word where the search for marks continues */
	struct slot_range sweep; /* slots whose marks are cleared, still to be looked at */
	bool resumed;		 /* marks from before a restart: what is provisioned is not known */
	struct discard running[DISCARDS_MAX];
	bool off; /* the disk has refused one */
};

/* --- slots.c, aside.c --- */
int slots_alloc(struct store *st);
void slots_free_memory(struct store *st);
void slots_set_all_free(struct store *st);
/* Is there a slot of this number? */
bool slots_exists(const struct store *st, uint64_t slot);
bool slots_is_free(const struct store *st, uint64_t slot);
/* Takes this one. False = it was taken already. */
bool slots_take_if_free(struct store *st, uint64_t slot);
/* The same for a slot that holds data already. */
bool slots_claim(struct store *st, uint64_t slot);
/* The nearest free slot from `slot` on, upwards or downwards; 0 = none, or no such `slot`. */
uint64_t slots_find_free(const struct store *st, uint64_t slot, bool upwards);
/* Takes 1..want neighbours; returns how many. At least one must be free. */
uint32_t slots_take(struct store *st, uint32_t want, uint64_t *slot);
/* Would slots_take return that many? */
bool slots_have_run(const struct store *st, uint32_t count);
void slots_give(struct store *st, uint64_t slot, uint32_t count);
void slots_set_provisioned(struct store *st, uint64_t slot, uint32_t count, bool yes);
/* Free slots that are not provisioned are set aside, or come back. */
void slots_set_aside(struct store *st);
void slots_bring_back(struct store *st);
/* Hold free slots for a while; slots_release ends it. */
void slots_hold(struct store *st, uint64_t slot, uint32_t count);
/* Was something written to it since it was discarded? */
bool slots_is_provisioned(const struct store *st, uint64_t slot);
/* Holds up to `max` neighbours, of those set aside or the last free ones, from *cursor on, which
 * begins with 0. Returns how many, 0 = there is none. */
uint32_t slots_hold_aside(struct store *st, uint64_t *cursor, uint32_t max, uint64_t *slot);
uint32_t slots_hold_last(struct store *st, uint64_t *cursor, uint32_t max, uint64_t *slot);
void slots_release(struct store *st, uint64_t slot, uint32_t count);
/* Held slots are in use from now on. */
void slots_keep(struct store *st, uint32_t count);
/* Of the 64 slots of a word of the bitmap: which are free, and which are in use? */
uint64_t slots_get_free(const struct store *st, uint64_t word);
uint64_t slots_get_used(const struct store *st, uint64_t word);
/* While a store is opened: these are in use, all others are free. After the last word follows
 * slots_count. */
void slots_set_used(struct store *st, uint64_t word, uint64_t used);
void slots_count(struct store *st);
/* Place of a slot on the disk, bytes. */
uint64_t slot_offset(const struct store *st, uint64_t slot);

/* --- names.c --- */
/* False = no memory. */
bool slots_begin_naming(struct store *st);
/* Marks the slots in use, one slice from *word on. True = that was the last one. */
bool slots_mark_unnamed(struct store *st, uint64_t *word);
/* Something names the slot. */
void slots_name(struct store *st, uint64_t slot);
/* The same for a table entry. False = the slot is free, or another entry names it. */
bool slots_name_once(struct store *st, uint64_t slot);
/* Frees those that are still marked, in slices too. The last one ends the naming. */
bool slots_free_unnamed(struct store *st, uint64_t *word);

/* --- pairs.c --- */
bool pair_is_apart(const uint64_t slot[2]);
/* At least two must be free. *cursor: for second copies; it begins with 0. */
void pair_take(struct store *st, uint64_t *cursor, uint64_t slot[2]);
/* Exchanges the second of two close slots for one of the last free ones, if any is far enough and
 * is sure to be writable. */
void pair_spread(struct store *st, uint64_t slot[2]);
/* For how many words of the bitmap does a bit of SPACEMAP_CHAINS stand? */
uint64_t pair_count_range_words(const struct store *st);
/* A page of a chain lies there: for the space map. */
void pair_note_chain(struct store *st, const uint64_t slot[2]);

/* --- discard.c --- */
int discard_alloc(struct store *st);
/* A slot was freed by a trim: it is discarded later, if it is still free then. Best effort. */
void discard_add(struct store *st, uint64_t slot);
/* The same if it is not known whether the slot was ever written. */
void discard_guess(struct store *st, uint64_t slot);
/* After opening: `first` and `end` of struct discards, as saved. */
void discard_resume(struct store *st, uint64_t first, uint64_t end);
void discard_start(struct store *st);
bool discard_is_pending(const struct store *st);
bool discard_is_busy(const struct store *st);

#endif
