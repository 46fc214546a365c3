/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One budget for the background work of a store: scrub, defragmentation, discards, and freeing the
 * slots of expired cuts and dropped shards. These jobs take turns, one short step at a time. While
 * clients use the store, a pause of BACKGROUND_PAUSE times its duration follows each step. So the
 * share of disk time is the same on every disk and for any layout of the data. The duration
 * includes the time behind clients' requests: a saturated disk gets even less background work.
 *
 * Without this object, or when free slots are short, store_kick frees slots at full speed.
 * Pure: the caller passes the time.
 */
#ifndef XBD_STORE_BACKGROUND_H
#define XBD_STORE_BACKGROUND_H

#include "engine/store/defrag.h"
#include "engine/store/scrub.h"

#define BACKGROUND_PAUSE 6u

struct background {
	struct store *st;
	struct scrub scrub;
	struct defrag defrag;
	uint32_t job;	    /* took the last step */
	bool stepping;	    /* ... which has not been charged yet */
	uint64_t began_ns;  /* of that step */
	uint64_t resume_ns; /* end of the pause */
	uint64_t idle_ns;   /* clients count as active until then */
	uint64_t submitted; /* operations of the store after the last tick */
	bool unsaved;	    /* the scrub has advanced since a superblock was last requested */
	uint64_t save_ns, save_every_ns;
	uint64_t listed_ns; /* end of the last listing that was charged */
};

/* Continues from the progress in the superblock. The store is borrowed, and must be open for
 * writing. `defrag_rate`: see defrag.h. 0 or -ENOMEM. */
int background_init(struct background *b, struct store *st, const struct scrub_config *scrub,
		    uint64_t defrag_rate);
/* The store is closed or freed. */
void background_free(struct background *b);
/* Once per loop iteration until store_close; store_kick has to follow. */
void background_tick(struct background *b, uint64_t now_ns);
/* As scrub_charge_listing, for a listing that has taken `took_ns`. */
uint64_t background_charge_listing(struct background *b, uint64_t now_ns, uint64_t took_ns);
/* When the next tick is due, besides those for completions and store_wants_kicks. */
uint64_t background_deadline(const struct background *b, uint64_t now_ns);

#endif
